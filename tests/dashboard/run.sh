#!/usr/bin/env bash
# Tests of the dashboard: types, the parts without a browser, and the page in Chromium.
#
#   tests/dashboard/run.sh [--no-browser | --servers] BUILD-FOLDER RESULT-FILE [node --test arguments...]
#
# --servers: the browser tests only the connectors' screens, against a real PostgreSQL, Kafka, InfluxDB and mosquitto.
# BUILD-FOLDER: a CMake build folder with skeinmqd in it, such as build/release. What npm brings for the tests is kept beside it.
# DASHBOARD_DEVICES sets the size of the fleet in fleet.test.mjs. DASHBOARD_PICTURES names a folder for screenshots.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(cd "$here/../.." && pwd)
in_browser=(page broker fleet sign_on queues definitions tenants device_page stored_messages commands online_page formats history
  editing outcomes live_lists streams following full_queues customer)
case $1 in
  --no-browser) in_browser=() && shift ;;
  --servers)
    "$root/tests/integration/kafka/setup.sh"
    in_browser=(connectors) && shift
    ;;
esac
build=$(cd "$1" && pwd)
result=$2
shift 2
# shellcheck source=tests/dashboard/tools.sh
source "$here/tools.sh"

"$here/api_types.sh"

# The packages lie in the build folder, so the compiler is told where.
cat >"$tools/tsconfig.json" <<JSON
{
  "extends": "$root/broker/admin/dashboard/tsconfig.json",
  "compilerOptions": {
    "paths": {
      "preact/jsx-runtime": ["$modules/preact/jsx-runtime/src/index.d.ts"],
      "*": ["$modules/*"]
    }
  },
  "include": ["$root/broker/admin/dashboard/src", "$here/unit/wrong_requests.ts"]
}
JSON
"$tools/node_modules/.bin/tsc" -p "$tools/tsconfig.json"

# Node 18 does not read TypeScript.
NODE_PATH=$modules "$modules/.bin/esbuild" "$here/unit/lib.test.ts" --bundle --platform=node --format=esm --target=node18 \
  --jsx=automatic --jsx-import-source=preact --external:mqtt --log-level=warning --outfile="$tools/lib.test.mjs"

files=("$tools/lib.test.mjs")
for name in "${in_browser[@]}"; do files+=("$here/$name.test.mjs"); done

export SKEINMQ_LIMITS_MAX_LOOP_LAG_MS=60s # or a node that the browser starves sheds clients
node --test --test-concurrency="$(nproc)" --test-reporter=spec --test-reporter-destination=stdout \
  --test-reporter="$here/junit.mjs" --test-reporter-destination="$result" "$@" \
  "${files[@]}"
