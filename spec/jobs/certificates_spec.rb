# frozen_string_literal: true

require 'openssl'
require_relative 'support/rendering'

RSpec.describe 'The validation of TLS', type: :rendering do
  day = 86_400
  shared_key = OpenSSL::PKey::EC.generate('prime256v1')
  leaf_extensions = { 'subjectAltName' => 'DNS:galera-agent', 'extendedKeyUsage' => 'serverAuth,clientAuth' }

  # Returns a certificate and its key. `by` is such a pair, or nil for a self-signed certificate.
  issue = lambda do |name, by, extensions, key: shared_key, valid: (-day..day), digest: 'SHA256'|
    certificate = OpenSSL::X509::Certificate.new
    certificate.version, certificate.serial, certificate.public_key = 2, rand(2**60), key
    certificate.not_before, certificate.not_after = Time.now + valid.begin, Time.now + valid.end
    certificate.subject = OpenSSL::X509::Name.parse("/CN=#{name}")
    signer, signing_key = by || [certificate, key]
    certificate.issuer = signer.subject
    factory = OpenSSL::X509::ExtensionFactory.new
    extensions.compact.each { |oid, value| certificate.add_extension(factory.create_extension(oid, value)) }
    [certificate.sign(signing_key, digest), key]
  end
  authority = lambda do |name, by = nil, key: OpenSSL::PKey::EC.generate('prime256v1'), **options|
    issue.(name, by, { 'basicConstraints' => 'critical,CA:TRUE' }, key: key, **options)
  end
  root, weak_key = authority.('root'), OpenSSL::PKey::RSA.new(1024)
  intermediate, old_root = authority.('intermediate', root), authority.('root', valid: (-2 * day)..-day)
  weak_root, not_a_ca = authority.('weak', key: weak_key), issue.('not-a-ca', root, {})
  # Returns the properties `ca`, `certificate` and `private_key`.
  tls = lambda do |extensions = {}, by: root, ca: [by], append: [], **options|
    leaf = issue.('galera-agent', by, leaf_extensions.merge(extensions), **options)
    pem = ->(pairs) { pairs.map { |certificate, _| certificate.to_pem }.join }
    { 'ca' => pem.(ca.map { |it| it || leaf }), 'certificate' => pem.([leaf, *append]),
      'private_key' => leaf.last.to_pem }
  end
  good = tls.()

  def errors(name, properties, **options)
    render(name, "validation/#{name}", properties: properties, **options)
    []
  rescue RuntimeError => e
    e.message.lines.drop(1).map(&:strip)
  end

  agent = ->(given) { ['galera-agent', { 'password' => 'x', 'tls' => given }] }
  kinds = {
    replication: ->(given) { ['mariadb', { 'tls' => { 'replication' => given } }] },
    sql: ->(given) { ['mariadb', { 'tls' => { 'server' => given } }] },
    agent: ->(given) { agent.({ 'ca' => given['ca'], 'server' => given }) },
    client: lambda do |given|
      own = authority.('agents')
      agent.({ 'ca' => given['ca'] + own.first.to_pem, 'server' => tls.(by: own), 'client' => given })
    end,
    stats: ->(given) { ['proxy', { 'stats' => { 'password' => 'x', 'tls' => given } }] }
  }
  all, with_ca, rustls = kinds.keys, kinds.keys - [:stats], %i[agent client]

  # Each row has the certificate, the kinds of TLS that refuse it, and the cause.
  {
    'an intermediate CA after the certificate' => [tls.(by: intermediate, ca: [root], append: [intermediate]), []],
    'an intermediate CA beside the root' => [tls.(by: intermediate, ca: [intermediate, root]), []],
    'an expired CA beside its successor' => [tls.(ca: [old_root, root]), []],
    'a start in a minute' => [tls.(valid: 60..day), []],
    'no extended key usage' => [tls.({ 'extendedKeyUsage' => nil }), []],
    'Windows line ends' => [good.transform_values { |pem| pem.gsub("\n", "\r\n") }, []],
    'an intermediate CA without its root' => [tls.(by: intermediate), with_ca, /lacks the root CA/],
    'a missing intermediate CA' => [tls.(by: intermediate, ca: [root]), with_ca, /Append each intermediate CA/],
    'an issuer that is no CA' => [tls.(by: not_a_ca, ca: [root], append: [not_a_ca]), all, /CA/],
    'only serverAuth' => [tls.({ 'extendedKeyUsage' => 'serverAuth' }), %i[replication client], /client_auth/],
    'only clientAuth' => [tls.({ 'extendedKeyUsage' => 'clientAuth' }), all - [:client], /server_auth/],
    'a key that may not sign' => [tls.({ 'keyUsage' => 'cRLSign' }), all, /because of its key usage/],
    'a past expiry' => [tls.(valid: (-2 * day)..-day), all, /expired on \d{4}/],
    'a future start' => [tls.(valid: day..(2 * day)), all, /is not valid before/],
    'an expired CA' => [tls.(by: old_root), with_ca, /the CA CN=root, which expired/],
    'a weak key' => [tls.(key: weak_key), all, /has a weak key/],
    'a weak CA' => [tls.(by: weak_root), with_ca, /the CA CN=weak, which has a weak key/],
    'a SHA-1 signature' => [tls.(digest: 'SHA1'), all, /is signed with ecdsa-with-SHA1/],
    'a P-521 key' => [tls.(key: OpenSSL::PKey::EC.generate('secp521r1')), rustls, /unsupported key/],
    "a CA's own certificate" => [tls.({ 'basicConstraints' => 'CA:TRUE' }, by: nil), rustls, /is a CA certificate/],
    'only a common name' => [tls.({ 'subjectAltName' => nil }), [:agent], /alternative names/]
  }.each do |name, (given, refusing, cause)|
    it "refuses #{name} for #{refusing.empty? ? 'no kind of TLS' : refusing.join(', ')}" do
      found = kinds.transform_values { |properties| errors(*properties.(given)) }.reject { |_, it| it.empty? }
      expect(found).to match(refusing.to_h { |kind| [kind, [match(/\A(stats\.)?tls\./).and(match(cause))]] })
    end
  end

  it 'refuses the CAs of a backup storage if none is valid' do
    found = [[old_root], [old_root, root]].map do |cas|
      ca = cas.map { |certificate, _| certificate.to_pem }.join
      errors('backup', Rendering::BACKUP_KEY.merge('s3' => { 'bucket' => 'b', 'ca' => ca })).grep(/\As3/)
    end
    expect(found).to match([[/\As3.ca: expired on/], []])
  end

  describe 'without allow_plaintext' do
    full = { 'replication' => good, 'server' => good, 'required' => true }

    define_method(:member_errors) do |given, agent_ca: good['ca']|
      errors('mariadb', { 'allow_plaintext' => nil, 'tls' => given }, links: links(agent: nested('tls.ca', agent_ca)))
    end

    it 'needs TLS for replication, SQL and the agents' do
      expect(member_errors(full)).to eq([])
      expect(member_errors(full.except('replication'))).to match([/\Aallow_plaintext: .* not set: tls.replication\./])
      expect(member_errors(full.slice('replication'))).to match([/\Aallow_plaintext: .* not set: tls.server\./])
      expect(member_errors(full, agent_ca: ' ')).to match([/\Aallow_plaintext: .* not set: tls of job galera-agent/])
    end

    it 'needs a decision about SQL clients without TLS' do
      expect(member_errors(full.except('required'))).to match([/\Atls.required: must be set/])
      expect(member_errors(full.merge('required' => false))).to eq([])
    end

    it "needs TLS for the proxies' statistics" do
      strict = links(mariadb: { 'allow_plaintext' => false })
      expect([{}, { 'password' => 'x' }].map { |stats| errors('proxy', { 'stats' => stats }, links: strict) })
        .to match([[], [/\Astats.password: would be sent unencrypted/]])
    end
  end
end
