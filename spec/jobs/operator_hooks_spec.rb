# frozen_string_literal: true

require_relative 'support/rendering'

RSpec.describe 'Operator hooks', type: :rendering do
  def member(properties = {}) = JSON.parse(render('mariadb', 'config/member.yml', properties: properties))

  def bootstrap(properties = {})
    JSON.parse(render('bootstrap', 'config/galera-bootstrap.yml', links: links(mariadb: properties)))
  end

  it 'are disabled unless a directory is set' do
    expect(member).not_to have_key('hooks')
    expect(bootstrap).not_to have_key('hooks')
    expect(member('hooks' => { 'directory' => '  ' })).not_to have_key('hooks')
  end

  it 'have the same settings in member.yml and for the bootstrap errand' do
    given = { 'hooks' => { 'directory' => '/var/vcap/jobs/*/galera-hooks', 'timeout' => '5s' } }
    expect(member(given)['hooks']).to eq('directory' => '/var/vcap/jobs/*/galera-hooks', 'timeout' => '5s')
    expect(bootstrap(given)['hooks']).to eq(member(given)['hooks'])
  end

  it 'have a path that can contain special characters', :executables do
    special = "/#{Rendering::SPECIAL_CHARS.strip}"
    expect(member('hooks' => { 'directory' => special })['hooks']['directory']).to eq(special)
    given = { 'hooks' => { 'directory' => special } }
    config = member(given)
    _out, err, status = check_config('galera-start', '') do |dir|
      File.write("#{dir}/seed.yml", render('mariadb', 'config/seed.yml'))
      config['paths']['seed_file'] = "#{dir}/seed.yml"
      File.write("#{dir}/config.yml", JSON.dump(config))
    end
    expect([status.exitstatus, err]).to eq([0, ''])
    _out, err, status = check_config('galera-bootstrap', JSON.dump(bootstrap(given)))
    expect([status.exitstatus, err]).to eq([0, ''])
  end
end
