# frozen_string_literal: true

require_relative 'support/rendering'

# The compiler checks the relations in timers.rs, but cannot see the templates.
RSpec.describe 'the timers that the templates and the programs share', type: :rendering do
  def seconds(name)
    Integer(File.read(File.join(RELEASE_DIR, 'src/protocol/timers.rs'))[/const #{name}: Duration = secs\((\d+)\)/, 1])
  end

  def member(properties) = JSON.parse(render('mariadb', 'config/member.yml', properties: properties))

  { 'evs.suspect_timeout' => 'MAX_SUSPECT_TIMEOUT', 'evs.inactive_timeout' => 'MAX_INACTIVE_TIMEOUT' }
    .each do |option, limit|
    it "accept #{option} up to #{limit}" do
      validate = lambda do |value|
        render('mariadb', 'validation/mariadb', properties: { 'provider_options' => { option => "PT#{value}S" } })
      end
      expect { validate.call(seconds(limit)) }.not_to raise_error
      expect { validate.call(seconds(limit) + 1) }.to raise_error(/#{option}: expected/)
    end
  end

  it 'agree on the longest wait for a lost writer, and on the default timeout for an agent' do
    expect(member('network_profile' => 'wan')['timeouts'])
      .to include('lost_writer' => "#{seconds('MAX_LOST_WRITER_DELAY')}s", 'agent' => "#{seconds('AGENT_TIMEOUT')}s")
  end

  it 'agree on the time for which HAProxy holds a client' do
    template = File.read(File.join(RELEASE_DIR, 'jobs/proxy/templates/config/haproxy.cfg.erb'))
    expect(Integer(template[/^hold_ms = (\S+)/, 1])).to eq(seconds('HOLD_TIMEOUT') * 1000)
  end
end
