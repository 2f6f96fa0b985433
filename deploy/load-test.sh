#!/usr/bin/env bash
# Runs simulated devices against a Helm release, and says whether it has lost anything. The release itself is not changed.
#
# Usage: deploy/load-test.sh --devices NUMBER [--context NAME] [--namespace NAME] [--release NAME] [--chart CHART] [-- HELM-ARGUMENTS...]
#
#   --context, --namespace   default: those of kubectl
#   --release                default: mq
#   --chart                  default: this repository's
#   HELM-ARGUMENTS           more values, such as --set loadTest.seconds=3600
#
# Exit code: 0 passed, 1 failed, 2 not started. A new run replaces the Job of the last one. See docs/load-testing.md.
set -euo pipefail

refuse() {
  echo "load-test.sh: $*" >&2
  exit 2
}

fail() {
  echo "FAILED: $*"
  exit 1
}

devices='' context='' namespace='' release=mq
chart=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)/helm/skeinmq
while (($# > 0)); do
  case $1 in
    --devices | --context | --namespace | --release | --chart)
      [[ -n ${2-} ]] || refuse "$1 needs a value"
      printf -v "${1#--}" %s "$2"
      shift 2
      ;;
    --*=*) set -- "${1%%=*}" "${1#*=}" "${@:2}" ;;
    -h | --help) exec sed -n '2,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" ;;
    --) shift && break ;;
    *) refuse "unknown argument $1; those for Helm follow --" ;;
  esac
done
[[ $devices =~ ^[1-9][0-9]*$ ]] || refuse "--devices needs a whole number, such as 1000000"

# The run stays with this context, even if another becomes the current one meanwhile.
[[ -n $context ]] || context=$(kubectl config current-context) || refuse "name a cluster with --context"
helm=(helm --kube-context "$context" ${namespace:+--namespace "$namespace"})
kubectl=(kubectl --context "$context")

values=$("${helm[@]}" get values "$release" -o yaml) || refuse "cannot read the release $release; see --release and --namespace"
# Helm 3 asks the cluster neither for its APIs, which tell OpenShift, nor for its version.
apis=$("${kubectl[@]}" api-versions | paste -sd, -) || refuse "cannot list the cluster's APIs"
manifest=$("${helm[@]}" template "$release" "$chart" --dry-run=server --is-upgrade --api-versions "$apis" --kube-version 1.27.0 \
  --show-only templates/tests/load.yaml -f - "$@" --set "loadTest.devices=$devices" <<<"$values") || refuse "Helm cannot render the Job"

# The last run's pods use the same client ids, so they must have ended.
"${kubectl[@]}" delete --ignore-not-found --cascade=foreground -f - <<<"$manifest" >&2 || refuse "cannot delete the last run's Job"
created=$("${kubectl[@]}" create -f - -o 'jsonpath={.metadata.namespace} {.metadata.name} {.spec.completions}' <<<"$manifest") ||
  refuse "cannot create the Job"
read -r namespace job pods <<<"$created"
kubectl+=(--namespace "$namespace")
cat >&2 <<TEXT
Devices: $devices. Pods: $pods. The test goes on if you interrupt this script.
To watch it:        ${kubectl[*]} logs -f job/$job
If no pod starts:   ${kubectl[*]} events --types=Warning
To stop it:         ${kubectl[*]} delete job $job
TEXT

progress='pods: {{or .status.ready 0}} running, {{or .status.succeeded 0}} passed, {{or .status.failed 0}} failed'
progress+='{{range .status.conditions}}{{if eq .status "True"}}; {{.type}}{{end}}{{end}}'
shown=''
until [[ $shown == *"; Complete"* || $shown == *"; Failed"* ]]; do
  sleep 2
  state=$("${kubectl[@]}" get job "$job" --ignore-not-found -o "go-template=$progress") || continue
  [[ -n $state ]] || fail "the Job was deleted"
  [[ $state == "$shown" ]] || echo "$state" >&2
  shown=$state
done

# Prints a line for each pod, from a JSONPath template.
of_pods() {
  "${kubectl[@]}" get pods -l "job-name=$job" -o "jsonpath={range .items[*]}$1{'\n'}{end}"
}

ended='.status.containerStatuses[0].state.terminated'
"${kubectl[@]}" logs -l "job-name=$job" --prefix --tail=30 --ignore-errors || true
if [[ $shown == *"; Failed"* ]]; then
  of_pods "{.metadata.name}: {$ended.reason}, exit code {$ended.exitCode} {$ended.message}"
  fail "a pod has found a loss, has stalled, or could not run"
fi
logs=$("${kubectl[@]}" logs -l "job-name=$job" --tail=-1 --ignore-errors) || true
[[ $logs != *"stopped early"* ]] || fail "nothing was lost, but a pod was stopped before its time"
last_start=$(of_pods "{$ended.startedAt}" | sort | tail -n 1)
first_end=$(of_pods "{$ended.finishedAt}" | sort -r | tail -n 1)
[[ $last_start < $first_end ]] || fail "nothing was lost, but the pods did not all run at the same time; the cluster needs room for $pods"
verdict="PASSED: $devices devices, and nothing acknowledged was lost"
if warned=$(grep -c '^WARNING: ' <<<"$logs"); then verdict+=", but $warned of $pods pods did not send their whole load"; fi
echo "$verdict"
