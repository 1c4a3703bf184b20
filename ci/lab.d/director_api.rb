# frozen_string_literal: true

require 'webrick/https'
require 'yaml'
require_relative 'connection'

class Lab
  # Fakes the director API calls that `bbr` makes, and starts a real sshd on each VM. Listens in the client namespace.
  class DirectorApi
    # Users and sudoers go into a per-VM overlay on /etc, so that the host is not changed.
    START_SSHD = <<~SHELL
      mount -t tmpfs -o mode=755 tmpfs /run
      mkdir /run/etc /run/work /run/sshd
      mount -t overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/work overlay /etc
      id sshd || useradd --system sshd
      groupadd bosh_sudoers
      echo '%bosh_sudoers ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/bosh
      echo "127.0.0.1 $(hostname)" >>/etc/hosts
      ssh-keygen -q -t ed25519 -N '' -f /run/host_key
      "$0" -f /dev/null -h /run/host_key -o AuthorizedKeysFile=/run/%u.pub -o PasswordAuthentication=no
    SHELL
    ADD_USER = 'useradd --no-log-init -M -d / -p "*" -s /bin/bash -G bosh_sudoers "$0"; echo "$1" >"/run/$0.pub"; ' \
               'cat /run/host_key.pub'

    def initialize(lab)
      @lab = lab
      @results = []
      @key = File.join(lab.dir, 'director.key')
      @certificate = File.join(lab.dir, 'director.pem')
    end

    def options
      %W[--target https://127.0.0.1:25555 --ca-cert #{@certificate} --username any --password any --deployment
         #{instances.first['deployment']}]
    end

    def start
      instances.each { |i| shell(i, START_SSHD, ENV.fetch('SSHD', '/usr/sbin/sshd')) }
      Lab.run!(*%W[openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=director -addext subjectAltName=IP:127.0.0.1
                   -keyout #{@key} -out #{@certificate}])
      server = Connection.in_namespace("/run/netns/#{@lab.client_namespace}") do
        WEBrick::HTTPServer.new(BindAddress: '127.0.0.1', Port: 25_555, AccessLog: [],
                                Logger: WEBrick::Log.new(nil, WEBrick::Log::ERROR), SSLEnable: true,
                                SSLCertificate: OpenSSL::X509::Certificate.new(File.read(@certificate)),
                                SSLPrivateKey: OpenSSL::PKey.read(File.read(@key)))
      end
      server.mount_proc('/') { |request, response| response.body = respond_to_request(request) }
      Thread.new { server.start }
      self
    end

    private

    def instances = @lab.vms.map(&:instance)

    def shell(instance, *script)
      result = @lab.exec(instance['name'], 'sh', '-ec', *script)
      result.ok? ? result.out : raise(Error, result.to_s)
    end

    def describe_vm(instance)
      instance.slice('id', 'index', 'bootstrap').merge(job_name: instance['group'],
                                                       ips: [@lab.address(instance['name'])])
    end

    def task(result) = { id: @results.push(result).size - 1 }.to_json

    def respond_to_request(request)
      id = request.path[/\d+/].to_i
      case request.path
      when '/info' then { user_authentication: { type: 'basic' } }.to_json
      when %r{/vms\z} then task(instances.map { |instance| describe_vm(instance).to_json }.join("\n"))
      when %r{/ssh\z}
        command = JSON.parse(request.body)
        task(command['command'] == 'setup' ? set_up_ssh(command).to_json : '')
      when %r{\A/deployments/} then { manifest: YAML.dump('instance_groups' => groups) }.to_json
      when %r{/output\z} then @results.fetch(id)
      when %r{\A/tasks/} then { id: id, state: 'done' }.to_json
      else raise WEBrick::HTTPStatus::NotFound
      end
    end

    def groups
      instances.map do |instance|
        jobs = instance['jobs'].map { |job| { 'name' => job, 'release' => 'mariadb-galera' } }
        { 'name' => instance['group'], 'jobs' => jobs }
      end.uniq
    end

    def set_up_ssh(body)
      instances.select { |i| i['group'] == body.dig('target', 'job') }.map do |i|
        host_key = shell(i, ADD_USER, *body['params'].values_at('user', 'public_key'))
        { status: 'success', job: i['group'], id: i['id'], ip: @lab.address(i['name']), host_public_key: host_key }
      end
    end
  end
end
