#!/usr/bin/env bash
# Builds the image from this clone, brings it to a Kubernetes cluster, installs or upgrades the chart, and waits until the broker is ready.
#
# Usage: deploy/kubernetes.sh [OPTION...] [-- ARGUMENT FOR HELM...]
#
#   --context NAME       the context of kubectl; default: the current one
#   --registry REGISTRY  push the image to REGISTRY/skeinmq; required unless the context is of kind or k3d, which get the image directly
#   --namespace NAME     created if it does not exist; default: the context's namespace
#   --release NAME       default: mq
#   --arch amd64|arm64   build for these machines and run only on them; default: the architecture of the cluster's machines
#   --reset              forget the release's values, so that only the arguments for Helm count
#
# Example: deploy/kubernetes.sh --registry registry.example/iot --reset -- -f helm/skeinmq/examples/fleet.yaml
#
# It needs Docker, kubectl and Helm 3.14 or newer. Run it again to upgrade. Without --reset the release keeps its values, even
# those that you have removed from a file; with -f the script warns of each.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
context='' registry='' namespace='' release=mq arch='' loader='' reset='' has_file=''
value_arguments=() # those of Helm's arguments that give values
unset HELM_KUBEAPISERVER # it would overrule the context

fail() {
  echo "kubernetes.sh: $*" >&2
  exit 1
}

need() { command -v "$1" >/dev/null || fail "$1 is not installed; see $2"; }
kube() { kubectl --context "$context" --namespace "$namespace" --request-timeout 20s "$@"; }
helm_there() { helm "$@" --kube-context "$context" --namespace "$namespace"; }
helm_shown() { printf 'helm --kube-context %q -n %s' "$context" "$namespace"; }
millicores() { awk '{ for (i = 1; i <= NF; i++) sum += $i ~ /m$/ ? $i : $i * 1000 } END { print sum + 0 }'; }

own_values() { # TAG
  local values="image.registry=$registry,image.repository=skeinmq,image.tag=$1,image.digest=,nodeSelector.kubernetes\\.io/arch=$arch"
  echo "$values${loader:+,image.pullPolicy=IfNotPresent}"
}

# TAG ARGUMENT...: the script's values come last, so they overrule those of files and of the release.
upgrade() {
  local earlier=--reset-then-reuse-values
  [[ -z $reset ]] || earlier=--reset-values
  helm_there upgrade --install "$release" "$root/helm/skeinmq" "$earlier" --timeout 10m "${@:2}" --set-string "$(own_values "$1")"
}

# FILES, with commas: Helm reads them several times, and a pipe would be empty when the release is installed.
check_files() {
  local files file
  IFS=, read -ra files <<<"$1"
  for file in "${files[@]}"; do
    [[ $file != - && ! -p $file ]] || fail "'$file' can be read only once; save these values in a file"
  done
}

find_value_arguments() { # ARGUMENT FOR HELM...
  while (($#)); do
    case $1 in
      -f=* | --values=* | --set*=*) set -- "${1%%=*}" "${1#*=}" "${@:2}" ;;
      -f?*) set -- -f "${1#-f}" "${@:2}" ;;
      -f | --values | --set*)
        (($# > 1)) || fail "$1 needs a value"
        [[ $1 == --set* ]] || { check_files "$2" && has_file=yes; }
        value_arguments+=("$1" "$2")
        shift 2
        ;;
      --reset-values | --reset-values=true) reset=yes && shift ;;
      *) shift ;;
    esac
  done
}

check_arguments() { # ARGUMENT FOR HELM...
  local each image='(^|[,=])image\.(registry|repository|tag|digest)=' host_and_path='^[A-Za-z0-9.-]+(:[0-9]+)?(/[a-z0-9._-]+)*$'
  [[ -z $registry || $registry =~ $host_and_path ]] ||
    fail "--registry takes a host and a lower-case path, such as registry.example/iot, not '$registry'"
  for each in "$@"; do
    case $each in
      -n* | --namespace* | --kube-context* | --kubeconfig* | --kube-apiserver*)
        fail "'$each' would send Helm elsewhere; use --context and --namespace before --, or set KUBECONFIG"
        ;;
      --dry-run*) fail "'$each' is not supported, for the script would still build and send the image; use 'helm template'" ;;
    esac
    [[ ! $each =~ $image ]] || fail "'$each' names an image, but the script installs the one that it builds; use --registry"
  done
}

