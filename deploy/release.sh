#!/usr/bin/env bash
# Builds what a release of the current commit has, into build/dist, which is emptied first.
#
# Usage: deploy/release.sh VERSION [--only PART,...] [--built FOLDER] [--push REGISTRY [--sign KEY|keyless]]
#
#   notes     release-notes.md: what CHANGELOG.md says of the version
#   source    skeinmq-VERSION-source.tar.gz
#   chart     skeinmq-chart-VERSION.tgz, for Helm
#   packages  for amd64 and arm64: the archive for any Linux, the Debian package of the same files, and what is in them (SPDX)
#   images    for amd64 and arm64: the container image, for `docker load`
#
# SHA256SUMS has the checksum of each file. The same commit gives the same files while Debian's packages are the same; images have the same
# layers then, but buildah names its container in them.
#
# --push sends the image for both architectures to REGISTRY/skeinmq:VERSION and the chart to oci://REGISTRY/charts/skeinmq; log in first
# (`docker login`). That chart takes its image from REGISTRY by default. Without --push the script says what it would push.
#
# --sign also sends all files but the images to REGISTRY/skeinmq-files:VERSION. It signs these, the image, the chart and SHA256SUMS with
# cosign: by a key, which no transparency log sees, or `keyless`, by the identity of a workflow.
#
# A registry on loopback is a rehearsal (tests/rehearse.sh): it needs no TLS, and the version may be unreleased. --built packs the programs
# of a build folder, for this machine's architecture and with its libraries, instead of compiling them.
#
# CMakeLists.txt, the chart and CHANGELOG.md must name the version, and everything must be committed. Compiling happens in containers
# (deploy/Dockerfile). $BASE_IMAGE is the Debian 13 to build with, unless Docker Hub's. Packages and images need buildah, --push needs helm,
# and --sign needs oras and cosign 3.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
dist=$root/build/dist
parts=(notes source chart packages images)
architectures=(amd64 arm64)
registry='' built='' key=''

fail() {
  echo "release.sh: $*" >&2
  exit 1
}

usage() {
  sed -n '2,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
  exit "$1"
}

# What each file names as the version.
named() {
  sed -nE 's/^project\(.* VERSION ([^ ]+).*/CMakeLists.txt \1/p' "$root/CMakeLists.txt"
  sed -nE 's/^(version|appVersion): "?([^"]+)"?$/helm\/skeinmq\/Chart.yaml \2/p' "$root/helm/skeinmq/Chart.yaml"
  sed -nE 's/^## ([0-9][^ ]*).*/CHANGELOG.md \1/p' "$root/CHANGELOG.md" | head -n 1
}

check() {
  local file other changed
  while read -r file other; do
    [[ $other == "$version" ]] || fail "$file names version $other, not $version"
  done < <(named)
  changed=$(git -C "$root" status --porcelain)
  [[ -z $changed ]] || fail "not committed:"$'\n'"$changed"
  [[ -z $key || -n $registry ]] || fail "--sign needs --push"
  if [[ -n $registry ]] && ! rehearses; then
    [[ -z $built ]] || fail "--built pushes only to a registry on loopback: nothing says that its programs are those of the commit"
    ! grep -qF "## $version (unreleased)" "$root/CHANGELOG.md" ||
      fail "CHANGELOG.md calls $version unreleased: give it a date before it is pushed"
  fi
  [[ -z $built || $("$built/cmd/skeinmqd/skeinmqd" --version 2>/dev/null) == "skeinmqd $version "* ]] ||
    fail "$built has no skeinmqd $version; run: cmake --build $built --target skeinmqd skeinmqctl skeinmq-bench"
}

rehearses() { [[ $registry =~ ^(localhost|127\.0\.0\.1)(:[0-9]+)?(/|$) ]]; }

make_notes() {
  awk -v heading="## $version" '/^## / { mine = $1 " " $2 == heading; next } mine' "$root/CHANGELOG.md" | sed '1{/^$/d}' \
    >"$dist/release-notes.md"
}

