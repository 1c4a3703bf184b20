# shellcheck shell=bash
# Shared by ci/test and ci/test-*: runs suites in parallel, summarizes failures and removes leftover labs.
#
# RSpec tags assign each example to exactly one script. The first matching line wins:
#
#   :packages            ci/test-packages
#   :s3, :azure          ci/test-integrations
#   :mariadb_11_8        ci/test-integrations
#   :migration           ci/test-integrations
#   :chaos               ci/test-chaos
#   spec/cluster         ci/test if tagged :core, otherwise ci/test --extended
#   spec/jobs            ci/test --extended if tagged :extended, otherwise ci/test
#   spec/packages        ci/test --extended

export LAB_PROFILE=debug
# Cluster specs mostly wait, so more suites than cores can run at once. Timeouts are relaxed to match.
export LAB_TIMEOUT_FACTOR=${LAB_TIMEOUT_FACTOR:-3}
max_parallel=${TEST_JOBS:-7}

suites=()
background_pids=()
results=$(mktemp -d)
export LAB_NAMES=$results/labs
touch "$results/durations" "$results/warnings" "$LAB_NAMES"

lab_names() { sort -u "$LAB_NAMES"; }

kill_tree() {
  local children child
  children=$(pgrep -P "$1") || true
  kill "$1" 2>/dev/null || true
  for child in $children; do kill_tree "$child"; done
}

clean_up() {
  local pid lab
  for pid in $(jobs -pr); do kill_tree "$pid"; done
  for lab in $(lab_names); do ci/lab --lab "$lab" down || true; done
  rm -rf "$results"
}
trap clean_up EXIT

# Installs the given ci/setup tiers while Cargo builds the executables.
set_up_and_build() {
  echo '== setup and build'
  # Incremental compilation makes a first build about 10 % slower, so use it only where its cache already exists.
  [ -n "$(ls -A target/debug/incremental 2>/dev/null)" ] || export CARGO_INCREMENTAL=0
  ci/setup build
  ci/setup "$@" &
  local setup=$!
  # Never interrupt dpkg.
  # There are no examples, but the option enables the same features as `cargo test`, which can then reuse this build.
  cargo build --locked --workspace --bins --examples || { wait "$setup"; return 1; }
  wait "$setup"
}

# Prints the spec files in a directory that use any of the given tags.
files_tagged() {
  local dir=$1 tags
  tags=$(IFS='|'; echo "${*:2}")
  grep -rlE --include='*_spec.rb' "[ (]:($tags)\b|[ (]($tags): true" "$dir" | sort
}

# Runs a suite in a new process. Its output is printed when it ends, so that suites do not interleave.
spawn_suite() {
  local name=$1
  shift
  suites+=("$name")
  (
    started=$SECONDS
    # Not `if "$@"`, which would disable `set -e` inside a shell function.
    set +e
    (set -e; "$@") 3>&1 >"$results/$name.out" 2>&1
    echo $? >"$results/$name.status"
    cat "$results/$name.out"
    echo "$((SECONDS - started)) s $name" >>"$results/durations"
    echo "== $name took $((SECONDS - started)) s, and ended after $((SECONDS / 60)) min"
  ) &
}

busy_slots() { jobs -pr | grep -cvxFf <(printf '%s\n' none "${background_pids[@]}") || true; }

# start_suite NAME COMMAND...: starts the command as soon as a slot is free.
start_suite() {
  while [ "$(busy_slots)" -ge "$max_parallel" ]; do wait -n || true; done
  spawn_suite "$@"
}

# start_background_suite NAME COMMAND...: starts the command at once, without taking a slot.
start_background_suite() {
  spawn_suite "$@"
  background_pids+=("$!")
}

# Runs a program on the CPU time that the labs leave unused. With autogroup scheduling, a nice value only counts within
# one session, and each daemon in a lab has its own. The program therefore gets a session with the lowest priority.
at_idle_priority() {
  setsid --wait sh -c '[ ! -e /proc/self/autogroup ] || echo 19 >/proc/self/autogroup; exec nice -n 19 "$@"' sh "$@"
}

# Runs a CPU-bound command at low priority, so that it does not cause timeouts in the labs.
low_priority() {
  renice -n 10 $BASHPID >/dev/null
  "$@"
}

