#!/usr/bin/env bash
# Takes the pictures of the dashboard in docs/images, from the tutorial, the demo and a healthy fleet on three nodes.
#
#   tests/dashboard/screenshots.sh BUILD-FOLDER
#
# BUILD-FOLDER: a CMake build folder with all three programs, such as build/release. It needs root (for a network namespace),
# the packages of the tests, fonts-inter and pngquant, and five minutes.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(cd "$here/../.." && pwd)
build=$(cd "$1" && pwd)
# shellcheck source=tests/dashboard/tools.sh
source "$here/tools.sh"

taken=$(mktemp -d)
trap 'rm -r "$taken"' EXIT
PYTHONPATH=$root/tests:$root/tests/integration:$root/tests/cluster python3 "$here/screenshots.py" "$taken"
for picture in "$taken"/*.png; do
  pngquant --force --strip --nofs --speed 1 --output "$root/docs/images/${picture##*/}" 128 "$picture"
done
ls -l "$root"/docs/images/*.png
