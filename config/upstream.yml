---
# What the archives of config/blobs.yml are. `source` is the package of Debian's in which `ci/blobs` finds the archive of this version,
# as upstream made it, or with `patches` what Debian adds to that; what has none is a part of Rust's toolchain. Nothing is taken but
# the stated size and SHA-256.
#
# The crates' archive is not here: `ci/vendor` makes it.
galera-4/boost-1.74.0+ds1.tar.xz:
  name: 'Boost'
  version: '1.74.0'
  licence: BSL-1.0
  shipped: true
  note: "Debian's, without the documentation. Galera uses headers and one small library of it."
  source: boost1.74
galera-4/check-0.15.2.tar.gz:
  name: 'Check'
  version: '0.15.2'
  licence: LGPL-2.1-or-later
  shipped: false
  note: "Only for the build: nothing of it is in a package."
  source: check
galera-4/galera-4-26.4.27.tar.gz:
  name: 'Galera'
  version: '26.4.27'
  licence: GPL-2.0-only
  shipped: true
  note: "Brings Asio (BSL-1.0)."
  source: galera-4
haproxy/debian-3.0.11-1+deb13u6.tar.xz:
  name: "Debian's patches of HAProxy"
  version: '3.0.11-1+deb13u6'
  licence: GPL-2.0-or-later AND LGPL-2.1-or-later
  shipped: true
  note: "Upstream's later fixes of flaws in HTTP/1 and HTTP/2, which the health port speaks to anybody."
  source: haproxy
  patches: true
haproxy/haproxy-3.0.11.tar.gz:
  name: 'HAProxy'
  version: '3.0.11'
  licence: GPL-2.0-or-later AND LGPL-2.1-or-later
  shipped: true
  note: "3.0 has long-term support until 2029."
  source: haproxy
mariadb/fmt-9.1.0+ds1.tar.gz:
  name: '{fmt}'
  version: '9.1.0'
  licence: MIT
  shipped: true
  source: fmtlib
mariadb/libaio-0.3.113.tar.gz:
  name: 'libaio'
  version: '0.3.113'
  licence: LGPL-2.1-or-later
  shipped: true
  source: libaio
mariadb/libedit-3.1-20250104.tar.gz:
  name: 'libedit'
  version: '3.1-20250104'
  licence: BSD-3-Clause
  shipped: true
  source: libedit
mariadb/mariadb-10.11.18.tar.gz:
  name: 'MariaDB'
  version: '10.11.18'
  licence: GPL-2.0-only AND LGPL-2.1-or-later
  shipped: true
  note: "10.11 has long-term support until February 2028, and is the series that every test here runs on."
  source: mariadb
mariadb/mariadb-11.8.9+ds.tar.xz:
  name: 'MariaDB'
  version: '11.8.9'
  licence: GPL-2.0-only AND LGPL-2.1-or-later
  shipped: true
  note: "The second series with long-term support. Debian's, without copies of readline, wolfSSL and zlib."
  source: mariadb
mariadb/pcre2-10.48.tar.gz:
  name: 'PCRE2'
  version: '10.48'
  licence: BSD-3-Clause WITH PCRE2-exception AND BSD-2-Clause
  shipped: true
  note: "With its compiler sljit."
  source: pcre2
rsync/popt-1.19+dfsg.tar.xz:
  name: 'popt'
  version: '1.19'
  licence: MIT
  shipped: true
  source: popt
rsync/rsync-3.5.1+ds1.tar.xz:
  name: 'rsync'
  version: '3.5.1'
  licence: GPL-3.0-or-later
  shipped: true
  note: "Debian's, without copies of zlib and popt."
  source: rsync
rust-1-linux/cargo-1.96.1-x86_64-unknown-linux-gnu.tar.xz:
  name: 'Rust (cargo)'
  version: '1.96.1'
  licence: MIT OR Apache-2.0
  shipped: false
rust-1-linux/rust-std-1.96.1-x86_64-unknown-linux-gnu.tar.xz:
  name: 'Rust (rust-std)'
  version: '1.96.1'
  licence: MIT OR Apache-2.0
  shipped: true
  note: "Linked into our executables."
rust-1-linux/rustc-1.96.1-x86_64-unknown-linux-gnu.tar.xz:
  name: 'Rust (rustc)'
  version: '1.96.1'
  licence: MIT OR Apache-2.0
  shipped: false
socat/socat-1.8.1.3.tar.bz2:
  name: 'socat'
  version: '1.8.1.3'
  licence: GPL-2.0-only
  shipped: true
  note: "With the exception for OpenSSL."
  source: socat
