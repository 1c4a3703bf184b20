# frozen_string_literal: true

require_relative 'rendering'

RSpec.describe 'job mariadb: the series', type: :rendering do
  def files(series, **options) = rendered('mariadb', properties: { 'series' => series }, **options)

  LabParts::Series::ALL.each do |series|
    it "takes all of #{series.name} from one package, also where YAML has made a number of it" do
      expect(files(series.name.to_f).values.join.scan(%r{/var/vcap/packages/(mariadb[\d-]*)[/\s]}).flatten.uniq).to eq([series.package])
    end
  end

  it 'is refused where it is not known, or not on this VM' do
    expect { files('11.4') }.to raise_error(/series: expected 10.11 or 11.8/)
    [links.except('mariadb-11-8'), links.merge('mariadb-11-8' => proxy_link)].each do |without|
      expect { files('11.8', links: without) }.to raise_error(/needs the job mariadb-11-8/)
    end
  end
end
