# frozen_string_literal: true

require_relative 'support/backup_helpers'
require_relative 'support/client_load'
require_relative 'support/writer_helpers'

RSpec.describe 'a member whose data differs', :gate, type: :cluster do
  include BackupHelpers
  include WriterHelpers
  unscheduled = { 'backup.schedule' => '', 'backup.verify_schedule' => '', 'backup.interval' => '1s' }
  ClusterSpec.with_lab(self, 'differs', rebuild_on_failure: false, ops: Lab::OpsFiles.default('backup', 'backup-local'),
                       properties: ClusterSpec::CLIENT_PROPERTIES.merge(unscheduled))

  def health(instance) = http(instance, '/', auth: false)
  def price = connect('proxy/0').query('SELECT price FROM ledger.items').dig(0, 0)
  def differing_objects(member) = observation(member).dig('consistency', 'differences').to_a.map { |it| it['object'] }

  it 'keeps its difference when the table is renamed and altered' do
    current_writer
    expect_success(ctl(0, 'switchover', 'mysql/0', limit: 120))
    rows(0, 'CREATE TABLE ledger.drafts (id INT PRIMARY KEY, price INT) SELECT 1 id, 10 price')
    rows(1, 'SET wsrep_sync_wait = 1; SELECT * FROM ledger.drafts; ' \
            'SET wsrep_on = OFF, sql_log_bin = OFF; UPDATE ledger.drafts SET price = 99')
    expect(ctl(0, 'check-data', '--table', 'ledger.drafts', limit: 60).status).to eq(4)
    rows(0, 'ALTER TABLE ledger.drafts ADD note TEXT, RENAME ledger.items')
    wait('the difference to follow') do
      known = lab.members.map { |member| differing_objects(member) }
      expect(known).not_to include([])
      known.all?(['table ledger.items'])
    end
  end

  it 'is passed over by a switchover, and by a failover' do
    wait('mysql/1 to fail its health check') { health(1) == [503, 'diverged'] }
    expect(ctl(0, 'switchover', 'mysql/1')).to have_attributes(ok?: false, text: include('--accept-differences'))
    expect(ctl(0, 'switchover', limit: 120).text).to include('The writer is mysql/2')
    rows(2, "SET GLOBAL wsrep_reject_queries = 'ALL'")
    wait('the failover') { served_by('proxy/0') == 'mysql/0' }
    rows(2, "SET GLOBAL wsrep_reject_queries = 'NONE'")
    expect(price).to eq('10')
  end

  it 'takes a backup only if an operator confirms it' do
    expect(backup(1, 'take')).to have_attributes(ok?: false, text: include('--accept-differences'))
    expect(lab.run_errand('backup', instance: 'mysql/1').values.first.text).not_to include('Taken')
    expect(backup(1, 'take', '--accept-differences').text).to include('Taken')
  end

  it 'becomes the writer or a donor only if an operator confirms it, even as the last member' do
    lab.stop(2)
    lab.stop(0)
    lab.exec(2, 'rm', '-rf', data_path(2))
    lab.start(2, await: false)
    wait_detail(2, %r{needs an SST, but the data of mysql/1 is known to differ})
    wait('the status to explain') { ctl(1, 'status').text.match?(/no writer.*known to differ.*--accept-differences/) }
    expect(served_by('proxy/0')).to be_nil

    expect_success(ctl(1, 'switchover', 'mysql/1', '--accept-differences', limit: 120))
    expect(price).to eq('99')
    lab.start(0)
    wait_healthy(limit: 200)
    expect(log(2).lines.grep(/donor\.chosen/).last).to match(%r{from="?mysql/0"?$})
    expect(read_after_switchover('SELECT price FROM ledger.items')).to eq([%w[10]])
  end
end