# run_rspec NAME ARGUMENT...: for use with start_suite. Each failure is also reported at once, in one line.
run_rspec() {
  rspec "${@:2}" --format documentation --format json --out "$results/$1.json" --format failures --out >(cat >&3)
}

# start_specs PATH RSPEC_OPTION...: starts a spec file or directory as one suite.
start_specs() {
  local name=${1#spec/} priority=(low_priority)
  name=${name%_spec.rb}
  name=${name//\//-}
  # A second run of the same path waits for the first, because both use the same lab names.
  if [[ " ${suites[*]} " == *" $name "* ]]; then
    while [ ! -e "$results/$name.status" ] && [ -n "$(jobs -pr)" ]; do sleep 1; done
    name+=-2
  fi
  [[ $1 != spec/cluster/* ]] || priority=()
  start_suite "$name" "${priority[@]}" run_rspec "$name" "$@"
}

# warn_on_failure MESSAGE COMMAND...: runs the command and returns its status. If it fails, the final summary shows the
# message and the command's output as a warning. A warning does not fail the run.
warn_on_failure() {
  local output status=0
  output=$("${@:2}" 2>&1) || status=$?
  echo "$output"
  [ "$status" = 0 ] || printf 'WARNING: %s\n%s\n' "$1" "$output" >>"$results/warnings"
  return "$status"
}

# A vanished archive is only a warning, because it depends on the date and not on the commit under test.
check_pins() {
  warn_on_failure 'ci/release may fail in a fresh clone, because the check of the pinned source archives failed.' \
    timeout --verbose 300 ci/blobs --check || true
}

start_pin_check() { start_suite pins low_priority check_pins; }

print_warnings() {
  [ -s "$results/warnings" ] || return 0
  local rule
  rule=$(printf '!%.0s' {1..100})
  printf '%s\n' "$rule" "$(cat "$results/warnings")" "$rule"
}

print_slowest() {
  echo '== slowest suites'
  sort -rn "$results/durations" | awk 'NR <= 8'
  compgen -G "$results/*.json" >/dev/null || return 0
  echo '== slowest examples'
  jq -r '.examples[] | "\(.run_time | round) s \(.file_path):\(.line_number) \(.full_description)"' "$results"/*.json |
    sort -rn | awk 'NR <= 12' | cut -c1-160
}

# Repeats the failures of the named suites. The short form comes last, because CI systems may keep only the end of a log.
print_failures() {
  local name
  for name in "$@"; do
    if grep -qi '^failures:' "$results/$name.out"; then sed -n '/^[Ff]ailures:/,$p' "$results/$name.out"; else tail -40 "$results/$name.out"; fi
  done
  for name in "$@"; do
    echo "FAILED: $name"
    if [ -s "$results/$name.json" ]; then
      jq -r '[.examples[] | select(.status == "failed")][:3][]
        | "\(.file_path):\(.line_number) \(.full_description[:160])\n  \(.exception.message | gsub("\\s+"; " ") | .[:1000])"' "$results/$name.json"
    else
      grep -m 6 -A 1 -E '^(error|thread .* panicked)' "$results/$name.out" | cut -c1-400
    fi
  done
}

# Waits for all suites, prints a summary, and exits with 1 if a suite failed or leaked a lab.
finish() {
  wait
  print_slowest || true
  print_warnings
  local name lab failed=() status=0 note=
  [ "${#suites[@]}" -gt 0 ] || { echo "FAILED: no tests were selected" >&2; exit 1; }
  for name in "${suites[@]}"; do
    [ "$(cat "$results/$name.status" 2>/dev/null)" = 0 ] || failed+=("$name")
  done
  if [ "${#failed[@]}" -gt 0 ]; then
    print_failures "${failed[@]}" >&2 || true
    status=1
  fi
  for lab in $(lab_names); do
    if compgen -G "/run/netns/mg-$lab-*" >/dev/null; then
      echo "FAILED: lab $lab left network namespaces behind" >&2
      status=1
    fi
  done
  [ "$status" = 0 ] || exit 1
  [ ! -s "$results/warnings" ] || note=' See the WARNING above.'
  echo "All tests passed in $((SECONDS / 60)) min $((SECONDS % 60)) s.$note"
}
