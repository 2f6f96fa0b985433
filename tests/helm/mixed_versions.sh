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
export SKEINMQD=${SKEINMQD-$root/build/release/cmd/skeinmqd/skeinmqd}
export CONFORMANCE_DEADLINE=${CONFORMANCE_DEADLINE-150} # pods of 43dda70 take 90 s to stop together
python=/usr/bin/python3
[[ -x $python ]] || python=python3

if ((EUID != 0)); then
  echo "mixed_versions.sh: needs root, for network namespaces" >&2
  exit 2
fi
# shellcheck source=tests/helm/older.sh
source "$root/tests/helm/older.sh"
build_older "$root" "${1:-HEAD~1}"
"$root/tests/helm/setup.sh"
cd "$root"
exec "$python" -m pytest -q -s -rfE -p no:cacheprovider tests/helm/mixed_{versions,queues}.py tests/helm/test_package_upgrade.py "${@:2}"
