#!/usr/bin/env bash
# Runs the unit tests of SQL with the system's SQLite, and with the versions of Ubuntu 24.04 and Debian 13. Needs micromamba.
# Usage: tests/sqlite_versions.sh [BUILD_FOLDER]
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
units=${1:-$root/build/release}/tests/unit

run_tests() {
  "$units/rules/rules_test" --gtest_brief=1 && "$units/connectors/connectors_test" --gtest_brief=1 '--gtest_filter=RuleSql.*'
}

run_tests
for version in 3.45.1 3.46.1; do
  prefix=$root/build/sqlite-$version
  [[ -e $prefix/lib/libsqlite3.so.0 ]] || micromamba create -q -y -p "$prefix" -c conda-forge --no-deps "libsqlite=$version"
  LD_LIBRARY_PATH=$prefix/lib run_tests | tee "$prefix/output"
  grep -qF "with SQLite $version" "$prefix/output"
done
