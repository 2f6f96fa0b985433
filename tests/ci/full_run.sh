#!/usr/bin/env bash
# The full run: each of these lanes of tests/run.sh, on the last commit. tests/run.sh --all calls it.
#
# Usage: tests/ci/full_run.sh LANE...
#
# The lanes run in a clone, build/full, so work in this tree can go on. Each lane that passes adds a line "LANE COMMIT" to
# .ci/last-full-run. The next call leaves those lanes out, also after later commits or on another machine, so an interruption or a fix
# costs only the lanes that have not passed. When all have, the file keeps only the oldest of their commits: every lane has passed on it
# or on a later one.
set -uo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
tree=$root/build/full
logs=$root/build/results
record=$root/.ci/last-full-run

fail() {
  echo "full_run.sh: $*" >&2
  exit 2
}

is_ancestor() { git -C "$root" merge-base --is-ancestor "$1" "$2" 2>/dev/null; }

commit_of() { awk -v lane="$1" '$1 == lane { print $2 }' "$record"; } # LANE

# What passed on another branch does not count.
has_passed() { is_ancestor "$(commit_of "$1")" "$head"; } # LANE

main() {
  local lane oldest failures=()
  [[ $(git -C "$root" rev-parse --is-shallow-repository) == false ]] || fail "the full run needs a clone with its whole history"
  head=$(git -C "$root" rev-parse HEAD)
  mkdir -p "$tree" "$logs"
  exec 9>"$tree.lock"
  flock -n 9 || fail "another full run is under way"
  [[ -z $(git -C "$root" status --porcelain) ]] || echo "Changes that are not committed are not tested."
  { git init -q "$tree" && git -C "$tree" fetch -q "$root" HEAD && git -C "$tree" checkout -q --force --detach "$head"; } ||
    fail "cannot check $head out in $tree"
  trap 'exit 130' INT TERM
  for lane in "$@"; do
    if has_passed "$lane"; then
      echo "lane $lane has passed on $(commit_of "$lane")"
    elif "$tree/tests/run.sh" --lane "$lane" 9>&- 2>&1 | tee "$logs/full-$lane.log"; then
      sed -i -e "\$a $lane $head" -e "/^$lane /d" "$record"
    else
      failures+=("$lane")
    fi
  done
  for lane in "${failures[@]}"; do echo "failed: lane $lane, see $logs/full-$lane.log"; done
  if ((${#failures[@]} == 0)); then
    oldest=$(for lane in "$@"; do commit_of "$lane"; done | xargs git -C "$root" merge-base --octopus)
    echo "$oldest" >"$record"
    echo "Every lane has passed on $oldest or on a later commit."
  fi
  echo "Commit .ci/last-full-run."
  echo "lanes: $(($# - ${#failures[@]})) passed, ${#failures[@]} failed"
  ((${#failures[@]} == 0))
}

main "$@"; exit # on one line: bash reads no more of this file, which may be edited meanwhile
