# shellcheck shell=bash
# The build that ci/demo and ci/test share. Source it in the repository root.

export LAB_PROFILE=debug
# Incremental compilation makes a first build about 10 % slower, so use it only where its cache already exists.
[ -n "$(ls -A target/debug/incremental 2>/dev/null)" ] || export CARGO_INCREMENTAL=0

# Cargo's selection of executables. With --workspace, a subset has the same features, so that a later build reuses it.
executables=(--bins)

# Installs the given ci/setup tiers while Cargo builds the executables.
set_up_and_build() {
  ci/setup build
  ci/setup "$@" &
  local setup=$!
  # Never interrupt dpkg.
  # There are no examples, but the option enables the same features as `cargo test`, which can then reuse this build.
  cargo build --locked --workspace "${executables[@]}" --examples || { wait "$setup"; return 1; }
  wait "$setup"
}