# What is committed, and nothing else; the files' time is the commit's.
archive() { git -C "$root" -c tar.umask=0022 archive "$@" HEAD; }

make_source() {
  archive --prefix="skeinmq-$version/" | gzip -9n >"$dist/skeinmq-$version-source.tar.gz"
}

# `helm package` would write the time of day into it.
make_chart() {
  local chart=$work/chart/skeinmq
  mkdir -p "$work/chart" && cp -a "$tree/helm/skeinmq" "$work/chart"
  [[ -z $registry ]] || sed -i "/^annotations:/a\\  skeinmq/registry: \"$registry\"" "$chart/Chart.yaml"
  tar -C "$work/chart" --exclude-from=<(sed 's|/$||' "$chart/.helmignore") --sort=name --owner=0 --group=0 --numeric-owner \
    --mtime="@$SOURCE_DATE_EPOCH" -c skeinmq | gzip -9n >"$dist/skeinmq-chart-$version.tgz"
}

# For --built: what the Dockerfile's first stage would leave, and a Dockerfile of the last stage alone.
gather_programs() {
  local lock=$built/broker/admin/dashboard/modules/package-lock.json npm=()
  [[ ! -e $lock ]] || npm=(--npm "$lock")
  context=$work/built
  "$tree/deploy/image_root.sh" "$context/out" "$version" "${npm[@]}" \
    "$built"/cmd/{skeinmqd/skeinmqd,skeinmqctl/skeinmqctl,skeinmq-bench/skeinmq-bench}
  install -m 644 -t "$context/out/usr/share/doc/skeinmq" "$tree/LICENSE"
  mkdir "$context/data" "$context/deploy"
  cp -a "$context/out/var/lib/skeinmq" "$context/data/"
  sed '/^FROM scratch/,$!d; s/ --from=build//' "$tree/deploy/Dockerfile" >"$context/deploy/Dockerfile"
}

# ARCHITECTURE ARGUMENTS...: what was compiled before is used again.
build() {
  local log=$root/build/release-$1.log given argument=(--timestamp "$SOURCE_DATE_EPOCH")
  # From 1.41 on, buildah takes SOURCE_DATE_EPOCH from the environment or the arguments, and refuses --timestamp beside it.
  [[ $(buildah build --help) != *--rewrite-timestamp* ]] || argument=(--source-date-epoch "$SOURCE_DATE_EPOCH" --rewrite-timestamp)
  for given in "VERSION=$version" "REVISION=$(git -C "$root" rev-parse HEAD)" "SOURCE_DATE_EPOCH=$SOURCE_DATE_EPOCH" \
    "COMPILE_ON=$(buildah info --format '{{.host.os}}/{{.host.arch}}')" ${BASE_IMAGE:+"BASE_IMAGE=$BASE_IMAGE"}; do
    argument+=(--build-arg "$given")
  done
  echo "Building for $1; the log is $log"
  if ! env -u SOURCE_DATE_EPOCH buildah build --format docker --layers --platform "linux/$1" "${argument[@]}" \
    -f "$context/deploy/Dockerfile" "${@:2}" "$context" >"$log" 2>&1; then
    tail -n 40 "$log" >&2
    fail "the build for $1 failed"
  fi
}

