#!/usr/bin/env bash
# Writes the dashboard's src/lib/api_types.ts from docs/openapi.json. Only the type check, ESLint and editors read it; the build does not.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(cd "$here/../.." && pwd)
build=$root/build/release
# shellcheck source=tests/dashboard/tools.sh
source "$here/tools.sh"

# A field with a default stays optional in a request.
"$tools/node_modules/.bin/openapi-typescript" "$root/docs/openapi.json" --output "$root/broker/admin/dashboard/src/lib/api_types.ts" \
  --default-non-nullable=false --root-types --root-types-no-schema-prefix >/dev/null
