# frozen_string_literal: true

require 'fileutils'
require 'open3'
require 'tmpdir'

# Boots the host's systemd in a container, with one unit in place of the one that runs a stemcell's monit.
RSpec.describe "systemd's task limit", :packages do
  # nspawn does not remove its control groups.
  around do |example|
    groups = lambda do
      Open3.capture3('find', '/sys/fs/cgroup', '-type', 'd').first.split("\n").grep(%r{/(payload|supervisor)(/|\z)})
    end
    before = groups.call
    example.run
    (groups.call - before).sort.reverse_each { |group| Dir.rmdir(group) }
  end

  { 'noble' => 'monit.service', 'jammy' => 'runit.service' }.each do |stemcell, unit|
    it "is lifted for #{unit}, which starts MariaDB on #{stemcell}, and stays lifted after a reload" do
      Dir.mktmpdir do |root|
        FileUtils.mkdir_p(%w[etc/systemd/system usr].map { |dir| "#{root}/#{dir}" })
        %w[bin sbin lib lib64].each { |dir| File.symlink("usr/#{dir}", "#{root}/#{dir}") }
        FileUtils.cp('/etc/os-release', "#{root}/etc")
        FileUtils.install(File.join(RELEASE_DIR, 'jobs/mariadb/templates/bin/lift-task-limit'), root, mode: 0o755)
        show = "systemctl show -p TasksMax #{unit} >>/limits"
        File.write("#{root}/etc/systemd/system/#{unit}", <<~UNIT)
          [Unit]
          DefaultDependencies=no
          SuccessAction=exit-force
          FailureAction=exit-force
          [Service]
          ExecStart=/bin/sh -c '#{show}; /lift-task-limit; #{show}; systemctl daemon-reload; #{show}'
        UNIT
        options = %W[--bind-ro=/usr --register=no --keep-unit --private-network --console=pipe --boot
                     systemd.unit=#{unit}]
        output, = Open3.capture2e('timeout', '-k', '5', '120', 'unshare', '--mount', 'systemd-nspawn', '--directory',
                                  root, *options, stdin_data: '')
        expect(File).to exist("#{root}/limits"), output
        expect(File.readlines("#{root}/limits", chomp: true))
          .to match([/\ATasksMax=\d+\z/, 'TasksMax=infinity', 'TasksMax=infinity'])
      end
    end
  end
end
