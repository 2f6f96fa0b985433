#!/usr/bin/env bash
# Builds and runs the tests. The last line is the sum: "N passed, N failed".
#
# Usage: tests/run.sh [--quick | --rest | --lane NAME | --all | --fuzz SECONDS | --sim SECONDS | --cluster SECONDS | --bench]
#
#   (nothing)        the gate, which must pass before a merge: --quick, then --rest
#   --quick          unit tests, fuzz corpora, tidy and conformance
#   --rest           lint of what has changed since the lane `lint` passed, and process tests within a budget
#   --all            the full run: every lane, on the last commit. It goes on after an interruption; needs root, history and micromamba
#   --lane NAME      one lane of the full run, in this tree (docs/internals/development.md)
#   --fuzz SECONDS   run each fuzz target for so long, starting from its kept corpus
#   --sim SECONDS    simulated clusters for so long, each with a new seed
#   --cluster SECONDS   real nodes in network namespaces: each fault once, then faults drawn from a new seed for so long (needs root)
#   --bench          compare with Debian's mosquitto; what a fleet's loads and a cluster cost
#
# Missing packages are installed first, with apt (deploy/deps.sh). Builds, logs and result files are in build/, and
# build/results/times.tsv keeps the time of each step. Exit code 0 only when nothing failed, and a lane has left nothing out.
set -uo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
results=$root/build/results
python=/usr/bin/python3
[[ -x $python ]] || python=python3
jobs=$(nproc)
passed=0
failed=0
failures=()
left_out=()
named=60
# The full run takes them in this order: those that find most come first.
lanes=(quick integration cluster lint sim asan tsan nightly upgrades faults-{1..2} queues long-{1..4} overload kubernetes rollouts fuzz
  asan-marked tsan-marked links includes analysis asan-rest-{1..2} tsan-rest-{1..6})
rollouts="test_scaling.py or test_upgrades.py" # of the scenarios on Kubernetes
process_test_seconds=150 # the gate's budget
pytest_options=(-q -rfEs -p no:cacheprovider -o timeout=600)
programs=(skeinmqd skeinmqctl skein_hang) # what a sample of the process tests needs
times=()
# shellcheck source=tests/support/ahead.sh
source "$root/tests/support/ahead.sh" "$root/build"

say() { printf '\n==> %s\n' "$*"; }

