#!/usr/bin/env bash
# The documented upgrade from an older commit to this tree, with the chart under load and with the Debian package. Nothing that was
# acknowledged may be lost. From the last release: node by node, back, forth again, and finalized. Else with all nodes stopped.
#
# Usage: tests/helm/mixed_versions.sh [COMMIT [PYTEST-ARGUMENTS...]]      (the default is the commit before this one)
#
#   SKEINMQD         this tree's program; default: the release build
#   OLDER_SKEINMQD   a ready program of COMMIT, with its skeinmqctl beside it; default: built in build/older/
#
# Needs root, and COMMIT in the repository's history.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
commit=$(git -C "$root" rev-parse --verify --quiet "${1:-HEAD~1}^{commit}") || {
  echo "mixed_versions.sh: the repository has no commit ${1:-HEAD~1}; a shallow clone needs git fetch --unshallow" >&2
  exit 2
}
export SKEINMQD=${SKEINMQD-$root/build/release/cmd/skeinmqd/skeinmqd}
export OLDER_SOURCE=$root/build/older/$commit
export CONFORMANCE_DEADLINE=${CONFORMANCE_DEADLINE-150} # pods of 43dda70 take 90 s to stop together
python=/usr/bin/python3
[[ -x $python ]] || python=python3

if ((EUID != 0)); then
  echo "mixed_versions.sh: needs root, for network namespaces" >&2
  exit 2
fi
if [[ ! -d $OLDER_SOURCE ]]; then
  mkdir -p "$OLDER_SOURCE.new"
  git -C "$root" archive "$commit" | tar -x -C "$OLDER_SOURCE.new"
  mv "$OLDER_SOURCE.new" "$OLDER_SOURCE"
fi
if [[ -z ${OLDER_SKEINMQD-} ]]; then
  # Without optimisation and with joined sources, which 43dda70 does not allow. The commit's own CMake files add ccache.
  build=$OLDER_SOURCE/build
  joined=OFF
  ! grep -q CMAKE_UNITY_BUILD "$OLDER_SOURCE/CMakePresets.json" || joined=ON
  cmake -G Ninja -S "$OLDER_SOURCE" -B "$build" -DCMAKE_BUILD_TYPE=None -DCMAKE_CXX_FLAGS="-O0 -DNDEBUG -w" -DCMAKE_UNITY_BUILD="$joined" \
    -DSKEIN_WERROR=OFF -DSKEIN_TESTS=OFF -DSKEIN_BENCH=OFF -DSKEINMQ_DASHBOARD=OFF -Wno-dev --log-level=WARNING
  cmake --build "$build" -j "$(nproc)" --target skeinmqd skeinmqctl
  OLDER_SKEINMQD=$build/cmd/skeinmqd/skeinmqd
fi
OLDER_SKEINMQD=$(realpath "$OLDER_SKEINMQD")
export OLDER_SKEINMQD
"$root/tests/helm/setup.sh"
cd "$root"
exec "$python" -m pytest -q -s -rfE -p no:cacheprovider tests/helm/mixed_{versions,queues}.py tests/helm/test_package_upgrade.py "${@:2}"
