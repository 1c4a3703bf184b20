# frozen_string_literal: true

require_relative 'support/rendering'

# BOSH jobs cannot share ERB code, so each of these jobs has its own copy. These examples keep the copies in sync.
RSpec.describe 'Jobs that call the agents', type: :rendering do
  config_files = { 'bootstrap' => 'galera-bootstrap', 'arbitrator' => 'galera-arbitrator' }
  pair = { 'certificate' => 'C', 'private_key' => 'K' }
  tls = { 'ca' => 'CA', 'server_name' => 'x', 'server' => pair }
  agents = [{}, { 'previous_password' => 'old', 'port' => 9201 }, { 'tls' => tls.merge('client' => pair) }] +
           %w[offered used required].map { |mode| { 'tls' => tls.merge('mode' => mode) } }

  # Strips the job directory from paths, because each job has its own copy of the certificates.
  def config(job, file, agent = {})
    JSON.parse(render(job, "config/#{file}.yml", links: links(agent: agent)).gsub(%r{/var/vcap/jobs/[a-z-]+}, ''))
  end

  config_files.each do |job, file|
    it "#{job} has the same agent client settings as member.yml" do
      agents.each do |agent|
        expect(config(job, file, agent).fetch('agents')).to eq(config('mariadb', 'member', agent).fetch('agents'))
      end
    end

    it "#{job} has the same member list as member.yml" do
      known = config('mariadb', 'member').dig('cluster', 'members')
      expect(config(job, file).dig('cluster', 'members')).to eq(known)
    end
  end
end
