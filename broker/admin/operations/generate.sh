#!/usr/bin/env bash
# Writes docs/openapi.json and the dashboard's types from the declarations that a skeinmqd was built with.
#
#   broker/admin/operations/generate.sh SKEINMQD
#
# It needs npm, and keeps its packages in build/dashboard-tests.
set -euo pipefail

if [[ $# -ne 1 ]]; then
  echo "usage: $0 SKEINMQD" >&2
  exit 2
fi
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
document=$("$1" --print-openapi)

printf '%s\n' "$document" >"$root/docs/openapi.json"
"$root/tests/dashboard/api_types.sh"
