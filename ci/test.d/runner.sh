# shellcheck shell=bash
# Runs the checks of a test suite, summarizes failures and removes leftover labs. A check is one command, usually RSpec
# on one file. A suite calls `add_check` and `add_specs`, then `select_checks`, and then `run_checks`.
#
# RSpec tags assign each example to exactly one suite. The first matching line wins:
#
#   :packages            ci/test packages
#   :s3, :azure          ci/test integrations
#   :mariadb_11_8        ci/test integrations
#   :migration           ci/test integrations
#   :chaos               ci/test chaos
#   :update              ci/test update
#   spec/cluster         ci/test if tagged :gate, otherwise ci/test --extended
#   spec/jobs            ci/test --extended if tagged :extended, otherwise ci/test
#   spec/packages        ci/test --extended
#
# In any suite, an example tagged :patched is skipped on Debian's servers.

source ci/setup.d/build.sh

# Several labs share the cores, so the specs wait longer for each state. The release's own timeouts are not changed.
export LAB_TIMEOUT_FACTOR=${LAB_TIMEOUT_FACTOR:-3}
max_labs=${TEST_JOBS:-3}
[[ $max_labs =~ ^[1-9][0-9]*$ ]] || { echo "ci/test: TEST_JOBS must be a positive number, not '$max_labs'" >&2; exit 2; }

# The names of the checks in the order in which they start, and for each its command and the number of labs that it runs.
checks=()
declare -A commands lab_counts
declare -A labs_by_pid
# `select_checks` keeps only the named checks, if there are any.
named_checks=() only_failed=false
# Whether a run can pass although it has skipped examples.
may_skip=true

scratch=$(mktemp -d)
# Each lab appends its name to this file. Every check has a file of its own.
export LAB_NAMES=$scratch/only.labs
touch "$scratch/durations" "$scratch/warnings" "$LAB_NAMES"

check_labs_removed() {
  local lab
  [ -e "$LAB_NAMES" ] || return 0
  while read -r lab; do
    if compgen -G "/run/netns/mg-$lab-*" >/dev/null; then echo "error: lab $lab left network namespaces behind"; return 1; fi
  done <"$LAB_NAMES"
  # By the time of `clean_up`, another run may be using these names.
  rm "$LAB_NAMES"
}

kill_tree() {
  local children child
  children=$(pgrep -P "$1") || true
  kill "$1" 2>/dev/null || true
  for child in $children; do kill_tree "$child"; done
}

