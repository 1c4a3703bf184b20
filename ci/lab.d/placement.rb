# frozen_string_literal: true

require 'securerandom'
require_relative 'network'

class Lab
  # Decides which instances a manifest asks for, following the director's rules for AZs, indexes and IP addresses.
  #
  # An instance is a hash, as stored in the lab's state. Its `number` determines its IP address. `next_number` is set if
  # the deploy gives it another address.
  class Placement
    # `move` names the instances that get a new IP address.
    def initialize(existing, deployment:, move: [])
      @existing, @deployment, @move = existing, deployment, move
      # Addresses are assigned before obsolete instances are deleted, so those are reused only by the next deploy.
      @taken = existing.map { |i| i['number'] }
    end

    # Returns the `count` instances of a manifest's instance group, by index. `disk` is their disk image size in MiB.
    def instances(group, count, disk: nil)
      azs = group['azs'] || ['z1']
      current = @existing.select { |i| i['group'] == group['name'] }.sort_by { |i| i['index'] }
      kept, open_azs = match_azs(current, Array.new(count) { |n| azs[n % azs.size] })
      indexes = (0..).lazy.reject { |n| current.any? { |i| i['index'] == n } }.first(open_azs.size)
      created = open_azs.zip(indexes).map { |az, index| new_instance(group, az, index, disk) }
      all = (kept.map { |i| with_next_number(i).merge('disk' => disk) } + created).sort_by { |i| i['index'] }
      # The bootstrap flag stays with its instance. If that instance goes, the lowest index gets it.
      bootstrap = all.find { |i| i['bootstrap'] } || all.first
      all.map { |i| i.merge('bootstrap' => i.equal?(bootstrap), 'jobs' => group['jobs'].map { |job| job['name'] }) }
    end

    # Sorts one group's instances in the order of updates and links: the bootstrap instance, the rest of its AZ, and
    # then the other AZs by name.
    def self.in_update_order(instances)
      first_az = instances.find { |i| i['bootstrap'] }&.fetch('az')
      instances.sort_by { |i| [i['bootstrap'] ? 0 : 1, i['az'] == first_az ? 0 : 1, i['az'], i['index']] }
    end

    private

    # Returns the instances that stay, and the AZ of each instance to create. An instance never changes its AZ, and is
    # not replaced merely to balance the AZs.
    def match_azs(current, wanted)
      open_azs = wanted.dup
      kept, rest = current.partition { |i| (at = open_azs.index(i['az'])) && open_azs.delete_at(at) }
      [kept + rest.select { |i| wanted.include?(i['az']) && open_azs.pop }, open_azs]
    end

    def with_next_number(instance)
      instance.except('next_number').merge(@move.include?(instance['name']) ? { 'next_number' => reserve_number } : {})
    end

    def new_instance(group, az, index, disk)
      { 'name' => "#{group['name']}/#{index}", 'group' => group['name'], 'index' => index, 'id' => SecureRandom.uuid,
        'number' => reserve_number, 'az' => az, 'deployment' => @deployment, 'disk' => disk }
    end

    def reserve_number = (0..).find { |n| !@taken.include?(n) }.tap { |n| @taken << n }
  end
end
