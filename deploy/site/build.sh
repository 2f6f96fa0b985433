#!/usr/bin/env bash
# Builds the manual as a site with a sidebar and a search, into build/site. A link that leads nowhere fails the build.
#
# Usage: deploy/site/build.sh [SOURCE-URL]
#
# SOURCE-URL is where the repository's files are read, as https://github.com/OWNER/NAME/blob/TAG/. Without it, a link to a file outside
# docs/ becomes plain text. The script needs `deploy/deps.sh install site`. To look at the site: python3 -m http.server -d build/site
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
tools=$here/../../build/site-tools

if [[ $# -gt 1 || ${1-} == -* ]]; then
  sed -n '2,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
  [[ $1 == --help ]] && exit 0 || exit 2
fi

if ! cmp -s "$here/requirements.txt" "$tools/requirements.txt"; then
  /usr/bin/python3 -m venv --clear "$tools"
  "$tools/bin/python" -m pip install --quiet --only-binary=:all: --requirement "$here/requirements.txt"
  cp "$here/requirements.txt" "$tools"
fi
SOURCE_URL=${1-} exec "$tools/bin/python" -B -m mkdocs build --strict --config-file "$here/mkdocs.yml"