# Counts what a step left in its result file; a step without one counts by its exit code.
#   step NAME RESULT-FILE|- COMMAND...
step() {
  local name=$1 result=$2 code=0 numbers test
  shift 2
  say "$name"
  local start=$SECONDS
  [[ $result == - ]] || rm -f "$result"
  "$@" || code=$?
  if [[ $result == - ]]; then
    numbers="1 0"
    [[ $code -eq 0 ]] || numbers="0 1"
  else
    numbers=$("$python" "$root/tests/count_results.py" "$result")
    # A run that fails with all its tests passed has crashed at its end.
    [[ $code -eq 0 || $numbers != *" 0" ]] || numbers="${numbers% *} 1"
  fi
  passed=$((passed + ${numbers% *}))
  failed=$((failed + ${numbers#* }))
  if [[ ${numbers#* } -ne 0 ]]; then
    failures+=("$name")
    # Named again at the end: what is above it may be cut off where the output is kept.
    [[ $result == - ]] || while read -r test; do
      failures+=("  $test")
    done < <("$python" "$root/tests/count_results.py" --failed "$result")
  fi
  echo "--- $name: ${numbers% *} passed, ${numbers#* } failed, $((SECONDS - start)) s"
  times+=("$(printf '%5d s  %s' $((SECONDS - start)) "$name")")
  printf '%s\t%s\t%d\n' "$(date -u +%FT%TZ)" "$name" $((SECONDS - start)) >>"$results/times.tsv"
}

use_a_container() { # REASON
  echo "run.sh: $1 (see above). A container needs none of it:" >&2
  echo "    docker run --rm --privileged --shm-size=1g -v \"$root:/src\" debian:13 /src/tests/run.sh --quick" >&2
  exit 1
}

# Other versions of the linters have other findings: deps.sh installs them on Debian 12 only.
has_linters() { [[ $("$root/deploy/deps.sh" list lint) == *clang-tidy* ]]; }

# Ubuntu has no package of it.
has_chromium() { [[ -x ${CHROMIUM:-/usr/bin/chromium} ]]; }

has_servers() { [[ -x $root/build/helm/servers/bin/kube-apiserver ]]; }

finish() {
  say "Sum"
  printf '%s\n' "${times[@]}" "$(printf '%5d s  in all' "$SECONDS")"
  local name
  for name in "${left_out[@]}"; do echo "not run: $name"; done
  # A build that failed has left out too many to name.
  for name in "${failures[@]:0:$named}"; do echo "failed: $name"; done
  ((${#failures[@]} <= named)) || echo "and $((${#failures[@]} - named)) more"
  echo "$passed passed, $failed failed"
  [[ $failed -eq 0 && ($mode != lane || ${#left_out[@]} -eq 0) ]]
  exit
}

stop_if_failed() { ((failed == 0)) || finish; }

configure() { # PRESET
  cmake --preset "$1" -S "$root" --log-level=WARNING -Wno-dev
}

build() { # PRESET [TARGET...]
  local preset=$1
  shift
  configure "$preset" && cmake --build "$root/build/$preset" -j "$jobs" ${1+--target "$@"}
}

# ThreadSanitizer of this age does not know the address layout of newer kernels: no randomisation for it.
plainly() {
  if setarch "$(uname -m)" -R true 2>/dev/null; then setarch "$(uname -m)" -R "$@"; else "$@"; fi
}

run_ctest() { # PRESET RESULT-FILE ARGUMENTS...
  rm -rf "${2%.xml}"
  GTEST_OUTPUT=xml:${2%.xml}/ plainly ctest --test-dir "$root/build/$1" --output-junit "$2" --output-on-failure --no-tests=error \
    -j "$((jobs + 1))" --progress "${@:3}"
}

with_programs() { # PRESET COMMAND...
  (cd "$root" && SKEINMQD=$root/build/$1/cmd/skeinmqd/skeinmqd INTEGRATION_CLIENTS=$root/build/clients plainly "${@:2}")
}

# $MARKS selects by pytest's marks.
run_pytest() { # PRESET RESULT-FILE FOLDER ARGUMENTS...
  local marks=${MARKS-not long and not nightly and not servers}
  has_servers || marks="($marks) and not servers"
  with_programs "$1" "$python" -m pytest "${pytest_options[@]}" --junitxml="$2" -m "$marks" "${@:3}"
}

test_build() { # PRESET [TARGET...]
  step "$1: build" - build "$@"
  stop_if_failed
}

# The tests that need nothing but the build.
test_units() { # PRESET CTEST-ARGUMENTS...
  step "$1: unit" "$results/$1-unit.xml" run_ctest "$1" "$results/$1-unit.xml" "${@:2}"
}

# New files only. It reads the release build's compile commands and generated headers.
run_lint() { # LINT-ARGUMENTS...
  if has_linters; then
    step "lint" - "$python" "$root/tests/lint/lint.py" --build "$root/build/release" "$@"
  else
    left_out+=("lint, which needs the linters of Debian 12")
  fi
}

# Without the history, all new files count as changed.
lint_changes() {
  local changed paths
  changed=$("$python" "$root/tests/ci/changes.py" lint) || changed=.
  [[ -n $changed ]] || return 0
  mapfile -t paths <<<"$changed"
  run_lint "${paths[@]/#/$root/}"
}

# Planted faults must fail the lint. The slow cases install ESLint.
test_lint() { # PYTEST-ARGUMENTS...
  has_linters || return 0
  step "lint: self-test" "$results/lint.xml" run_pytest release "$results/lint.xml" tests/lint "$@"
}

test_includes() {
  if ! has_linters; then
    left_out+=("tests/lint/alone.py, which needs the compiler of Debian 12's linters")
    return
  fi
  step "each file compiles by itself" - "$python" "$root/tests/lint/alone.py" --build "$root/build/release"
}

check_conformance_page() {
  step "docs/reference/conformance.md is up to date" - "$python" "$root/tests/conformance/report.py" --check \
    "$results/release-conformance.xml"
}

test_conformance() { # PRESET
  local preset=$1
  step "$preset: conformance" "$results/$preset-conformance.xml" \
    run_pytest "$preset" "$results/$preset-conformance.xml" tests/conformance -n "$((jobs + 2))"
}

# The same through a node of a cluster that owns none of the client ids.
test_conformance_at_edge() {
  CONFORMANCE_EDGE=1 step "release: conformance at an edge" "$results/edge.xml" \
    run_pytest release "$results/edge.xml" tests/conformance -n "$((jobs + 1))"
}

# The same as a tenant, beside a second one with the same client ids and topics.
test_conformance_as_tenant() {
  CONFORMANCE_TENANT=1 step "release: conformance as a tenant" "$results/tenant.xml" \
    run_pytest release "$results/tenant.xml" tests/conformance -n "$((jobs + 1))"
}

# A file after the other in each worker. There are more workers than cores, since these tests wait for clocks and for other programs
# more than they compute; tests/conftest.py bounds the clusters among them.
test_integration() { # PRESET PYTEST-ARGUMENTS...
  local preset=$1 workers=$((jobs + 4))
  shift
  [[ $preset == release ]] || workers=$((jobs + 2))
  step "clients" - "$root/tests/integration/setup_clients.sh" "$root/build"
  step "$preset: integration" "$results/$lane-integration.xml" \
    run_pytest "$preset" "$results/$lane-integration.xml" tests/integration -n "$workers" --dist loadfile "$@"
}

test_queues_at_full_size() {
  QUEUES_FULL_SIZE=1 MARKS="not long" step "queues at full size" "$results/queues.xml" run_pytest release "$results/queues.xml" \
    tests/integration/test_{queues,shared_backlog,large_payloads,retained_delivery,cluster_absence}.py \
    -k "backlog or burst or fleet or lost_with or test_retained_delivery or was_missed" -o timeout=1800 -n "$jobs" --dist loadfile
}

# Its types, its parts without a browser, and the page in Chromium, also against a real node.
test_dashboard() { # [--servers]
  if ! has_chromium; then
    left_out+=("the tests in a browser, which need /usr/bin/chromium or \$CHROMIUM")
    return
  fi
  local result=$results/$lane-dashboard.xml
  step "dashboard${1+ $1}" "$result" "$root/tests/dashboard/run.sh" "$@" "$root/build/release" "$result"
}

run_fuzzers() { # SECONDS
  local list=$root/build/fuzz/fuzzers.txt name corpora
  step "fuzz: configure" - configure fuzz
  # shellcheck disable=SC2046
  step "fuzz: build" - build fuzz $(cut -d " " -f 1 "$list")
  while read -r name corpora; do
    # shellcheck disable=SC2086
    mkdir -p "$root/build/fuzz/findings" "$root/build/fuzz/corpus/$name"
    step "fuzz: $name, $1 s" - "$root/build/fuzz/bin/$name" -max_total_time="$1" -timeout=10 \
      -rss_limit_mb=2048 -print_final_stats=1 -artifact_prefix="$root/build/fuzz/findings/$name-" \
      "$root/build/fuzz/corpus/$name" $corpora
  done <"$list"
}

# Real nodes in network namespaces; skipped where namespaces cannot be made.
test_cluster() { # PRESET PYTEST-ARGUMENTS...
  local preset=$1
  shift
  step "$preset: cluster" "$results/$lane-cluster.xml" \
    run_pytest "$preset" "$results/$lane-cluster.xml" tests/cluster "$@"
}

# Attackers of every kind at once.
test_hostile() { # PRESET MINUTES
  step "$1: hostile clients" "$results/$1-hostile.xml" \
    env SKEINMQD="$root/build/$1/cmd/skeinmqd/skeinmqd" "$root/tests/hostile.sh" --minutes "$2" --junitxml "$results/$1-hostile.xml"
}

# The chart: rendered, validated, and its pods run.
test_helm() { # PRESET
  step "helm: tools" - "$root/tests/helm/setup.sh" "$root/build"
  step "helm" "$results/$lane-helm.xml" run_pytest "$1" "$results/$lane-helm.xml" tests/helm -n "$((jobs + 1))" --dist loadfile
}

# Simulated clusters. The seed of the first is the clock's; a broken promise prints its own.
run_sim() { # SECONDS
  local seed
  seed=$(date +%s%N)
  step "release: build" - build release skein_sim
  say "first seed $seed"
  local scene sim=$root/build/release/tests/sim/skein_sim
  step "sim" - "$sim" --seconds "$((($1 * 9 + 11) / 12))" --seed "$seed"
  for scene in --outage --catalog --power-cut; do
    step "sim $scene" - "$sim" --seconds "$((($1 + 11) / 12))" --seed "$seed" "$scene"
  done
}

has_micromamba() { # WHAT-NEEDS-IT
  command -v micromamba >/dev/null && return
  left_out+=("$1, for lack of micromamba")
  return 1
}

test_upgrade_from() { # COMMIT
  step "upgrade from $1" "$results/upgrade-$1.xml" "$root/tests/helm/mixed_versions.sh" "$1" --junitxml="$results/upgrade-$1.xml"
}

test_on_kubernetes() { # PYTEST-EXPRESSION
  step "Kubernetes" "$results/$lane.xml" "$root/tests/kubernetes.sh" -n "$((jobs + 1))" -k "$1" --junitxml="$results/$lane.xml"
}

test_kubernetes() {
  test_on_kubernetes "not ($rollouts)"
  step "Kubernetes with IPv6" "$results/ipv6.xml" "$root/tests/kubernetes.sh" --ipv6 -k ipv6 --junitxml="$results/ipv6.xml"
  step "rehearsal of a release" "$results/rehearsal.xml" "$root/tests/rehearse.sh" "$root/build/release" --junitxml="$results/rehearsal.xml"
}

test_quick() {
  test_build release
  test_units release -LE integration
  test_conformance release
  check_conformance_page
}

# The gate after test_quick. Tools are downloaded while the linters compute.
test_rest() {
  local dashboard=$results/dashboard-parts.xml
  test_build release
  start_ahead clients "$root/tests/integration/setup_clients.sh" "$root/build"
  start_ahead helm "$root/tests/helm/setup.sh" "$root/build"
  step "dashboard: types and parts" "$dashboard" "$root/tests/dashboard/run.sh" --no-browser "$root/build/release" "$dashboard"
  lint_changes
  step "clients" - await clients
  step "helm: tools" - await helm
  stop_if_failed
  step "process tests" "$results/gate.xml" \
    with_programs release "$python" "$root/tests/ci/process_tests.py" "$process_test_seconds" "$results/gate.xml" "${pytest_options[@]}"
}

# The lanes are independent of each other, so .github/workflows/full.yml runs each on a machine of its own.
run_lane() {
  case $lane in
    quick) test_quick ;;
    sim) run_sim 600 ;;
    fuzz) run_fuzzers 30 ;;
    lint)
      test_build release
      step "the manual's site" - "$root/deploy/site/build.sh"
      test_lint -k "not slow"
      run_lint
      ;;
    integration)
      test_build release
      test_integration release
      test_dashboard
      ;;
    cluster)
      test_build release
      MARKS=release test_cluster release -n "$jobs" --dist loadfile
      test_helm release
      ;;
    tsan)
      test_build tsan "${programs[@]}"
      MARKS="tsan and not (slow or long or nightly or servers)" test_integration tsan --sample 10
      ;;
    asan)
      test_build asan-ubsan
      test_units asan-ubsan -LE tidy
      test_conformance asan-ubsan
      MARKS="asan and not (slow or long or nightly or servers)" test_integration asan-ubsan --sample 25
      ;;
    *) run_long_lane ;;
  esac
}

# For long-3 of four such lanes: 3/4.
part_of_lane() { echo "${lane##*-}/$(printf '%s\n' "${lanes[@]}" | grep -c "^${lane%-*}-[0-9]")"; }

run_long_lane() {
  local preset=release
  [[ $lane != asan-* ]] || preset=asan-ubsan
  [[ $lane != tsan-* ]] || preset=tsan
  [[ $lane != links ]] || preset=links
  test_build "$preset"
  case $lane in
    nightly)
      ! has_micromamba "the tests with a real kube-apiserver and S3 server" ||
        step "servers" - "$root/tests/helm/setup.sh" --servers "$root/build"
      MARKS="(nightly or servers) and not long" test_integration release
      test_dashboard --servers
      MARKS="nightly or servers" test_helm release
      ! has_micromamba tests/sqlite_versions.sh || step "versions of SQLite" - "$root/tests/sqlite_versions.sh"
      test_conformance_at_edge
      test_conformance_as_tenant
      step "load generator" "$results/bench.xml" run_ctest release "$results/bench.xml" -L integration
      ;;
    queues) test_queues_at_full_size ;;
    long-*) MARKS=long test_integration release --part "$(part_of_lane)" --split-files -n "$((jobs + 1))" --dist load -o timeout=1800 ;;
    faults-*) MARKS="not release" test_cluster release --part "$(part_of_lane)" --split-files -n "$jobs" -k "not saturation" ;;
    overload)
      test_cluster release -k saturation
      test_hostile release 1
      ;;
    upgrades)
      test_upgrade_from 5ea6ad70
      test_upgrade_from 1790aa85
      ;;
    kubernetes) ! has_micromamba tests/kubernetes.sh || test_kubernetes ;;
    rollouts) ! has_micromamba tests/kubernetes.sh || test_on_kubernetes "$rollouts" ;;
    asan-marked) MARKS="asan and not long" test_integration asan-ubsan ;;
    tsan-marked)
      test_units tsan -LE tidy
      test_conformance tsan
      MARKS="tsan and not long" test_integration tsan
      ;;
    [at]san-rest-*) MARKS="not ${lane%%-*} and not long" test_integration "$preset" --part "$(part_of_lane)" ;;
    analysis)
      run_lint --all
      test_lint -k slow
      step "sample module" - "$root/tests/sample/run.sh"
      ;;
    includes) test_includes ;;
    links) ;; # the build is the test: each library links no more than it names
  esac
}

