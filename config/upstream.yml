---
# Origin and license of each blob in config/blobs.yml.
#
#   source   Debian source package from which `ci/blobs` downloads the upstream archive of this version.
#            Entries without it are Rust toolchain components.
#   patches  Download Debian's patch archive instead of the upstream archive.
#   shipped  True if the component ends up in a deployed package, false if it is used only at build time.
#
# Every download is verified against the size and SHA-256 in config/blobs.yml. The crates archive is not listed here,
# because `ci/vendor` builds it.
galera-4/boost-1.74.0+ds1.tar.xz:
  name: 'Boost'
  version: '1.74.0'
  license: BSL-1.0
  shipped: true
  note: "Debian's repack, without the documentation. Galera uses the headers and the program_options library."
  source: boost1.74
galera-4/check-0.15.2.tar.gz:
  name: 'Check'
  version: '0.15.2'
  license: LGPL-2.1-or-later
  shipped: false
  note: "Required by Galera's build; not included in any package."
  source: check
galera-4/galera-4-26.4.27.tar.gz:
  name: 'Galera'
  version: '26.4.27'
  license: GPL-2.0-only
  shipped: true
  note: "Bundles Asio (BSL-1.0)."
  source: galera-4
haproxy/debian-3.0.11-1+deb13u6.tar.xz:
  name: "Debian's HAProxy patches"
  version: '3.0.11-1+deb13u6'
  license: GPL-2.0-or-later AND LGPL-2.1-or-later
  shipped: true
  note: "Backported upstream security fixes for HTTP/1 and HTTP/2, which the health port serves without authentication."
  source: haproxy
  patches: true
haproxy/haproxy-3.0.11.tar.gz:
  name: 'HAProxy'
  version: '3.0.11'
  license: GPL-2.0-or-later AND LGPL-2.1-or-later
  shipped: true
  note: "3.0 has long-term support until 2029."
  source: haproxy
mariadb/fmt-9.1.0+ds1.tar.gz:
  name: '{fmt}'
  version: '9.1.0'
  license: MIT
  shipped: true
  source: fmtlib
mariadb/libaio-0.3.113.tar.gz:
  name: 'libaio'
  version: '0.3.113'
  license: LGPL-2.1-or-later
  shipped: true
  source: libaio
mariadb/libedit-3.1-20250104.tar.gz:
  name: 'libedit'
  version: '3.1-20250104'
  license: BSD-3-Clause
  shipped: true
  source: libedit
mariadb/mariadb-10.11.18.tar.gz:
  name: 'MariaDB'
  version: '10.11.18'
  license: GPL-2.0-only AND LGPL-2.1-or-later
  shipped: true
  note: "10.11 has long-term support until February 2028. All tests run on this series."
  source: mariadb
mariadb/mariadb-11.8.9+ds.tar.xz:
  name: 'MariaDB'
  version: '11.8.9'
  license: GPL-2.0-only AND LGPL-2.1-or-later
  shipped: true
  note: "The second long-term support series. Debian's repack, without the bundled readline, wolfSSL and zlib."
  source: mariadb
mariadb/pcre2-10.48.tar.gz:
  name: 'PCRE2'
  version: '10.48'
  license: BSD-3-Clause WITH PCRE2-exception AND BSD-2-Clause
  shipped: true
  note: "Includes the sljit JIT compiler."
  source: pcre2
rsync/popt-1.19+dfsg.tar.xz:
  name: 'popt'
  version: '1.19'
  license: MIT
  shipped: true
  source: popt
rsync/rsync-3.5.1+ds1.tar.xz:
  name: 'rsync'
  version: '3.5.1'
  license: GPL-3.0-or-later
  shipped: true
  note: "Debian's repack, without the bundled zlib and popt."
  source: rsync
rust-1-linux/cargo-1.96.1-x86_64-unknown-linux-gnu.tar.xz:
  name: 'Rust (cargo)'
  version: '1.96.1'
  license: MIT OR Apache-2.0
  shipped: false
rust-1-linux/rust-std-1.96.1-x86_64-unknown-linux-gnu.tar.xz:
  name: 'Rust (rust-std)'
  version: '1.96.1'
  license: MIT OR Apache-2.0
  shipped: true
  note: "Linked into this project's executables."
rust-1-linux/rustc-1.96.1-x86_64-unknown-linux-gnu.tar.xz:
  name: 'Rust (rustc)'
  version: '1.96.1'
  license: MIT OR Apache-2.0
  shipped: false
socat/socat-1.8.1.3.tar.bz2:
  name: 'socat'
  version: '1.8.1.3'
  license: GPL-2.0-only
  shipped: true
  note: "Includes the OpenSSL linking exception."
  source: socat
