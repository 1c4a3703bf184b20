# frozen_string_literal: true

require_relative '../../../ci/lab.d/connection'

# For labs with proxies and the account from ClusterSpec::CLIENT_PROPERTIES.
module WriterHelpers
  def self.included(group) = group.after { @sessions&.each(&:close) }

  def proxies = lab.instances_with_job('proxy')

  # Opens an application session, which is closed after the example.
  def connect(instance, port: 3306, timeout: 30)
    options = { user: 'client', password: 'secret', port: port, timeout: timeout, connect_timeout: 30 }
    session = Lab::Connection.new(lab, lab.address(instance), **options)
    (@sessions ||= []) << session
    session
  end

  # Returns the member that serves a new client of the proxy, or nil.
  def served_by(proxy)
    session = connect(proxy)
    session.query("SELECT #{Lab::MEMBER_NAME}").dig(0, 0)
  rescue Lab::Connection::Lost
    nil
  ensure
    session&.close
  end

  # Returns {} if the agent does not answer.
  def writer_status(member)
    status, body = http(member, '/v1/writer')
    status == 200 ? JSON.parse(body)['status'] : {}
  end

  def open_members(members = lab.members) = members.select { |member| value(member, 'SELECT @@read_only') == '0' }

  # Returns the writer once all proxies use it, and all of `members` could become the next one.
  def current_writer(members = lab.members)
    wait('the proxies and the members to agree on one writer') do
      name, *others = proxies.map { |proxy| served_by(proxy) }.uniq
      is_ready = lambda do |status|
        status['holder'] == name && status.dig('candidacy', 'is_draining') == false && !status['successor']
      end
      name if others.empty? && members.all? { |member| is_ready.call(writer_status(member)) }
    end
  end

  # Returns the rows that an application gets once another member is the writer.
  def read_after_switchover(*statements)
    wait_healthy
    previous = current_writer
    expect(ctl(previous, 'switchover', '--wait', '1s', limit: 200)).to be_ok
    expect(current_writer).not_to eq(previous)
    connect('proxy/0').query(*statements)
  end
end
