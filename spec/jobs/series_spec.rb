# frozen_string_literal: true

require_relative 'rendering'

RSpec.describe 'job mariadb: the series', type: :rendering do
  def files(series, **options) = rendered('mariadb', properties: { 'series' => series }, **options)

  Lab::Series::ALL.each do |series|
    it "takes all of #{series.name} from one package, also where YAML has made a number of it" do
      expect(files(series.name.to_f).values.join.scan(%r{/var/vcap/packages/(mariadb[\d-]*)[/\s]}).flatten.uniq).to eq([series.package])
    end
  end

  it 'has lost the options that src/galera/options.rs lists, as both servers say', :mariadb_11_8 do
    refused, ignored = %w[REFUSED IGNORED].map { |list| File.read(File.join(RELEASE_DIR, 'src/galera/options.rs'))[/const #{list}.*?\];/m].scan(/"(\w+)"/).flatten }
    help = lambda do |series, *options|
      server = "#{Lab::Series.named(series).usr}/sbin/mariadbd"
      Dir.mktmpdir { |dir| Open3.capture2e(server, '--no-defaults', "--datadir=#{dir}", *options.map { |o| "--#{o}=1" }, '--verbose', '--help') }
    end
    old, new = %w[10.11 11.8].map { |series| help.(series).first.scan(/^  (?:-., )?--([\w-]+)/).map { |name,| name.tr('-', '_') } }
    expect(old - new).to match_array(refused + ignored)
    expect(help.('11.8', *ignored).last).to be_success
    refused.each { |option| expect(help.('11.8', option).first).to include("unknown variable '#{option}") }
  end

  it 'is refused where it is not known, or not on this VM' do
    expect { files('11.4') }.to raise_error(/series: expected 10.11 or 11.8/)
    [links.except('mariadb-11-8'), links.merge('mariadb-11-8' => proxy_link)].each do |without|
      expect { files('11.8', links: without) }.to raise_error(/needs the job mariadb-11-8/)
    end
  end
end
