---
# Origin and license of each blob in config/blobs.yml.
#
#   url      The upstream project's own download, which `ci/release blobs` tries first. Set it only if the blob is byte-identical
#            to that file. %{version} stands for the version, and %{date} for the eight-digit date in it.
#   source   Debian source package that has the same archive. Entries with neither `url` nor `source` are Rust toolchain
#            components.
#   patches  The blob is Debian's patch archive instead of the upstream archive.
#   series   `ci/release blobs --update` stays within this release series.
#   shipped  True if the component ends up in a deployed package, false if it is used only at build time.
#
# Every download is verified against the size and SHA-256 in config/blobs.yml. The crates archive is not listed here,
# because `ci/release vendor` builds it.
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
  note: "Bundles Asio (BSL-1.0). Modified by src/galera-patches, under GPL-2.0-only."
  source: galera-4
  series: '26.4'
  url: https://dlm.mariadb.com/4786688/mysql-wsrep/mysql-wsrep-8.0.46-26.27/galera-4.27/source/galera-4-26.4.27.tar.gz
haproxy/debian-3.0.11-1+deb13u6.tar.xz:
  name: "Debian's HAProxy patches"
  version: '3.0.11-1+deb13u6'
  license: GPL-2.0-or-later AND LGPL-2.1-or-later
  shipped: true
  note: "Backported upstream security fixes for HTTP/1 and HTTP/2, because the health port accepts unauthenticated requests over both protocols."
  source: haproxy
  patches: true
  series: '3.0'
haproxy/haproxy-3.0.11.tar.gz:
  name: 'HAProxy'
  version: '3.0.11'
  license: GPL-2.0-or-later AND LGPL-2.1-or-later
  shipped: true
  note: "3.0 has long-term support until 2029."
  source: haproxy
  series: '3.0'
  url: https://www.haproxy.org/download/3.0/src/haproxy-%{version}.tar.gz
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
  url: https://releases.pagure.org/libaio/libaio-%{version}.tar.gz
mariadb/libedit-3.1-20250104.tar.gz:
  name: 'libedit'
  version: '3.1-20250104'
  license: BSD-3-Clause
  shipped: true
  source: libedit
  url: https://www.thrysoee.dk/editline/libedit-%{date}-3.1.tar.gz
mariadb/mariadb-10.11.19.tar.gz:
  name: 'MariaDB'
  version: '10.11.19'
  license: GPL-2.0-only AND LGPL-2.1-or-later
  shipped: true
  note: "Modified by src/mariadb-patches, under GPL-2.0-only."
  source: mariadb
  series: '10.11'
  url: https://archive.mariadb.org/mariadb-%{version}/source/mariadb-%{version}.tar.gz
mariadb/mariadb-11.8.10+ds.tar.xz:
  name: 'MariaDB'
  version: '11.8.10'
  license: GPL-2.0-only AND LGPL-2.1-or-later
  shipped: true
  note: "The second long-term support series. Debian's repack, without the bundled readline, wolfSSL and zlib. Modified by src/mariadb-patches, under GPL-2.0-only."
  source: mariadb
  series: '11.8'
mariadb/pcre2-10.48.tar.gz:
  name: 'PCRE2'
  version: '10.48'
  license: BSD-3-Clause WITH PCRE2-exception AND BSD-2-Clause
  shipped: true
  note: "Built without its JIT compiler, sljit."
  source: pcre2
  url: https://github.com/PCRE2Project/pcre2/releases/download/pcre2-%{version}/pcre2-%{version}.tar.gz
rust-1-linux/cargo-1.100.1-x86_64-unknown-linux-gnu.tar.xz:
  name: 'Rust (cargo)'
  version: '1.100.1'
  license: MIT OR Apache-2.0
  shipped: false
rust-1-linux/rust-std-1.100.1-x86_64-unknown-linux-gnu.tar.xz:
  name: 'Rust (rust-std)'
  version: '1.100.1'
  license: MIT OR Apache-2.0
  shipped: true
  note: "Linked into this project's executables."
rust-1-linux/rustc-1.100.1-x86_64-unknown-linux-gnu.tar.xz:
  name: 'Rust (rustc)'
  version: '1.100.1'
  license: MIT OR Apache-2.0
  shipped: false
socat/socat-1.8.1.3.tar.bz2:
  name: 'socat'
  version: '1.8.1.3'
  license: GPL-2.0-only
  shipped: true
  note: "Includes the OpenSSL linking exception."
  source: socat
  url: http://www.dest-unreach.org/socat/download/socat-%{version}.tar.bz2
