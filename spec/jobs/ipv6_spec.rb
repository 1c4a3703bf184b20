# frozen_string_literal: true

require_relative 'support/rendering'

# Galera, the agents and HAProxy listen on IPv4 only, so such an instance would start but be unreachable.
RSpec.describe 'An instance with an IPv6 address', type: :rendering do
  { 'mariadb' => 'mysql', 'arbitrator' => 'arbitrator', 'proxy' => 'proxy' }.each do |name, group|
    { 'the local instance' => 1, 'a peer' => 0 }.each do |which, index|
      it "is rejected by job #{name} if it is #{which}" do
        given = links.merge('arbitrator' => arbitrator_link)
        given[name]['instances'][index]['address'] = 'fd00::4'
        expect { render_job(name, links: given, index: 1) }
          .to raise_error(%r{#{group}/#{index} has the IPv6 address fd00::4\. Use a network with IPv4 addresses})
      end
    end
  end
end
