# frozen_string_literal: true

require_relative 'support/rendering'

RSpec.describe 'job report', type: :rendering do
  def errand(properties = {}) = JSON.parse(render('report', 'config/report.yml', properties: properties, links: {}))

  it 'covers the last two hours by default' do
    expect(errand).to eq('last' => '2h', 'max_mib' => 32)
    expect(errand('last' => '30m')).to eq('last' => '30m', 'max_mib' => 32)
  end

  it 'never exposes a property to a shell' do
    expect(render('report', 'bin/run', links: {}).sub('"$@"', '')).not_to match(/\$|`/)
    expect(errand('last' => Rendering::SPECIAL_CHARS)['last']).to eq(Rendering::SPECIAL_CHARS)
  end

  it 'rejects invalid properties before collecting anything', :executables do
    member = render('mariadb', 'config/member.yml')
    { 'last' => 'yesterday', 'max_mib' => 0 }.each do |key, value|
      Dir.mktmpdir do |dir|
        File.write(File.join(dir, 'member.yml'),
                   JSON.dump(JSON.parse(member).tap { |m| m['mariadb']['user'] = 'root' }))
        File.write(File.join(dir, 'report.yml'), JSON.dump(errand.merge(key => value)))
        command = [Rendering.program('galera-ctl'), '--config', "#{dir}/member.yml", 'report', '--errand',
                   "#{dir}/report.yml", '--directory', "#{dir}/out"]
        _out, err, status = Open3.capture3(*command)
        expect([status.exitstatus, err]).to match([2, a_string_including(key)])
        expect(File).not_to exist("#{dir}/out")
      end
    end
  end
end
