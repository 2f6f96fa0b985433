{{/* A release that is already there: what an upgrade must not do to it, and the commands that work instead. */}}

{{/* Sets .mq.running. Its pods and claims are listed by the name of their StatefulSet. */}}
{{- define "skeinmq.loadRunning" -}}
{{- $mq := .mq -}}
{{- $set := lookup "apps/v1" "StatefulSet" $mq.namespace $mq.name -}}
{{- $configMap := lookup "v1" "ConfigMap" $mq.namespace $mq.name -}}
{{- /* Charts up to 8d1647b had the configuration in the ConfigMap only. */ -}}
{{- $annotation := dig "spec" "template" "metadata" "annotations" "skeinmq/skeinmq.yaml" "" $set -}}
{{- $state := lookup "coordination.k8s.io/v1" "Lease" $mq.namespace $mq.name | dig "metadata" "annotations" "skeinmq/state" "" -}}
{{- $version := and $state (fromJson $state | dig "cluster_version" 1) | default 0 | int -}}
{{- $template := dig "spec" "template" dict $set -}}
{{- $first := include "skeinmq.isFirstRelease" $template -}}
{{- $running := dict "set" $set "configMap" $configMap
  "clusterVersion" $version "first" $first "old" (include "skeinmq.isOldPod" (list $template $version))
  "access" (lookup "v1" "ConfigMap" $mq.namespace (print $mq.name "-access"))
  "etcd" (lookup "apps/v1" "StatefulSet" $mq.namespace (print $mq.name "-etcd"))
  "config" (default (dig "data" "skeinmq.yaml" "" $configMap) $annotation | fromYaml)
  "omitsReplicas" (eq (dig "metadata" "annotations" "skeinmq/replicas-omitted" "" $set) "true")
  "upgradedFrom" (default (dig "metadata" "annotations" "skeinmq/upgraded-from" "" $set) $first) -}}
{{- range $field, $kind := dict "pods" "Pod" "claims" "PersistentVolumeClaim" -}}
  {{- $list := lookup "v1" $kind $mq.namespace "" -}}
  {{- $bySet := dict -}}
  {{- range $list.items -}}
    {{- $owner := regexReplaceAll "-[0-9]+$" .metadata.name "" -}}
    {{- if eq $field "claims" }}{{ $owner = regexFind "^data-.*" $owner | trimPrefix "data-" }}{{ end -}}
    {{- if or (eq $field "pods") (not .metadata.deletionTimestamp) -}}
      {{- $_ := set $bySet $owner (append (dig $owner list $bySet) .) -}}
    {{- end -}}
  {{- end -}}
  {{- $_ := set (set $running $field $bySet) "visible" (not (empty $list)) -}}
{{- end -}}
{{- $_ := set $running "exists" (or (not (empty $set)) (hasKey $running.pods $mq.name)) -}}
{{- $_ = set $mq "running" $running -}}
{{- end -}}

{{/*
"true" if the manifest can lack `replicas`, so that no rollback overrules an autoscaler. Kubernetes resets a number that leaves
the manifest to 1. So it can be left out only if the last manifest lacked it too, or if Helm applies server-side and does not own it.
*/}}
{{- define "skeinmq.canOmitReplicas" -}}
{{- $running := .mq.running -}}
{{- /* Whoever has applied the manifest owns serviceName. */ -}}
{{- $unowned := list -}}
{{- range dig "metadata" "managedFields" list $running.set -}}
  {{- $fields := dig "fieldsV1" "f:spec" dict . -}}
  {{- if hasKey $fields "f:serviceName" -}}
    {{- $unowned = append $unowned (and (eq .operation "Apply") (not (hasKey $fields "f:replicas"))) -}}
  {{- end -}}
{{- end -}}
{{- $released := and $unowned (not (has false $unowned)) (not (regexMatch "^v?3" .Capabilities.HelmVersion.Version)) -}}
{{- if or (not $running.exists) $running.omitsReplicas $released }}true{{ end -}}
{{- end -}}

