#!/usr/bin/env bash
# Rehearses a release of the current commit, and publishes nothing.
#
# Usage: tests/rehearse.sh [BUILD-FOLDER [PYTEST-ARGUMENTS...]]
#
# In a shallow clone, deploy/release.sh packs the programs of BUILD-FOLDER (default: build/release), and sends package, archive, image,
# chart, their list of contents and their signatures to a registry on loopback. tests/kubernetes/test_rehearsal.py then verifies and
# installs them. It needs root and micromamba. The registry has a network namespace of its own.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
tools=$root/build/rehearsal/tools
export PATH=$PATH:$tools/bin

publish() { # BUILD-FOLDER
  local registry=127.0.0.1:5000
  cd "$REHEARSAL"
  ip link set lo up
  printf '%s\n' "version: 0.1" "storage: {filesystem: {rootdirectory: '$REHEARSAL/registry'}}" "http: {addr: '$registry'}" >registry.yaml
  printf '%s\n' "[storage]" 'driver = "vfs"' "graphroot = '$REHEARSAL/images'" "runroot = '$REHEARSAL/run'" >storage.conf
  mkdir bin
  ln -s "$root/build/helm/helm4" bin/helm
  export PATH=$REHEARSAL/bin:$PATH HOME=$REHEARSAL CONTAINERS_STORAGE_CONF=$REHEARSAL/storage.conf COSIGN_PASSWORD=rehearsal
  docker-registry serve registry.yaml >registry.log 2>&1 &
  curl -fs --noproxy '*' --retry 60 --retry-delay 1 --retry-connrefused "http://$registry/v2/" >/dev/null
  cosign generate-key-pair
  # As in the workflow: the checkout belongs to a user who is not root, and who runs the script by sudo.
  chown -R nobody: clone
  SUDO_UID=$(id -u nobody)
  export SUDO_UID
  clone/deploy/release.sh "$(sed -n 's/^version: //p' clone/helm/skeinmq/Chart.yaml)" --built "$1" --push "$registry/iot" --sign cosign.key
}

case ${1-} in
  --help) exec sed -n '2,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" ;;
  --publish) publish "$2"; exit ;;
esac
if ((EUID != 0)) || ! command -v micromamba >/dev/null; then
  echo "rehearse.sh: needs root, for namespaces, and micromamba, for programs from conda-forge" >&2
  exit 2
fi
built=$(realpath -m "${1:-$root/build/release}")
"$root/deploy/deps.sh" install build package rehearsal
"$root/tests/helm/setup.sh"
[[ -x $tools/bin/trivy ]] || micromamba create -q -y -p "$tools" -c conda-forge cosign=3.0 oras trivy >/dev/null

REHEARSAL=$(mktemp -d "$root/build/rehearsal/run-XXXXXX")
export REHEARSAL
trap 'rm -rf --one-file-system "$REHEARSAL"' EXIT
git clone -q --depth 1 -c advice.detachedHead=false "file://$root" "$REHEARSAL/clone"
# The registry ends with the namespace.
unshare --net --pid --fork --kill-child --mount-proc "${BASH_SOURCE[0]}" --publish "$built"
SKEINMQD=$built/cmd/skeinmqd/skeinmqd "$root/tests/kubernetes.sh" -k test_rehearsal "${@:2}"