make_packages() {
  local architecture
  for architecture in "${architectures[@]}"; do
    if [[ -n $built ]]; then
      cmake -S "$tree" -B "$work/cmake" -DSKEIN_TESTS=OFF -DSKEINMQ_DASHBOARD=OFF --log-level=WARNING -Wno-dev >/dev/null
      "$tree/deploy/packages.sh" "$context/out" "$architecture" "$work/cmake" "$tree.files" >/dev/null
    else
      build "$architecture" -f "$tree/deploy/package.Dockerfile" --target files --output "type=local,dest=$tree.files"
    fi
    mv "$tree.files"/*.deb "$tree.files"/*.tar.gz "$dist/"
    mv "$tree.files/sbom.spdx.json" "$dist/skeinmq-$version-$architecture.spdx.json"
  done
}

make_images() {
  local architecture name
  for architecture in "${architectures[@]}"; do
    build "$architecture" -t "localhost/skeinmq:$version-$architecture"
    name=skeinmq-image-$version-$architecture.tar
    buildah push -q "localhost/skeinmq:$version-$architecture" "docker-archive:$dist/$name:skeinmq:$version"
    gzip -9n "$dist/$name"
  done
}

push() {
  local list=localhost/skeinmq:$version architecture verify=true
  ! rehearses || verify=false
  if has images; then
    buildah manifest rm "$list" >/dev/null 2>&1 || true
    buildah manifest create "$list" >/dev/null
    for architecture in "${architectures[@]}"; do buildah manifest add "$list" "$list-$architecture" >/dev/null; done
    buildah manifest push --all --tls-verify="$verify" "$list" "docker://$registry/skeinmq:$version"
  fi
  ! has chart || helm push "${plain[@]}" "$dist/skeinmq-chart-$version.tgz" "oci://$registry/charts"
}

# A signature names a digest, because a tag can move.
sign() {
  local by=(--yes) repositories=(skeinmq-files) files=() each digest
  [[ $key == keyless ]] || by+=(--key "$key" --use-signing-config=false --tlog-upload=false)
  ! has images || repositories+=(skeinmq)
  ! has chart || repositories+=(charts/skeinmq)
  cosign sign-blob "${by[@]}" --bundle "$dist/SHA256SUMS.sigstore.json" "$dist/SHA256SUMS" >/dev/null
  for each in "$dist"/*; do [[ $each == */skeinmq-image-* ]] || files+=("${each##*/}"); done
  (cd "$dist" && oras push "${plain[@]}" "$registry/skeinmq-files:$version" "${files[@]}" >/dev/null)
  for each in "${repositories[@]}"; do
    digest=$(oras resolve "${plain[@]}" "$registry/$each:$version")
    cosign sign "${by[@]}" "$registry/$each@$digest"
  done
}

say_what_is_pushed() {
  echo "Not pushed, for there is no --push REGISTRY:"
  ! has images || echo "  REGISTRY/skeinmq:$version for ${architectures[*]}"
  ! has chart || echo "  oci://REGISTRY/charts/skeinmq:$version"
}

has() { [[ " ${parts[*]} " == *" $1 "* ]]; }

[[ ${1-} != --help ]] || usage 0
[[ ${1-} =~ ^[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.]+)?$ ]] || usage 2 >&2
version=$1
shift
while (($#)); do
  case $1 in
    --only)
      IFS=, read -ra wanted <<<"${2-}"
      ((${#wanted[@]})) || usage 2 >&2
      for part in "${wanted[@]}"; do has "$part" || fail "no part '$part': ${parts[*]}"; done
      parts=("${wanted[@]}")
      ;;
    --push) registry=${2:?} && registry=${registry%/} ;;
    --built) built=$(realpath -m "${2:?}") && architectures=("$(dpkg --print-architecture)") ;;
    --sign) key=${2:?} ;;
    *) usage 2 >&2 ;;
  esac
  shift 2
done

check
SOURCE_DATE_EPOCH=$(git -C "$root" log -1 --format=%ct)
export SOURCE_DATE_EPOCH
rm -rf "$dist"
mkdir -p "$dist"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
tree=$work/skeinmq
mkdir "$tree"
archive | tar -xp -C "$tree"
context=$tree
[[ -z $built ]] || gather_programs
for part in "${parts[@]}"; do "make_$part"; done
(cd "$dist" && sha256sum -- * >"$work/sums" && mv "$work/sums" SHA256SUMS && cat SHA256SUMS)
plain=()
! rehearses || plain=(--plain-http)
if [[ -n $registry ]]; then push; else say_what_is_pushed; fi
[[ -z $key ]] || sign
# Another user publishes the files, and some tools write theirs for the owner alone, as cosign does.
chmod -R a+rX "$dist"