find_cluster() {
  [[ -n $context ]] || context=$(kubectl config current-context 2>/dev/null) ||
    fail "kubectl has no current context; name one with --context, or make a cluster with 'kind create cluster'"
  local default
  default=$(kubectl config view --minify --context "$context" -o 'jsonpath={.contexts[0].context.namespace}') ||
    fail "kubectl has no context '$context'; 'kubectl config get-contexts' lists them"
  namespace=${namespace:-${default:-default}}
  [[ $namespace =~ ^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$ ]] || fail "--namespace takes a-z, 0-9 and '-', not '$namespace'"
  kube get --raw /version >/dev/null || fail "the cluster of context '$context' does not answer; start it, or name another with --context"
  [[ -z $registry ]] || return 0
  case $context in
    kind-*) need kind https://kind.sigs.k8s.io && grep -qxF "${context#kind-}" <<<"$(kind get clusters)" && loader=kind ;;
    k3d-*) need k3d https://k3d.io && k3d cluster list "${context#k3d-}" >/dev/null && loader=k3d ;;
  esac
  [[ -n $loader ]] || fail "context '$context' is no kind or k3d cluster of this machine; name a registry for it with --registry"
}

find_architecture() {
  [[ -n $arch ]] || arch=$(kube get nodes -o 'jsonpath={.items[*].status.nodeInfo.architecture}' | tr ' ' '\n' | sort -u | xargs) || true
  [[ -n $arch ]] || fail "cannot list the cluster's machines; name their architecture with --arch"
  [[ $arch == amd64 || $arch == arm64 ]] || fail "the image is for either amd64 or arm64, not for '$arch'; choose one with --arch"
}

# MANIFESTS: each claim needs the StorageClass that it names, or a default one. The check is skipped if classes cannot be listed.
check_storage() {
  local classes name fields='{.metadata.name} {.metadata.annotations.storageclass\.kubernetes\.io/is-default-class}'
  local remedy="name one from 'kubectl get storageclass' with '-- --set persistence.storageClass=NAME'"
  classes=$(kube get storageclasses -o "jsonpath={range .items[*]}$fields{\"\\n\"}{end}" 2>/dev/null) || return 0
  while read -r name; do
    grep -q "^$name " <<<"$classes" || fail "the cluster has no StorageClass '$name'; $remedy"
  done < <(sed -nE 's/^ +storageClassName: "?([^"]+)"?$/\1/p' <<<"$1")
  (($(grep -c '^ *volumeClaimTemplates:' <<<"$1") <= $(grep -c '^ *storageClassName:' <<<"$1"))) || grep -q ' true$' <<<"$classes" ||
    fail "the cluster has no default StorageClass; $remedy (and etcd.persistence.storageClass with the chart's etcd)"
}

# MANIFESTS: only for kind and k3d, since other clusters may add machines on demand.
check_cores() {
  local broker all taken wanted
  broker=$(sed -n '\|^# Source: .*/statefulset.yaml|,/^---/p' <<<"$1")
  wanted=$(awk '$1 == "replicas:" { pods = $2 } $1 == "requests:" { requests = 1 }
    requests && $1 == "cpu:" { gsub(/"/, ""); while (pods-- > 0) print $2; exit }' <<<"$broker" | millicores)
  all=$(kube get nodes -o 'jsonpath={.items[*].status.allocatable.cpu}' 2>/dev/null | millicores) || return 0
  taken=$(kube get pods -A -o 'jsonpath={.items[?(@.status.phase=="Running")].spec.containers[*].resources.requests.cpu}' | millicores) ||
    return 0
  ((wanted <= all - taken)) ||
    fail "the brokers request ${wanted}m of CPU, and the cluster has $((all - taken))m free; add '-- --set resources.requests.cpu=100m'"
}

# HISTORY: prints the names of the release's values that the arguments lack. Helm keeps those of the deployed revision, or else of the last.
lacking_values() {
  local revisions revision kept
  revisions=$(grep -oE '"revision":[0-9]+,[^}]*"status":"[a-z-]+"' <<<"$1") || return
  [[ $revisions != *'"uninstalled"' ]] || return 0
  revision=$(awk -F '[:,]' '{ last = $2 } /"deployed"$/ { deployed = $2 } END { print deployed ? deployed : last }' <<<"$revisions")
  kept=$(helm_there get values "$release" --revision "$revision" -o json) || return
  helm_there template "$root/deploy/kept-values" --set-file valuesOfRelease=<(printf %s "$kept") \
    ${value_arguments[@]+"${value_arguments[@]}"} --set-string "$(own_values unbuilt)" | sed -nE 's/^ +- "(.*)"$/\1/p'
}

report_lacking_values() { # HISTORY
  local names name
  names=$(lacking_values "$1") || fail "cannot compare your values with those of the release; nothing was built or changed"
  [[ -n $names ]] || return 0
  while read -r name; do
    if [[ -n $reset ]]; then
      echo "kubernetes.sh: note: the release forgets $name"
    else
      echo "kubernetes.sh: warning: the release keeps $name, which your values lack; --reset forgets it"
    fi
  done <<<"$names" >&2
}

check_release() { # ARGUMENT FOR HELM...
  local history manifests
  [[ $(helm upgrade --help) == *--reset-then-reuse-values* ]] || fail "this Helm is too old; install 3.14 or newer"
  history=$(helm_there history "$release" -o json 2>/dev/null) || history=
  [[ -z $history || -z $has_file$reset ]] || report_lacking_values "$history"
  manifests=$(upgrade unbuilt "$@" --dry-run=server) || fail "Helm refuses the release for the reason above; nothing was built or changed"
  [[ -z $history ]] || return 0
  check_storage "$manifests"
  [[ -z $loader ]] || check_cores "$manifests"
}

# Sets `tag` from the image's ID. An attestation would give each build another ID, and each run would then restart the brokers.
build() {
  local name=skeinmq:kubernetes-$arch command=(docker build) id
  # Only BuildKit builds for another architecture. The Dockerfile cross-compiles for arm64; the compiler for amd64 is emulated.
  [[ $arch == "$docker_arch" ]] || command=(env DOCKER_BUILDKIT=1 docker build --platform "linux/$arch")
  [[ $arch == "$docker_arch" || $arch == arm64 ]] || command+=(--build-arg "COMPILE_ON=linux/$arch")
  BUILDX_NO_DEFAULT_ATTESTATIONS=1 "${command[@]}" -f "$root/deploy/Dockerfile" -t "$name" "$root" ||
    fail "Docker could not build the image for $arch; docs/installation.md#container says what the build needs"
  id=$(docker image inspect --format '{{.Id}}' "$name")
  tag=$(sed -nE 's/^appVersion: "?([^"]+)"?$/\1/p' "$root/helm/skeinmq/Chart.yaml")-${id:7:12}
  docker tag "$name" "${registry:+$registry/}skeinmq:$tag"
}

send() {
  case $loader in
    kind) kind load docker-image "skeinmq:$tag" --name "${context#kind-}" ;;
    k3d) k3d image import "skeinmq:$tag" --cluster "${context#k3d-}" --mode direct ;; # the default mode hides a failed import
    *) docker push "$registry/skeinmq:$tag" || fail "the push failed; use 'docker login', and see that $registry/skeinmq exists" ;;
  esac || fail "$loader could not load the image; the release was not changed"
}

