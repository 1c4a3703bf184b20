# frozen_string_literal: true

require_relative 'rendering'

# Galera, the agents and HAProxy listen on IPv4 only: such an instance would start, and nobody would reach it.
RSpec.describe 'An instance with an IPv6 address', type: :rendering do
  { 'mariadb' => 'mysql', 'arbitrator' => 'arbitrator', 'proxy' => 'proxy' }.each do |name, group|
    { 'its own' => 1, "another one's" => 0 }.each do |whose, index|
      it "is refused by job #{name}, where the address is #{whose}" do
        given = links.merge('arbitrator' => arbitrator_link)
        given[name]['instances'][index]['address'] = 'fd00::4'
        expect { rendered(name, links: given, index: 1) }.to raise_error(%r{#{group}/#{index} has the IPv6 address fd00::4: .* by IPv4 or by name only})
      end
    end
  end
end
