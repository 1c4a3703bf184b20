# frozen_string_literal: true

class Lab
  # Paths of the ops files in templates/ops.
  module OpsFiles
    def self.named(*names) = names.map { |name| File.join(RELEASE, 'templates', 'ops', "#{name}.yml") }

    # The named ops files on top of the default manifest (TLS, DNS names, two proxies), with only its footprint reduced.
    def self.default(*names) = named('small-footprint', *names)

    # The named ops files, and those for the cheapest cluster: small members that reach each other by IP address,
    # without seeded users, proxies or TLS. With `tls`, SQL clients can still use plaintext.
    def self.minimal(*names, tls: false, proxy: false)
      named('small-footprint', *names, 'no-application', *('no-proxy' unless proxy),
            tls ? 'tls-optional' : 'no-tls', 'ip-addresses')
    end
  end
end