clean_up() {
  local pid lab
  for pid in $(jobs -pr); do kill_tree "$pid"; done
  sort -u "$scratch"/*.labs | while read -r lab; do ci/lab --lab "$lab" down </dev/null || true; done
  rm -rf "$scratch"
}
trap clean_up EXIT

# Sorts the spec files on stdin so that no long file starts last. File size is a good estimate of the time, except for a
# few short files that redeploy many times or wait for long timeouts.
slowest_first() {
  local slow='fault_matrix|topology|tls_migration|rolling_deploy|ca_rotation|even_partition|exhausted_resources|user_guide|bosh_hooks|forced_bootstrap|sst_interruption'
  slow+='|auto_recovery|proxy'
  xargs -r stat --format '%s %n' | awk -v slow="/($slow)_spec" '{ print $1 + ($2 ~ slow ? 1000000 : 0), $2 }' | LC_ALL=C sort -rn | cut -d ' ' -f 2
}

# Prints the spec files in a directory that use any of the given tags.
files_tagged() {
  local dir=$1 tags
  tags=$(IFS='|'; echo "${*:2}")
  grep -rlE --include='*_spec.rb' " :($tags)\b| ($tags): [a-z]" "$dir" | slowest_first
}

# add_check NAME COMMAND...: adds a check that runs no lab.
add_check() {
  checks+=("$1")
  commands[$1]=$(printf '%q ' "${@:2}")
  lab_counts[$1]=0
}

# add_specs PATH RSPEC_OPTION...: adds a spec file or directory as one check.
add_specs() {
  local name=${1#spec/}
  name=${name%_spec.rb}
  name=${name//\//-}
  add_check "$name" run_rspec "$name" "$@"
  case "$1" in
    spec/cluster/lab_spec.rb | spec/cluster/second_site_spec.rb) lab_counts[$name]=2 ;;
    spec/cluster/*) lab_counts[$name]=1 ;;
  esac
}

# run_rspec NAME ARGUMENT...: each failure is also reported at once, in one line.
run_rspec() {
  rspec "${@:2}" --format documentation --format json --out "$results/$1.json" --format failures --out >(cat >&3)
}

has_passed() { [ "$(cat "$results/$1.status" 2>/dev/null)" = 0 ]; }
has_skipped() { grep -qs '"status":"pending"' "$results/$1.json"; }

# select_checks SUITE: drops the checks that are not named, and with `only_failed` those that have passed. Forgets the
# earlier results of the rest, so that a check counts as failed if the run is interrupted before the check ends.
select_checks() {
  local name selected=()
  results=$PWD/target/test-results/$1
  mkdir -p "$results"
  for name in "${named_checks[@]:-${checks[@]}}"; do
    [ -n "${commands[$name]:-}" ] || { echo "ci/test: unknown check $name; choose from: ${checks[*]}" >&2; exit 2; }
    if $only_failed && has_passed "$name" && { $may_skip || ! has_skipped "$name"; }; then continue; fi
    rm -f "$results/$name".{status,out,json}
    selected+=("$name")
  done
  if [ "${#selected[@]}" = 0 ]; then
    $only_failed || { echo 'FAILED: no checks were selected' >&2; exit 1; }
    echo 'Nothing to rerun: every check passed when it last ran.'
    exit 0
  fi
  checks=("${selected[@]}")
}

# Runs a check in a new process. Its output is printed when it ends, so that checks do not interleave.
start_check() {
  local name=$1
  echo "== $name has started"
  (
    started=$SECONDS
    # Not `if eval`, which would disable `set -e` inside a shell function.
    set +e
    (set -e; export LAB_NAMES=$scratch/$name.labs; eval "${commands[$name]}"; check_labs_removed) 3>&1 >"$results/$name.out" 2>&1
    echo $? >"$results/$name.status"
    cat "$results/$name.out"
    echo "$((SECONDS - started)) s $name" >>"$scratch/durations"
    echo "== [$(wc -l <"$scratch/durations")/${#checks[@]}] $name took $((SECONDS - started)) s, and ended after $((SECONDS / 60)) min"
  ) &
  labs_by_pid[$!]=${lab_counts[$name]}
}

has_room_for() {
  local pid running=0
  for pid in "${!labs_by_pid[@]}"; do
    if kill -0 "$pid" 2>/dev/null; then running=$((running + labs_by_pid[$pid])); else unset "labs_by_pid[$pid]"; fi
  done
  [ "$running" = 0 ] || [ $((running + ${lab_counts[$1]})) -le "$max_labs" ]
}

# Runs the selected checks and prints a summary. Exits with 1 if a check failed or leaked a lab.
#
# The labs start only after the other checks have ended. Those keep every core busy, and a starved member looks dead to
# its peers.
run_checks() {
  local name
  for name in "${checks[@]}"; do
    [ "${lab_counts[$name]}" != 0 ] || start_check "$name"
  done
  wait
  for name in "${checks[@]}"; do
    [ "${lab_counts[$name]}" != 0 ] || continue
    until has_room_for "$name"; do sleep 0.5; done
    start_check "$name"
  done
  wait
  summarize
}

# warn_on_failure MESSAGE COMMAND...: runs the command and returns its status. If it fails, the final summary shows the
# message and the command's output as a warning. A warning does not fail the run.
warn_on_failure() {
  local output status=0
  output=$("${@:2}" 2>&1) || status=$?
  echo "$output"
  [ "$status" = 0 ] || printf 'WARNING: %s\n%s\n' "$1" "$output" >>"$scratch/warnings"
  return "$status"
}

print_warnings() {
  [ -s "$scratch/warnings" ] || return 0
  local rule
  rule=$(printf '!%.0s' {1..100})
  printf '%s\n' "$rule" "$(cat "$scratch/warnings")" "$rule"
}

print_slowest() {
  local name
  echo '== slowest checks'
  sort -rn "$scratch/durations" | awk 'NR <= 8'
  echo '== slowest examples'
  for name in "${checks[@]}"; do
    [ ! -s "$results/$name.json" ] || jq -r '.examples[] | "\(.run_time | round) s \(.file_path):\(.line_number) \(.full_description)"' "$results/$name.json"
  done | sort -rn | awk 'NR <= 12' | cut -c1-160
}

# Repeats the failures of the named checks. The short form comes last, because CI systems may keep only the end of a log.
print_failures() {
  local name
  for name in "$@"; do
    if grep -qi '^failures:' "$results/$name.out"; then sed -n '/^[Ff]ailures:/,$p' "$results/$name.out"; else tail -40 "$results/$name.out"; fi
  done
  for name in "$@"; do
    echo "FAILED: $name"
    if grep -qs '"status":"failed"' "$results/$name.json"; then
      jq -r '[.examples[] | select(.status == "failed")][:3][]
        | "\(.file_path):\(.line_number) \(.full_description[:160])\n  \(.exception.message | gsub("\\s+"; " ") | .[:1000])\n  Rerun: ci/test --only \(.id | @sh)"' "$results/$name.json"
    else
      grep -m 6 -A 1 -E '^(error|thread .* panicked)' "$results/$name.out" | cut -c1-400
    fi
  done
}

# Prints how many examples were skipped for each reason.
list_skips() {
  local name
  for name in "${checks[@]}"; do
    [ ! -s "$results/$name.json" ] || jq -r '.examples[] | select(.status == "pending") | .pending_message' "$results/$name.json"
  done | sort | uniq -c | sed -E 's/^ *([0-9]+) /Examples skipped: \1. /'
}

summarize() {
  print_slowest || true
  print_warnings
  local name failed=() skips note=
  for name in "${checks[@]}"; do has_passed "$name" || failed+=("$name"); done
  [ "${#failed[@]}" = 0 ] || print_failures "${failed[@]}" >&2 || true
  skips=$(list_skips)
  [ -z "$skips" ] || echo "$skips"
  [ "${#failed[@]}" = 0 ] || exit 1
  [ -z "$skips" ] || $may_skip || { echo 'FAILED: this run must not skip examples' >&2; exit 1; }
  [ ! -s "$scratch/warnings" ] || note=' See the WARNING above.'
  echo "All ${#checks[@]} checks passed in $((SECONDS / 60)) min $((SECONDS % 60)) s.$note"
}