{{/* The value of a variable in the pods that run. Takes the root and the variable's name. */}}
{{- define "skeinmq.runningVariable" -}}
{{- $mq := (first .).mq -}}
{{- $name := last . -}}
{{- $pod := or (dig "spec" "template" "" $mq.running.set) (get $mq.running.pods $mq.name | first) -}}
{{- range dig "spec" "containers" list $pod }}{{ range .env -}}
  {{- if eq .name $name }}{{ .value }}{{ end -}}
{{- end }}{{ end -}}
{{- end -}}

{{/* How long the wills of a drain or a rebalance wait. That departs from MQTT, so no upgrade begins it unasked. */}}
{{- define "skeinmq.holdWills" -}}
{{- $given := toString .Values.cluster.holdWills -}}
{{- if contains `"SKEINMQ_CLUSTER_HOLD_WILLS_MS"` (toJson .Values.extraEnv) -}}
{{- else if not (has $given (list "" "<nil>")) -}}
  {{- $given -}}
{{- else if .mq.running.exists -}}
  {{- include "skeinmq.runningVariable" (list . "SKEINMQ_CLUSTER_HOLD_WILLS_MS") -}}
{{- else -}}
30s
{{- end -}}
{{- end -}}

{{/* "auto" if the nodes are to rebalance. That disconnects clients, so no upgrade begins it unasked. YAML reads off as false. */}}
{{- define "skeinmq.rebalance" -}}
{{- $running := .mq.running -}}
{{- $given := toString .Values.cluster.rebalance -}}
{{- if contains `"SKEINMQ_CLUSTER_REBALANCE"` (toJson .Values.extraEnv) -}}
{{- else if has $given (list "auto" "off" "false") -}}
  {{- $given -}}
{{- else if $running.exists -}}
  {{- include "skeinmq.runningVariable" (list . "SKEINMQ_CLUSTER_REBALANCE") -}}
{{- else -}}
auto
{{- end -}}
{{- end -}}

{{/* The revision that this upgrade replaces, which is not the previous one if that has failed. Empty: not known. */}}
{{- define "skeinmq.deployedRevision" -}}
{{- $found := "" -}}
{{- range untilStep (sub .Release.Revision 1 | int) (sub .Release.Revision 11 | max 0 | int) -1 }}{{ if not $found -}}
  {{- $record := lookup "v1" "Secret" $.Release.Namespace (printf "sh.helm.release.v1.%s.v%d" $.Release.Name .) -}}
  {{- if eq (dig "metadata" "labels" "status" "" $record) "deployed" }}{{ $found = . }}{{ end -}}
{{- end }}{{ end -}}
{{- $found -}}
{{- end -}}

{{/* Sets .mq.replicas, .mq.omitsReplicas, and .mq.stuck: the StatefulSets that cleanup.yaml replaces, by name. */}}
{{- define "skeinmq.planUpgrade" -}}
{{- $running := .mq.running -}}
{{- $notes := dig "metadata" "annotations" dict $running.set -}}
{{- /* The number that runs stays until replicaCount changes. It also outlasts `kubectl delete --cascade=orphan`. */ -}}
{{- $same := eq (get $notes "skeinmq/replica-count") (toString .Values.replicaCount) -}}
{{- $replicas := .Values.replicaCount -}}
{{- if not $running.set -}}
  {{- range dig .mq.name list $running.pods }}{{ if not .metadata.deletionTimestamp -}}
    {{- $replicas = regexFind "[0-9]+$" .metadata.name | add1 | max $replicas -}}
  {{- end }}{{ end -}}
{{- else if or $same $running.old .Values.autoscaled -}}
  {{- $replicas = $running.set.spec.replicas -}}
{{- end -}}
{{- $_ := set .mq "replicas" (int $replicas) -}}
{{- $_ = set .mq "omitsReplicas" (and .Values.autoscaled (include "skeinmq.canOmitReplicas" .)) -}}

