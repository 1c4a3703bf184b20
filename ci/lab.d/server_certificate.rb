# frozen_string_literal: true

require_relative 'command'

class Lab
  # TLS files for a server that the lab runs outside its VMs.
  module ServerCertificate
    # Writes a new CA to ca.pem in `dir`, and a certificate that the CA signed to tls.pem and tls.key. `names` is a
    # subjectAltName, for example `IP:10.0.0.1`.
    def self.create(dir, names)
      request = %w[openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes]
      Lab.run!(*request, *%w[-subj /CN=authority -keyout ca.key -out ca.pem], chdir: dir)
      Lab.run!(*request, *%W[-subj /CN=store -keyout tls.key -out tls.pem -CA ca.pem -CAkey ca.key
                             -addext basicConstraints=CA:FALSE -addext subjectAltName=#{names}], chdir: dir)
    end
  end
end
