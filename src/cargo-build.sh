# shellcheck shell=bash
# Sourced by the packaging scripts of mariadb-galera and galera-backup, in BOSH's compile directory.

# Recreates the repository layout. BOSH unpacks the contents of src/ at the top level.
restore_workspace() {
  local manifest
  mkdir src
  for manifest in */Cargo.toml; do
    mv "$(dirname "$manifest")" src/
  done
  mv workspace.toml Cargo.toml
}

# Unpacks crates.tar as a Cargo directory source that replaces crates.io. Cargo compares each checksum with Cargo.lock.
# Tracing is off in this subshell, because BOSH shows only the last 10 KB of a failed script's output.
vendor_crates() (
  set +x
  tar xf mariadb-galera/crates.tar
  mkdir vendor .cargo
  for crate in crates/*.crate; do
    tar xzf "$crate" -C vendor
    checksum=$(sha256sum "$crate" | cut -d ' ' -f 1)
    printf '{"files":{},"package":"%s"}' "$checksum" >"vendor/$(basename "$crate" .crate)/.cargo-checksum.json"
  done
  printf '%s\n' 'source.crates-io.replace-with = "vendor"' 'source.vendor.directory = "vendor"' >.cargo/config.toml
)

# Builds the Cargo package NAME and installs its executable, which has the same name, in $BOSH_INSTALL_TARGET/bin.
install_executable() {
  local name=$1
  # The default CARGO_HOME is inside the toolchain package, which other packages must not modify.
  export CARGO_HOME="$PWD/.cargo-home"
  restore_workspace
  vendor_crates
  cargo build --release --locked --offline --jobs "$(compile_jobs)" -p "$name"
  # Not `install -D`: uutils 0.7 and 0.8 would replace the BOSH_INSTALL_TARGET symlink with a directory.
  mkdir -p "$BOSH_INSTALL_TARGET/bin"
  install "target/release/$name" "$BOSH_INSTALL_TARGET/bin/$name"
}
