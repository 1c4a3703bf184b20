# frozen_string_literal: true

require_relative 'rendering'

# BOSH jobs share no ERB, so each of these has its own copy of the same lines.
RSpec.describe 'Jobs that ask the agents', type: :rendering do
  copies = { 'bootstrap' => 'galera-bootstrap', 'diagnose' => 'galera-ctl', 'arbitrator' => 'galera-arbitrator' }
  pair = { 'certificate' => 'C', 'private_key' => 'K' }
  tls = { 'ca' => 'CA', 'server_name' => 'x', 'server' => pair }
  agents = [{}, { 'previous_password' => 'old', 'port' => 9201 }, { 'tls' => tls.merge('client' => pair) }] +
           %w[offered used required].map { |mode| { 'tls' => tls.merge('mode' => mode) } }

  # Each job has the certificates in a folder of its own.
  def config(job, file, agent = {}) = JSON.parse(render(job, "config/#{file}.yml", links: links(agent: agent)).gsub(%r{/var/vcap/jobs/[a-z-]+}, ''))

  copies.each do |job, file|
    it "#{job} asks them as a member does" do
      agents.each { |agent| expect(config(job, file, agent).fetch('agents')).to eq(config('mariadb', 'member', agent).fetch('agents')) }
    end

    it "#{job} knows the members that a member knows" do
      known = config('mariadb', 'member').dig('cluster', 'members')
      known = known.map { |member| member.except('index', 'bootstrap') } if job == 'diagnose'
      expect(config(job, file).dig('cluster', 'members')).to eq(known)
    end
  end
end
