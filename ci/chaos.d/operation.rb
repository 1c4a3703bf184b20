# frozen_string_literal: true

require 'yaml'
require_relative 'availability'

module Chaos
  # Returns the lab's ops files plus one that replaces the manifest value at `path`.
  def self.ops_with(lab, path, value)
    file = File.join(lab.dir, "ops-#{SecureRandom.hex(4)}.yml")
    File.write(file, YAML.dump([{ 'type' => 'replace', 'path' => path, 'value' => value }]))
    lab.ops + [file]
  end

  def self.ops_with_azs(lab, azs) = ops_with(lab, '/instance_groups/name=mysql/azs', azs)

  # Returns the AZ of each member, with a new AZ for the members in `replaced`.
  def self.azs_replacing(lab, replaced)
    lab.members.map { |m| replaced.include?(m) ? "z-#{SecureRandom.hex(2)}" : lab.vm(m).instance['az'] }
  end

  # One BOSH operation on a healthy cluster. It must either complete, or be refused while a member still serves, with
  # a message whose advice works.
  #
  # The operation `a-b` is implemented by the method `a_b`, which also verifies that it had its effect.
  class Operation
    class Failed < StandardError; end

    KINDS = %w[replace-one replace-all-but-one replace-all move-one move-all create-swap-delete rename-group stop-joiner
               invalid-property invalid-option].freeze
    # Seconds for the operation, including the deploys that follow a refusal.
    LIMIT = 900 * Lab::TIMEOUT_FACTOR

    attr_reader :kind, :failures

    # Each block of ten seeds has every kind once.
    def self.draw(seed)
      round, place = seed.divmod(KINDS.size)
      KINDS.shuffle(random: Random.new(round))[place]
    end

    def initialize(lab, kind, seed, log)
      @lab, @kind, @log, @random = lab, kind, log, Random.new(seed)
      @availability, @remedies, @failures = Availability.new(lab, log), [], []
    end

    def call
      log("start #{@kind}")
      started = Time.now
      thread = Thread.new { send(@kind.tr('-', '_')) }
      @availability.watch { thread.join(LIMIT) or raise Failed, "did not end within #{LIMIT} s" }
    rescue Failed, Lab::Error, SystemCallError => e
      @failures << e.message
    ensure
      thread&.kill
      @seconds = (Time.now - started).round
      @failures.concat(@availability.failures)
      log("end   #{self}")
    end

    def outcome
      return 'not run' unless @seconds
      return 'failed' if @failures.any?

      @remedies.empty? ? 'completed' : "refused, then #{@remedies.uniq.join(' and ')}"
    end

    def to_h = { 'kind' => @kind, 'outcome' => outcome, 'seconds' => @seconds, 'downtime' => @availability.downtime }

    def to_s
      downtime = ", #{@availability.downtime} s down" if @availability.downtime.positive?
      "#{@kind} #{outcome} (#{@seconds} s#{downtime})"
    end

    private

    def log(text) = @log.call(text)
    def pick(count) = @lab.members.sample(count, random: @random)

    # BOSH replaces an instance only if its AZ leaves the manifest, so members that share an AZ stay or go together.
    def pick_alone_in_az
      by_az = @lab.members.group_by { |member| @lab.vm(member).instance['az'] }
      by_az.values.select(&:one?).sample(random: @random)
    end

    def instance_ids = @lab.members.map { |m| @lab.vm(m).instance['id'] }

    # --- operations

    def replace_one = replace(pick_alone_in_az)
    def replace_all_but_one = replace(@lab.members - pick_alone_in_az)

    def replace_all
      azs = Chaos.azs_replacing(@lab, @lab.members)
      old_ids = instance_ids
      expect_refusal(/add the new ones in one deploy and remove the old ones in the next/,
                     'replaced in two deploys') { deploy_azs(azs) }
      kept = @lab.vms.map(&:instance)
        .select { |instance| old_ids.include?(instance['id']) }
        .map { |instance| instance['az'] }
      deploy_azs((kept + azs).first(azs.size))
      deploy_azs(azs)
      raise Failed, 'an old member remains' if instance_ids.intersect?(old_ids)
    end

    def move_one = pick(1).then { |moved| change_addresses(moved) { @lab.deploy(move: moved) } }
    def move_all = change_addresses(@lab.members) { @lab.deploy(move: @lab.members) }

    def create_swap_delete
      change_addresses(@lab.members) do
        @lab.deploy(ops: Chaos.ops_with(@lab, '/update/vm_strategy?', 'create-swap-delete'), recreate: true)
      end
      # Later seeds on this lab use the default strategy. This deploy updates no instance.
      @lab.deploy(ops: @lab.ops[..-2])
    end

    def rename_group
      previous = @lab.ops
      expect_refusal(/deploy the previous name again/, 'deployed the previous name') do
        @lab.deploy(ops: Chaos.ops_with(@lab, '/instance_groups/name=mysql/name', 'database'))
      end
      deploy_without_arbitrator_if_advised(ops: previous)
    end

    def stop_joiner
      joiner, = pick(1)
      @lab.stop(joiner)
      # The rate limit makes the SST last long enough. It belongs to the address, so it survives the VM.
      nft(joiner, 'add table inet chaos; add chain inet chaos in { type filter hook input priority 0; }; ' \
                  'add rule inet chaos in tcp dport 4444 limit rate over 200 kbytes/second drop')
      @lab.recreate(joiner, lose_disk: true, await: false)
      Lab.wait("#{joiner} to start its SST", 60, pause: 0.3) { receiving_sst?(joiner) }
      sleep @random.rand(13)
      raise Failed, "the SST of #{joiner} ended before the stop" unless receiving_sst?(joiner)

      log("stopping #{joiner}")
      @lab.stop(joiner)
      nft(joiner, 'delete table inet chaos')
      @lab.start(joiner)
    end

    def invalid_property = deploy_mistake('mariadb.stop_timeout', 30, /Invalid configuration.*stop_timeout/m)

    def invalid_option
      deploy_mistake('mariadb.additional_my_cnf', { 'mysqld' => { 'innodb_lock_wait_timout' => 5 } },
                     /innodb_lock_wait_timout: .* no such option/)
    end

    # --- steps

    def replace(members)
      old_ids = instance_ids
      deploy_azs(Chaos.azs_replacing(@lab, members))
      replaced = (old_ids - instance_ids).size
      raise Failed, "#{replaced} members were replaced instead of #{members.size}" unless replaced == members.size
    end

    def deploy_azs(azs)
      log("deploying the AZs #{azs.join(', ')}")
      deploy_without_arbitrator_if_advised(ops: Chaos.ops_with_azs(@lab, azs))
    end

    def deploy_without_arbitrator_if_advised(ops:)
      return unless refused?(/Stop the arbitrator/, 'stopped the arbitrator') { @lab.deploy(ops: ops) }

      @lab.stop('arbitrator/0')
      @lab.deploy(ops: ops)
      @lab.start('arbitrator/0')
    end

    # Yields to a deploy that gives `members` new IP addresses.
    def change_addresses(members)
      previous = @lab.ops
      attempt = lambda do
        before = members.to_h { |m| [m, @lab.address(m)] }
        yield
        before.each { |m, address| raise Failed, "#{m} kept its address" if @lab.address(m) == address }
      end
      return attempt.call if previous.include?(DNS_LINKS)
      return unless refused?(/Undo the change.*use_dns_addresses: true/, 'switched to DNS links', &attempt)

      @lab.deploy(ops: previous + [DNS_LINKS])
      log('repeating the change with DNS links')
      attempt.call
    end

    def deploy_mistake(property, value, message)
      previous = @lab.properties
      expect_refusal(message, 'corrected') { @lab.deploy(properties: previous.merge(property => value)) }
      @lab.deploy(properties: previous)
    end

    def expect_refusal(advice, remedy, &task)
      refused?(advice, remedy, &task) || raise(Failed, 'the deploy should have been refused')
    end

    # Returns true if the block fails with the given advice, which the caller must then follow. Raises any other error.
    def refused?(advice, remedy)
      yield
      false
    rescue Lab::Error => e
      # The lab appends log excerpts, which may be from an earlier operation.
      message = e.message.split(/^\S+ \S+\.log:$/).first
      raise unless message.match?(advice)
      raise Failed, "no member serves after the refusal: #{message}" unless @availability.available?

      log("refused: #{message.lines.grep_v(/ waiting, /).join.split.join(' ')}")
      @remedies << remedy
      true
    end

    def receiving_sst?(joiner)
      invariants = Invariants.new(@lab, nil)
      has_donor = @lab.members.any? { |member| invariants.status(member).last == 'Donor/Desynced' }
      has_donor && @lab.exec(joiner, 'pgrep', '-f', '[w]srep_sst_.*joiner').ok?
    end

    def nft(member, rules) = Lab.run!(*@lab.vm(member).nsenter_command('nft', rules))
  end
end
