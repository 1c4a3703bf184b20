# frozen_string_literal: true

module Chaos
  SEEDS_PER_CLUSTER = 5
  PASSWORD = 'chaos'
  DNS_LINKS = File.join(__dir__, 'dns-links.yml')

  # The cluster configuration for a seed. Consecutive seeds share a configuration, and so a lab, because deploying takes
  # longer than most schedules.
  Options = Struct.new(:members, :tls, :arbitrator, :proxy, :recovery, :links, :is_default, :extra_ops,
                       :extra_properties, keyword_init: true) do
    # Command-line settings override the drawn ones.
    def self.draw(seed, members: nil, links: nil, ops: [], properties: {})
      random = Random.new(seed / SEEDS_PER_CLUSTER)
      count = members || [3, 3, 3, 3, 3, 2, 2, 4, 5].sample(random: random)
      tls = random.rand < 0.25
      new(members: count, tls: tls, arbitrator: random.rand < 0.5 && count == 2,
          proxy: random.rand < 0.75,
          recovery: random.rand < 0.15 ? 'errand' : 'provable',
          links: links || (random.rand < 0.5 ? 'DNS' : 'IP'), extra_ops: ops,
          extra_properties: properties)
    end

    def self.default_manifest(ops:, properties:)
      new(members: 3, tls: true, proxy: true, recovery: 'provable', links: 'DNS', is_default: true, extra_ops: ops,
          extra_properties: properties)
    end

    # The default manifest with three members, two and an arbitrator, or five.
    def self.for_stale_node(seed, ops:, properties:)
      members = [3, 2, 5][seed / SEEDS_PER_CLUSTER % 3]
      default_manifest(ops: ops, properties: properties).tap { |it| it.members, it.arbitrator = members, members == 2 }
    end

    # The default manifest with three members or, for every third group of seeds, two and an arbitrator.
    def self.for_votes(seed, ops:, properties:)
      members = [3, 3, 2][seed / SEEDS_PER_CLUSTER % 3]
      default_manifest(ops: ops, properties: properties).tap { |it| it.members, it.arbitrator = members, members == 2 }
    end

    def ops
      return Lab::OpsFiles.default(*('arbitrator' if arbitrator)) + extra_ops if is_default

      Lab::OpsFiles.minimal(*('arbitrator' if arbitrator), tls: tls, proxy: proxy) + [*(DNS_LINKS if links == 'DNS')] +
        extra_ops
    end

    # Timeouts are shortened to match schedules that last seconds.
    def properties
      { 'mariadb.auto_recovery' => recovery, 'mariadb.pc_recovery_timeout' => '20s',
        # On a busy machine, mariadb-backup can take this long to send its first data.
        'mariadb.stall_timeout_overrides.join' => "#{20 * Lab::TIMEOUT_FACTOR}s",
        'mariadb.stall_timeout_overrides.bootstrap' => '60s', 'mariadb.stop_timeout' => '30s',
        'mariadb.stall_timeout_overrides.drain' => '60s', 'mariadb.drain.grace' => '1s',
        'mariadb.drain.unhealthy_peer_timeout' => '5s', 'mariadb.seeded_databases' => ['chaos'],
        'mariadb.additional_my_cnf' => { 'mysqld' => { 'innodb_lock_wait_timeout' => 10 } },
        'mariadb.seeded_users.chaos' => { 'role' => 'schema', 'databases' => ['chaos'], 'password' => PASSWORD } }
        .merge(proxy && extra_ops.none?(/no-proxy/) ? { 'proxy.drain.delay' => '0s' } : {}, extra_properties)
    end

    def to_s
      features = { 'TLS' => tls, 'arbitrator' => arbitrator, 'proxy' => proxy }.select { |_, is_on| is_on }.keys
      extras = extra_ops + extra_properties.map { |path, value| "#{path}=#{value}" }
      ["#{members} members", "#{links} links", *features, "auto_recovery #{recovery}", *extras].join(', ')
    end
  end
end
