#!/usr/bin/env bash
# The full run: each of these lanes of tests/run.sh, on the last commit. tests/run.sh --all calls it.
#
# Usage: tests/ci/full_run.sh LANE...
#
# The lanes run in a clone, build/full, so work in this tree can go on. Each lane that passes is noted with its commit in the user's
# cache. The next call leaves those lanes out, also after later commits, so an interruption or a fix costs only the lanes that have not
# passed. When all have, .ci/last-full-run gets the oldest of their commits: every lane has passed on it or on a later one.
set -uo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
tree=$root/build/full
logs=$root/build/results
record=$root/.ci/last-full-run
progress=${XDG_CACHE_HOME:-$HOME/.cache}/skeinmq/full-run

fail() {
  echo "full_run.sh: $*" >&2
  exit 2
}

is_ancestor() { git -C "$root" merge-base --is-ancestor "$1" "$2" 2>/dev/null; }

# What passed on another branch, or before the last full run, does not count.
has_passed() { # LANE
  local commit
  [[ -s $progress/$1 ]] && commit=$(<"$progress/$1") && is_ancestor "$commit" "$head" && ! is_ancestor "$commit" "$recorded~"
}

main() {
  local lane failures=()
  [[ $(git -C "$root" rev-parse --is-shallow-repository) == false ]] || fail "the full run needs a clone with its whole history"
  head=$(git -C "$root" rev-parse HEAD)
  read -r recorded _ <"$record"
  mkdir -p "$tree" "$logs" "$progress"
  exec 9>"$progress.lock"
  flock -n 9 || fail "another full run is under way"
  [[ -z $(git -C "$root" status --porcelain) ]] || echo "Changes that are not committed are not tested."
  { git init -q "$tree" && git -C "$tree" fetch -q "$root" HEAD && git -C "$tree" checkout -q --force --detach "$head"; } ||
    fail "cannot check $head out in $tree"
  trap 'exit 130' INT TERM
  for lane in "$@"; do
    if has_passed "$lane"; then
      echo "lane $lane has passed on $(<"$progress/$lane")"
    elif "$tree/tests/run.sh" --lane "$lane" 9>&- 2>&1 | tee "$logs/full-$lane.log"; then
      echo "$head" >"$progress/$lane"
    else
      failures+=("$lane")
    fi
  done
  for lane in "${failures[@]}"; do echo "failed: lane $lane, see $logs/full-$lane.log"; done
  if ((${#failures[@]} == 0)); then
    (cd "$progress" && cat "$@") | xargs git -C "$root" merge-base --octopus >"$record"
    rm -r "$progress"
    echo "Every lane has passed on $(<"$record") or on a later commit. Commit .ci/last-full-run."
  fi
  echo "lanes: $(($# - ${#failures[@]})) passed, ${#failures[@]} failed"
  ((${#failures[@]} == 0))
}

main "$@"; exit # on one line: bash reads no more of this file, which may be edited meanwhile