mode=gate
case ${1-} in
  "") ;;
  --all) exec "$root/tests/ci/full_run.sh" "${lanes[@]}" ;;
  --lane)
    mode=lane lane=${2-}
    [[ $lane =~ ^[a-z0-9-]+$ && " ${lanes[*]} " == *" $lane "* ]] || {
      echo "run.sh: --lane: got '$lane'; allowed: ${lanes[*]}" >&2
      exit 2
    }
    ;;
  --quick | --rest | --bench) mode=${1#--} ;;
  --fuzz | --sim | --cluster)
    mode=${1#--}
    [[ ${2-} =~ ^[0-9]+$ ]] || {
      echo "run.sh: $1 needs a number of seconds" >&2
      exit 2
    }
    ;;
  *)
    sed -n '2,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
    [[ $1 == --help ]] && exit 0 || exit 2
    ;;
esac

groups=(build test)
[[ $mode != quick ]] || groups=(build quick)
[[ $mode == bench ]] && groups+=(bench)
if command -v apt-get >/dev/null; then
  "$root/deploy/deps.sh" install "${groups[@]}" || use_a_container "the packages could not be installed"
  times+=("$(printf '%5d s  packages' "$SECONDS")")
else
  echo "There is no apt-get here: testing with what is installed."
  { configure release && "$python" -c 'import pytest, pytest_timeout, xdist'; } ||
    use_a_container "something is missing; \`deploy/deps.sh list ${groups[*]}\` names all that the tests need"
