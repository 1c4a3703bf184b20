# frozen_string_literal: true

require_relative 'compile'

module Release
  # A Debian root file system that stands in for an Ubuntu stemcell. `gcc` is the stemcell's major version, and
  # `fortify_level` the _FORTIFY_SOURCE that Ubuntu's compiler sets by default.
  Stemcell = Struct.new(:name, :suite, :gcc, :fortify_level)

  class Stemcell
    ALL = [new('jammy', 'bookworm', 11, 2), new('noble', 'trixie', 13, 3)].freeze
    # Besides the compiler, a subset of dpkg-list-ubuntu-noble.txt in bosh-linux-stemcell-builder. It includes
    # development packages that the release does not need, because a build could detect them.
    BUILD_TOOLS = %w[make patch perl bzip2 xz-utils cmake bison flex libc6-dev libcrypt-dev libncurses-dev libssl-dev
                     zlib1g-dev
                     libbz2-dev libcap-dev libcurl4-openssl-dev libreadline-dev libxml2-dev libxslt1-dev
                     uuid-dev].freeze

    def self.named(name)
      ALL.find { |it| it.name == name } ||
        raise(Error, "unknown stemcell #{name}; expected #{ALL.map(&:name).join(' or ')}")
    end

    # The directory that keeps the packages compiled for this stemcell.
    def cache = "#{Compile::CACHE}-#{name}"

    # Creates the root of a compilation VM.
    def create_for_compiling(root, log:)
      create(root, [*BUILD_TOOLS, "g++-#{gcc}"], log: log)
      File.write("#{root}/etc/hardening.specs", hardening_specs)
      { 'gcc' => %w[gcc cc], 'g++' => %w[g++ c++] }.each do |compiler, commands|
        commands.map { |command| "#{root}/usr/bin/#{command}" }.each do |path|
          FileUtils.rm_f(path)
          File.write(path, "#!/bin/sh\nexec #{compiler}-#{gcc} -specs=/etc/hardening.specs \"$@\"\n", perm: 0o755)
        end
      end
      check_compilers(root)
    end

    def create(root, packages, log:)
      # A mirror's index may have expired. Signatures are still verified, and the root is temporary.
      command = ['mmdebstrap', '--variant=apt', "--include=#{packages.join(',')}",
                 '--aptopt=Acquire::Check-Valid-Until "false"',
                 suite, root, "deb #{mirror} #{suite} main"]
      Release.unshare(*command, log: log) or raise Error, "could not create a chroot for #{name}: see #{log}"
    end

    private

    def mirror
      uris = Open3.capture2('apt-get', 'indextargets', '--format', '$(REPO_URI)', 'Label: Debian').first
      uris.split.first or raise Error, 'apt has no Debian mirror: run `apt-get update`'
    end

    # The defaults that Ubuntu adds to Debian's (https://wiki.ubuntu.com/ToolChain/CompilerFlags). As there, a build's
    # own options take precedence, and _FORTIFY_SOURCE is set only when optimizing.
    def hardening_specs = <<~SPECS
      *cpp_unique_options:
      + %{!O0:%{O*:%{!D_FORTIFY_SOURCE*:%{!U_FORTIFY_SOURCE:-D_FORTIFY_SOURCE=#{fortify_level}}}}}

      *cc1:
      + -Wformat -Wformat-security -fstack-clash-protection -fcf-protection \
      %{!nostdlib:%{!fstack-protector*:-fstack-protector-strong}}

      *link:
      + -z relro --as-needed %{!shared:-z now}

    SPECS

    # Without this check, a mistake in the specs would silently test Debian's defaults.
    def check_compilers(root)
      expected = ["__GNUC__ #{gcc}", "_FORTIFY_SOURCE #{fortify_level}", '__SSP_STRONG__ 3', '__CET__ 3']
      { 'cc' => 'c', 'c++' => 'c++' }.each do |command, language|
        macros, = Open3.capture2e('chroot', root, command, '-O2', '-x', language, '-dM', '-E', '-', stdin_data: '')
        missing = expected.reject { |macro| macros.include?("#define #{macro}\n") }
        raise Error, "#{command} in the chroot for #{name} does not define #{missing.join(', ')}" if missing.any?
      end
    end
  end
end
