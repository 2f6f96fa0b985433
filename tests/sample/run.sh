#!/usr/bin/env bash
# Adds the sample module (uptime.patch) to a copy of the tree, builds it and runs its test.
#
# Usage: tests/sample/run.sh [--check]
#
#   --check   only check that the patch applies, and that it changes at most three existing files
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
sample=$root/tests/sample/uptime.patch

changed=$(grep -c '^--- a/' "$sample")
if ((changed > 3)); then
  echo "run.sh: the sample module changes $changed files outside its folder; allowed: 3" >&2
  exit 1
fi
patch --dry-run --batch --forward -p1 -d "$root" <"$sample"
[[ ${1-} != --check ]] || exit 0

tree=$root/build/sample
rm -rf "$tree"
mkdir -p "$tree"
tar -C "$root" --exclude=./build --exclude=./.git -c . | tar -C "$tree" -x
patch -p1 -d "$tree" <"$sample"
echo 'add_subdirectory(uptime)' >>"$tree/tests/unit/CMakeLists.txt"
cmake --preset release -S "$tree" --log-level=WARNING -Wno-dev -DCMAKE_BUILD_TYPE=None -DSKEINMQ_DASHBOARD=OFF
cmake --build "$tree/build/release" --target uptime_test
"$tree/build/release/tests/unit/uptime/uptime_test"
