galera-4/boost-1.74.0+ds1.tar.xz:
  size: 60678948
  sha: sha256:192f5df504d282cb81288f88232d8af45b64a9ab531e1c7cf8ae955f16f6bb28
galera-4/check-0.15.2.tar.gz:
  size: 773805
  sha: sha256:8451b68ac5d6f3157b24f22eceff575bcf566264f6d78f3852f89d4e08cf42e1
galera-4/galera-4-26.4.27.tar.gz:
  size: 1569705
  sha: sha256:a05df6d5f20ba8239117d02a1e468a2c49c596f2af1446b5bed4a6c5b6a5e35e
haproxy/debian-3.0.11-1+deb13u6.tar.xz:
  size: 114684
  sha: sha256:1a0cc9211b1786cdc89743ff2b39a62c6494a8509511784dae69d8a1b3324314
haproxy/haproxy-3.0.11.tar.gz:
  size: 4738655
  sha: sha256:a133e2d550c5fd9a849b5c7ab17bb945bcdad209ca140d41f45ebf31943ae783
mariadb-galera/crates.tar:
  size: 57006080
  sha: sha256:2cf1586d2278859e617767be01badd83104d3a757a78d25c347f83c75b49a70a
mariadb/fmt-9.1.0+ds1.tar.gz:
  size: 318367
  sha: sha256:84ce1c2d0be3a9863935137969dcec6970125caac032f82474640bfc81463583
mariadb/libaio-0.3.113.tar.gz:
  size: 49980
  sha: sha256:2c44d1c5fd0d43752287c9ae1eb9c023f04ef848ea8d4aafa46e9aedb678200b
mariadb/libedit-3.1-20250104.tar.gz:
  size: 546745
  sha: sha256:23792701694550a53720630cd1cd6167101b5773adddcb4104f7345b73a568ac
mariadb/mariadb-10.11.19.tar.gz:
  size: 114812324
  sha: sha256:b8e543ee69d380fb1cfd563226f49e0fe96e4d67e7b7a9045ee514a168ed2066
mariadb/mariadb-11.8.10+ds.tar.xz:
  size: 42353460
  sha: sha256:1eea13a37198cdcbf0965355c2a1deaad99128781a3a6d0b12de4286753a686f
mariadb/pcre2-10.48.tar.gz:
  size: 2887260
  sha: sha256:ebcc25aadf2a51fa1fefa9b8bc9e7a79b3dae86870a0f1152a22e42befd46888
rust-1-linux/cargo-1.100.1-x86_64-unknown-linux-gnu.tar.xz:
  size: 10932160
  sha: sha256:f0a81f7ea2e3238e85fadb3b9f5bc03111ed368697a04dd350567f6ed836d638
rust-1-linux/rust-std-1.100.1-x86_64-unknown-linux-gnu.tar.xz:
  size: 31378852
  sha: sha256:27c6ff8ce7d6a968dc98c74e0c214a92a1e7b61d7c2b027189040bc649a4bdc1
rust-1-linux/rustc-1.100.1-x86_64-unknown-linux-gnu.tar.xz:
  size: 84930740
  sha: sha256:e8e8f0a79da23a7526aea34f2da59e96ea8f51e4ef5e5a3831f71f41e63a495e
socat/socat-1.8.1.3.tar.bz2:
  size: 605749
  sha: sha256:25bc6476292b2e614220989c77b0b6fca87bb2525d9747b31a6639b1fb602418
