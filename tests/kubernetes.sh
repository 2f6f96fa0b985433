#!/usr/bin/env bash
# The chart on a real Kubernetes, under checked load: see tests/kubernetes/README.md.
#
# Usage: tests/kubernetes.sh [--ipv6] [--kubeconfig FILE --context NAME --image REPOSITORY:TAG] [PYTEST-ARGUMENTS...]
#
#   (no cluster named)   starts one from packaged programs, in namespaces of its own; needs root, micromamba and the history
#   --kubeconfig ...     uses that cluster and that image. Each scenario makes a namespace and deletes it. $KUBECONFIG is never used.
#   --ipv6               the cluster that it starts has IPv6 as its primary family, and IPv4 as its second
#   -k EXPRESSION        selects scenarios; --collect-only lists them; -n 3 runs three at a time
#
#   SKEINMQD         this tree's program, with its skeinmqctl and skeinmq-bench beside it; default: the release build
#   OLDER_SKEINMQD   the program of the last release, with its skeinmqctl beside it; default: built in build/older/
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
here=$root/tests/kubernetes
python=/usr/bin/python3
[[ -x $python ]] || python=python3

refuse() {
  echo "kubernetes.sh: $*" >&2
  exit 2
}

kubeconfig='' context='' image='' arguments=()
while (($# > 0)); do
  case $1 in
    --kubeconfig | --context | --image)
      (($# > 1)) || refuse "$1 needs a value"
      printf -v "${1#--}" %s "$2"
      shift
      ;;
    --kubeconfig=* | --context=* | --image=*)
      name=${1%%=*}
      printf -v "${name#--}" %s "${1#*=}"
      ;;
    --ipv6) export SCENARIO_IPV6=1 ;;
    --help) exec sed -n '2,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" ;;
    *) arguments+=("$1") ;;
  esac
  shift
done
scenarios=("$python" -m pytest -q -rfEs -p no:cacheprovider -o timeout=1800 "$here" "${arguments[@]}")
[[ " ${arguments[*]} " != *" --collect-only "* ]] || exec "${scenarios[@]}"
if [[ -n $kubeconfig$context$image ]]; then
  [[ -n $kubeconfig && -n $context && $image == *:* ]] || refuse "name a cluster by --kubeconfig, --context and --image REPOSITORY:TAG"
else
  ((EUID == 0)) || refuse "needs root, for namespaces; or name a cluster (--help)"
fi

unset KUBECONFIG "${!HELM_KUBE@}"
"$root/tests/helm/setup.sh"
mkdir -p "$root/build/kubernetes"
export SCENARIO_LOGS=$root/build/kubernetes/logs
SCENARIO_FOLDER=$(mktemp -d "$root/build/kubernetes/run-XXXXXX")
export SCENARIO_FOLDER
trap 'rm -rf --one-file-system "$SCENARIO_FOLDER"' EXIT
mkdir -p "$SCENARIO_LOGS"

if [[ -n $kubeconfig ]]; then
  "$root/build/helm/kubectl" --kubeconfig "$kubeconfig" --context "$context" config view --minify --flatten >"$SCENARIO_FOLDER/kubeconfig"
  SCENARIO_IMAGE=$image "${scenarios[@]}"
  exit
fi

programs=$root/build/kubernetes/programs
if [[ ! -x $programs/bin/kubelet ]]; then
  command -v micromamba >/dev/null || refuse "needs micromamba, for Kubernetes from conda-forge; or name a cluster (--help)"
  micromamba create -q -y -p "$programs" -c conda-forge kubernetes-server=1.34 kubernetes-node=1.34 coredns >/dev/null
fi
"$root/deploy/deps.sh" install kubernetes

export SKEINMQD=${SKEINMQD-$root/build/release/cmd/skeinmqd/skeinmqd}
[[ -x $SKEINMQD ]] || refuse "there is no $SKEINMQD: build it, or set SKEINMQD"
# shellcheck source=tests/helm/older.sh
source "$root/tests/helm/older.sh"
build_older "$root" 5ea6ad70
"$python" "$here/images.py" "$SCENARIO_FOLDER/images.tar"
PATH=$PATH:$programs/bin SCENARIO_IMAGE=localhost/skeinmq:$(sed -n 's/^version: //p' "$root/helm/skeinmq/Chart.yaml") \
  "$here/machine.sh" "$SCENARIO_FOLDER" "$python" "$here/cluster.py" "${scenarios[@]}"