{{- $_ = set .mq "stuck" dict -}}
{{- $changed := and (ne (get $notes "skeinmq/digest") .mq.digest) (not $running.old) -}}
{{- range compact (list $running.set $running.etcd) -}}
  {{- $pods := dig .metadata.name list $running.pods -}}
  {{- $stuck := and $changed $pods .spec.replicas (not (dig "status" "readyReplicas" 0 .)) -}}
  {{- range $pods }}{{ range dig "status" "containerStatuses" list . -}}
    {{- if and .started (has .name (list "skeinmq" "etcd")) }}{{ $stuck = false }}{{ end -}}
  {{- end }}{{ end -}}
  {{- if and $stuck (ne (dig "spec" "persistentVolumeClaimRetentionPolicy" "whenDeleted" "" .) "Delete") -}}
    {{- $_ = set $.mq.stuck .metadata.name . -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Commands that stop all nodes and keep their volumes. Scaling evicts nothing, so no disruption budget applies. */}}
{{- define "skeinmq.stopCommands" -}}
{{- $kubectl := print "kubectl -n " .mq.namespace -}}
{{- $spec := .mq.running.set.spec -}}
{{- $seconds := add $spec.template.spec.terminationGracePeriodSeconds 180 -}}
{{- $pods := printf "app.kubernetes.io/instance=%s,app.kubernetes.io/component=broker" .Release.Name -}}
{{- if eq (dig "persistentVolumeClaimRetentionPolicy" "whenScaled" "" $spec) "Delete" }}
  {{- $retain := `{"spec":{"persistentVolumeClaimRetentionPolicy":{"whenScaled":"Retain"}}}` }}
    {{ $kubectl }} patch statefulset {{ .mq.name }} --type merge -p '{{ $retain }}' &&
{{- end }}
    {{ $kubectl }} scale statefulset {{ .mq.name }} --replicas=0
    {{ $kubectl }} wait --for=delete pod --timeout={{ $seconds }}s -l {{ $pods }}
{{- if not $spec.volumeClaimTemplates }}

This release has no volumes: all sessions and retained messages end with the last pod.
{{- end }}
{{- end -}}

{{/* Nodes with another coordinator or cluster name cannot join those that run. */}}
{{- define "skeinmq.checkCoordinator" -}}
{{- $v := .Values -}}
{{- $running := .mq.running -}}
{{- $runs := and (not (hasKey .mq.stuck .mq.name)) (dig "spec" "replicas" 0 $running.set) | default 0 | int -}}
{{- with $running.config.cluster }}{{ if and $runs .listen -}}
  {{- if and (not $v.cluster.enabled) (gt $runs 1) $running.set.spec.volumeClaimTemplates -}}
    {{- fail (print "cluster.enabled: " $runs " nodes have the sessions. First upgrade with only replicaCount=1 changed, wait until "
      "the other pods have ended, and then repeat this command.") -}}
  {{- else if not $v.cluster.enabled -}}
  {{- else if not (hasKey . $v.coordinator) -}}
    {{- fail (print "coordinator: the running nodes have another one than " $v.coordinator
      "; keep theirs, or scale to 0 first (docs/kubernetes.md):\n" (include "skeinmq.stopCommands" $)) -}}
  {{- else if and (ne (toString .name) $.mq.config.cluster.name) $running.set.spec.volumeClaimTemplates -}}
    {{- fail (print "cluster.name: the running nodes have " .name "; keep it, or scale to 0 first, as for another coordinator "
      "(docs/kubernetes.md):\n" (include "skeinmq.stopCommands" $)) -}}
  {{- end -}}
{{- end }}{{ end -}}
{{- with and .mq.etcd (not (hasKey .mq.stuck .mq.etcd.name)) $running.etcd -}}
  {{- if and $runs .spec.replicas (ne (int .spec.replicas) (int $v.etcd.members)) (ne $v.etcd.initialClusterState "existing") -}}
    {{- fail (print "etcd.members: etcd has " .spec.replicas " members; keep that number. To change it, first run `etcdctl member add` "
      "or `etcdctl member remove`, and set etcd.initialClusterState=existing.") -}}
  {{- end -}}
{{- end -}}
{{- end -}}
