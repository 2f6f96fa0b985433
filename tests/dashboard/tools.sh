# Sourced by run.sh, screenshots.sh and api_types.sh: what npm brings for tests of the page is kept beside the build folder.
#
# Before: here (this folder), build. After: modules, tools, and the variables that browser.mjs and others read.
page=$build/broker/admin/dashboard
modules=$page/modules/node_modules
tools=$(dirname "$build")/dashboard-tests

if ! cmp -s "$here/package-lock.json" "$tools/package-lock.json" || [[ ! -e $tools/.complete ]]; then
  mkdir -p "$tools"
  rm -f "$tools/.complete"
  cp "$here/package.json" "$here/package-lock.json" "$tools/"
  (cd "$tools" && npm ci --silent --prefer-offline --no-audit --no-fund --ignore-scripts)
  touch "$tools/.complete"
fi

export DASHBOARD_PAGE=$page/page DASHBOARD_MODULES=$modules DASHBOARD_TEST_MODULES=$tools
export SKEINMQD=${SKEINMQD-$build/cmd/skeinmqd/skeinmqd}