fi
mkdir -p "$results"
has_chromium || pytest_options+=(--deselect tests/integration/test_listeners.py::test_mqttjs_in_a_browsers_page
  --deselect tests/integration/test_client_programs.py::test_the_page_in_a_browser)
unset PYTHONDONTWRITEBYTECODE # or each of pytest's workers would compile all tests anew
export ASAN_OPTIONS=${ASAN_OPTIONS-detect_stack_use_after_return=1:strict_string_checks=1}
# Newer Abseil poisons free slots in its headers, and fills them in its library, which has no sanitizer.
! grep -qs NDEBUG_SANITIZER /usr/include/absl/container/internal/raw_hash_set.h || ASAN_OPTIONS+=:allow_user_poisoning=0
export UBSAN_OPTIONS=${UBSAN_OPTIONS-print_stacktrace=1}
export TSAN_OPTIONS=${TSAN_OPTIONS-halt_on_error=1:second_deadlock_stack=1:suppressions=$root/tests/support/tsan.supp}

case $mode in
  gate)
    test_quick
    test_rest
    ;;
  quick) test_quick ;;
  rest) test_rest ;;
  lane) run_lane ;;
  fuzz) run_fuzzers "$2" ;;
  sim) run_sim "$2" ;;
  cluster)
    step "release: build" - build release skeinmqd skeinmqd_power_cut power_cut_apply skein_hang skeinmq-bench
    lane=faults test_cluster release
    for nodes in 3 5; do
      step "cluster: $nodes nodes" - "$root/tests/cluster.sh" --seconds "$(($2 / 2))" --nodes "$nodes"
    done
    ;;
  bench)
    step "bench: build" - build release
    step "bench: compare" - "$python" "$root/tests/bench/compare.py" \
      --bench "$root/build/release/cmd/skeinmq-bench/skeinmq-bench" --skeinmqd "$root/build/release/cmd/skeinmqd/skeinmqd"
    step "bench: fleet" - "$python" "$root/tests/bench/fleet.py" --json "$results/fleet.json" \
      --bench "$root/build/release/cmd/skeinmq-bench/skeinmq-bench" --skeinmqd "$root/build/release/cmd/skeinmqd/skeinmqd"
    step "bench: cluster" - "$python" "$root/tests/bench/cluster.py" --json "$results/cluster.json" \
      --bench "$root/build/release/cmd/skeinmq-bench/skeinmq-bench" --skeinmqd "$root/build/release/cmd/skeinmqd/skeinmqd"
    step "Kafka" - "$root/tests/integration/kafka/setup.sh"
    SKEINMQD=$root/build/release/cmd/skeinmqd/skeinmqd step "bench: connectors" - "$python" "$root/tests/bench/connector_rates.py"
    SKEINMQD=$root/build/release/cmd/skeinmqd/skeinmqd step "bench: database" - "$python" "$root/tests/bench/database.py"
    step "bench: TLS" - "$python" "$root/tests/bench/tls.py" --skeinmqd "$root/build/release/cmd/skeinmqd/skeinmqd"
    ;;
esac
finish
