# frozen_string_literal: true

require_relative 'support/cluster_helpers'
require_relative 'support/guide_page'

RSpec.describe 'an online schema change with pt-online-schema-change', type: :cluster do
  ClusterSpec.with_lab(self, 'ptosc', ops: ClusterSpec::DEFAULT,
                                      properties: { 'mariadb.seeded_databases' => ['shop'],
                                                    'mariadb.seeded_users' => {
                                                      'app' => {
                                                        'role' => 'schema', 'may_create' => ['triggers'],
                                                        'databases' => ['shop'], 'password' => 'secret'
                                                      }
                                                    } })

  def guide(heading, language)
    GuidePage.new('how-to/use/online-schema-changes.md').blocks(heading)
      .select { |it| it.language == language }.map(&:code)
  end

  def shell(command)
    lab.exec(0, 'bash', '-c', "cd /var/vcap/data; PATH=/var/vcap/packages/mariadb-galera/bin:$PATH; #{command}",
             limit: 300)
  end

  def table_names = rows(2, 'SET wsrep_sync_wait = 15; SHOW TABLES FROM shop').flatten

  before do
    rows(0,
         'USE shop; DROP TABLE IF EXISTS orders; CREATE TABLE orders (id INT PRIMARY KEY, item INT); ' \
         'INSERT INTO orders SELECT seq, 0 FROM seq_1_to_100000')
    expect(shell('cp /var/vcap/jobs/galera-agent/config/tls/ca.pem .')).to be_ok
    lab.exec(0, 'sh', '-c', 'cat >/var/vcap/data/shop.cnf',
             stdin: guide('Change the table', 'ini').first.sub('PASSWORD', 'secret'))
  end

  # Inserts, updates and deletes one row per transaction until the block ends. Returns the numbers of the acknowledged
  # transactions.
  def with_writes
    client = Lab::PersistentClient.new(lab.vm(0), Lab::SOCKET_CLIENT)
    acknowledged, stopping = [], false
    writer = Thread.new do
      (1..).each do |n|
        break if stopping

        result = client.query_once("BEGIN; INSERT INTO shop.orders (id, item) VALUES (-#{n}, 0); " \
                                   "UPDATE shop.orders SET item = 1 WHERE id = #{n}; " \
                                   "DELETE FROM shop.orders WHERE id = #{100_001 - n}; COMMIT")
        acknowledged << n if result
        sleep 0.01
      end
    end
    wait('the first writes') { acknowledged.any? }
    yield acknowledged
    acknowledged
  ensure
    stopping = true
    writer&.join
    client&.close
  end

  it 'keeps every write and leaves the members identical' do
    change, compare = guide('Change the table', 'sh')
    written = with_writes do |acknowledged|
      before = acknowledged.size
      result = shell(change)
      expect([result.status, result.out]).to match([0, a_string_including('Successfully altered')]), result.to_s
      expect(acknowledged.size).to be > before
    end
    lab.members.each do |member|
      expect(rows(member, 'SET wsrep_sync_wait = 1; SELECT -id FROM shop.orders WHERE id < 0 ORDER BY 1').flatten
               .map(&:to_i)).to eq(written)
      expect(rows(member, 'SELECT COUNT(*), SUM(item), COUNT(note) FROM shop.orders'))
        .to eq([['100000', written.size.to_s, '0']])
    end
    expect(table_names).to eq(['orders'])
    expect(shell(compare)).to be_ok
    wait_no_differences
  end

  it 'can be repeated after the tool was killed' do
    change, = guide('Change the table', 'sh')
    killed = Thread.new { shell(change.sub('--execute', '--execute --sleep 600')) }
    wait('the triggers') do
      value(0, "SELECT COUNT(*) FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA = 'shop'") == '3'
    end
    lab.exec(0, 'pkill', '-KILL', '-f', 'pt-online-schema-change')
    killed.join
    rows(0, guide('If the tool is interrupted', 'sql').join)
    expect(table_names).to eq(['orders'])
    expect(shell(change)).to be_ok
  end
end
