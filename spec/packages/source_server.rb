# frozen_string_literal: true

require 'digest'
require 'fileutils'
require 'open3'
require 'socket'

# An HTTP server on loopback that stands in for upstream download hosts and for a Debian mirror. The specs run the real
# curl and apt against it.
class SourceServer
  SUITES = %w[bookworm trixie sid].freeze

  # `files` maps URL paths to contents. `requests` lists the requested paths in order.
  attr_reader :files, :requests

  def initialize
    @files, @requests = {}, []
    @listener = TCPServer.new('127.0.0.1', 0)
    @url = "http://127.0.0.1:#{@listener.addr[1]}"
    @thread = Thread.new { loop { respond(@listener.accept) } }
    publish({})
  end

  def url(path) = @url + path

  def stop
    @thread.kill.join
    @listener.close
  end

  # Replaces the mirror's source packages. `packages` maps 'NAME VERSION' to the package's file names and contents.
  def publish(packages)
    files.delete_if { |path, _| path.start_with?('/debian/') }
    sources = packages.map do |package, contents|
      name, version = package.split
      contents.each { |file, text| files["/debian/pool/#{file}"] = text }
      "Package: #{name}\nBinary: #{name}\nVersion: #{version}\nDirectory: pool\nChecksums-Sha256:\n" \
      "#{checksums(contents)}\n"
    end
    indexes = { 'main/source/Sources' => sources.join,
                'main/binary-amd64/Packages' => "Package: unused\nVersion: 1\nArchitecture: amd64\n" }
    SUITES.each do |suite|
      indexes.each { |path, text| files["/debian/dists/#{suite}/#{path}"] = text }
      files["/debian/dists/#{suite}/Release"] =
        "Origin: Debian\nSuite: #{suite}\nDate: Thu, 01 Jan 2026 00:00:00 UTC\nComponents: main\n" \
                                                "Architectures: amd64\nSHA256:\n#{checksums(indexes)}"
    end
  end

  # Writes an apt configuration into `dir` that makes this server the host's Debian mirror. Returns the environment
  # variables that select it.
  def configure_apt(dir)
    FileUtils.mkdir_p(%w[etc/apt.conf.d etc/sources.list.d etc/preferences.d lists/partial cache]
                        .map { |part| File.join(dir, part) })
    File.write(File.join(dir, 'etc/sources.list'), "deb #{url('/debian')} bookworm main\n")
    settings = { 'Dir::Etc' => "#{dir}/etc", 'Dir::State::Lists' => "#{dir}/lists", 'Dir::State::Status' => '/dev/null',
                 'Dir::Cache' => "#{dir}/cache",
                 'APT::Architecture' => 'amd64', 'APT::Sandbox::User' => 'root',
                 'APT::Get::AllowUnauthenticated' => true,
                 'Acquire::AllowInsecureRepositories' => true, 'Acquire::Retries' => 0,
                 'Acquire::http::Pipeline-Depth' => 0 }
    File.write(File.join(dir, 'apt.conf'), settings.map { |name, value| %(#{name} "#{value}";\n) }.join)
    env = { 'APT_CONFIG' => File.join(dir, 'apt.conf'), 'no_proxy' => '127.0.0.1' }
    output, status = Open3.capture2e(env, 'apt-get', 'update')
    status.success? ? env : raise(output)
  end

  private

  def checksums(contents)
    contents.map { |file, text| " #{Digest::SHA256.hexdigest(text)} #{text.bytesize} #{file}\n" }.join
  end

  def respond(client)
    path = client.gets("\r\n\r\n").to_s.split[1].to_s.gsub(/%(\h\h)/) { Regexp.last_match(1).hex.chr }
    requests << path
    body = files[path]
    client.write("HTTP/1.1 #{body ? '200 OK' : '404 Not Found'}\r\nContent-Length: #{body.to_s.bytesize}\r\n" \
                 "Connection: close\r\n\r\n#{body}")
  ensure
    client.close
  end
end