# The chart's notes know the names and the user. Port 11883 keeps the message from a broker that runs on this machine.
print_first_message() {
  local quoted commands
  quoted=$(printf %q "$context")
  commands=$(helm_there get notes "$release" | awk '/^A first message/ && !seen++ { on = 1; next } /^[^ ]/ { on = 0 } on && NF' |
    sed -E 's/ 1883:/ 11883:/; s/mosquitto_[ps]ub/& -p 11883/')
  printf '\nSkeinMQ is ready. Its addresses and the next steps: %s get notes %s\n' "$(helm_shown)" "$release"
  [[ -n $commands ]] || return 0
  [[ $commands == *' -u '* ]] || echo "The chart has made no user. If the listener asks for one, add -u USER -P PASSWORD below."
  printf '\nThe first message, with mosquitto-clients:\n\n%s\n' "${commands//kubectl -n/kubectl --context $quoted -n}"
}

while (($#)); do
  case $1 in
    --context=* | --registry=* | --namespace=* | --release=* | --arch=*) set -- "${1%%=*}" "${1#*=}" "${@:2}" ;;
    --context | --registry | --namespace | --release | --arch)
      [[ -n ${2-} && $2 != -* ]] || fail "$1 needs a value; see --help"
      printf -v "${1#--}" %s "$2"
      shift 2
      ;;
    --reset) reset=yes && shift ;;
    -h | --help) sed -n '2,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" && exit ;;
    --) shift && break ;;
    *) fail "unknown argument '$1'; arguments for Helm go after --, see --help" ;;
  esac
done
registry=${registry%/}

check_arguments "$@"
find_value_arguments "$@"
need docker https://docs.docker.com/engine/install/
need kubectl https://kubernetes.io/docs/tasks/tools/
need helm https://helm.sh/docs/intro/install/
docker_arch=$(docker version --format '{{.Server.Arch}}') || fail "the Docker daemon does not answer; start it, or join the group 'docker'"
find_cluster
find_architecture
# Helm's flag needs the right to create namespaces even if this one exists.
[[ $(kube get --raw "/api/v1/namespaces/$namespace" 2>&1) != *'(NotFound)'* ]] || set -- --create-namespace "$@"
check_release "$@"

echo "Building for $arch, then installing release '$release' in namespace '$namespace' of context '$context'."
build
send
echo "Waiting until the brokers are ready with image ${registry:+$registry/}skeinmq:$tag."
if ! upgrade "$tag" --wait "$@" >/dev/null; then
  kube get pods -l "app.kubernetes.io/instance=$release" >&2 || true
  fail "the release is not ready; 'kubectl describe pod' and 'kubectl logs' say why. Mend the cause and run the script again"
fi
print_first_message
