# frozen_string_literal: true

require_relative 'support/rendering'

RSpec.describe 'job mariadb: the series property', type: :rendering do
  def files(series, **options) = render_job('mariadb', properties: { 'series' => series }, **options)

  Lab::Series::ALL.each do |series|
    it "uses a single package for #{series.name}, even if YAML parsed the series as a number" do
      expect(files(series.name.to_f).values.join.scan(%r{/var/vcap/packages/(mariadb[\d-]*)[/\s]}).flatten.uniq)
        .to eq([series.package])
    end
  end

  it 'matches the removed options in src/supervisor/deploy_checks/removed_options.rs against both servers',
     :mariadb_11_8 do
    fatal, ignored = %w[FATAL_OPTIONS IGNORED_OPTIONS].map do |list|
      File.read(File.join(RELEASE_DIR, 'src/supervisor/deploy_checks/removed_options.rs'))[/const #{list}.*?\];/m]
        .scan(/"(\w+)"/).flatten
    end
    help = lambda do |series, *options|
      server = Lab::Packages.program(Lab::Series.named(series), 'mariadbd')
      Dir.mktmpdir do |dir|
        Open3.capture2e(server, '--no-defaults', "--datadir=#{dir}", *options.map { |o| "--#{o}=1" }, '--verbose',
                        '--help')
      end
    end
    old, new = %w[10.11 11.8].map do |series|
      help.(series).first.scan(/^  (?:-., )?--([\w-]+)/).map { |name,| name.tr('-', '_') }
    end
    expect(old - new).to match_array(fatal + ignored)
    expect(help.('11.8', *ignored).last).to be_success
    fatal.each { |option| expect(help.('11.8', option).first).to include("unknown variable '#{option}") }
  end

  { '10.11' => {}, '11.8' => { mariadb_11_8: true } }.each do |name, tags|
    it "reserves database names on #{name} without making an SST keep the files of those names", **tags do
      server, print_defaults, sst_common =
        %w[mariadbd my_print_defaults wsrep_sst_common].map { |it| Lab::Packages.program(Lab::Series.named(name), it) }
      Dir.mktmpdir do |dir|
        FileUtils.mkdir_p(%w[store/mariadb/data data/mariadb/tmp].map { |path| File.join(dir, path) })
        File.write("#{dir}/my.cnf",
                   files(name).fetch('config/my.cnf').gsub(/^(wsrep_provider|log_error|basedir|\w+_dir) = .*/, '')
                     .gsub('/var/vcap', dir))
        defaults = "--defaults-file=#{dir}/my.cnf"
        help, = Open3.capture2e(server, defaults, '--wsrep-on=OFF', '--verbose', '--help')
        expect(help[/^ignore-db-dirs +(\S+)/, 1]&.split(','))
          .to include('undo001', 'ib_buffer_pool', 'xtrabackup_checkpoints')

        # The joiner keeps what this function prints. The script of 10.11.19 does not have it yet.
        function = File.read(sst_common)[/^get_ignore_db_dirs\(\).*?^}$/m]
        if function || name == '11.8'
          environment = { 'MY_PRINT_DEFAULTS' => print_defaults, 'WSREP_SST_OPT_DEFAULT' => defaults }
          expect(Open3.capture2e(environment, 'bash', '-c', "#{function}\nget_ignore_db_dirs --mysqld"))
            .to match(["\n", be_success])
        end
        # The spellings that the function of 11.8.10 recognizes.
        options, = Open3.capture2e(print_defaults, defaults, '--mysqld')
        expect(options).to include('undo001')
        expect(options.lines.grep(/\A--(loose-)?ignore[-_]db[-_]dir/)).to eq([])
      end
    end
  end

  it 'rejects a series that is unknown or not installed on the VM' do
    expect { files('11.4') }.to raise_error(/series: expected 10.11 or 11.8/)
    [links.except('mariadb-11-8'), links.merge('mariadb-11-8' => proxy_link)].each do |without|
      expect { files('11.8', links: without) }.to raise_error(/requires the mariadb-11-8 job/)
    end
  end
end
