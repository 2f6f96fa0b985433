{{/* A cluster below cluster version 5, whose nodes cannot run beside this program. */}}

{{/* "43dda70" for a cluster node of that release: only its preStop hook runs `cluster leave`. */}}
{{- define "skeinmq.isFirstRelease" -}}
{{- range dig "spec" "containers" list . -}}
  {{- if and (eq .name "skeinmq") (has "leave" (dig "lifecycle" "preStop" "exec" "command" list .)) }}43dda70{{ end -}}
{{- end -}}
{{- end -}}

{{/*
(list POD VERSION): the version of the pod's chart, if the pod is a node of such a cluster. VERSION is the cluster version in the Lease,
or 0 if there is none. Then only the charts before 0.2.0 tell that the cluster is old.
*/}}
{{- define "skeinmq.isOldPod" -}}
{{- $pod := first . -}}
{{- $version := last . | int -}}
{{- $chart := dig "metadata" "labels" "app.kubernetes.io/version" "" $pod -}}
{{- $clustered := contains `"SKEINMQ_CLUSTER_ADVERTISE"` (toJson $pod.spec) -}}
{{- if include "skeinmq.isFirstRelease" $pod -}}
0.1.0
{{- else if and $clustered (lt $version 5) (or (eq $chart "0.1.0") (and (eq $chart "0.2.0") $version)) -}}
  {{- $chart -}}
{{- end -}}
{{- end -}}

{{- define "skeinmq.checkOldRelease" -}}
{{- $running := .mq.running -}}
{{- $spec := $running.set.spec | default dict -}}
{{- /* Pods outlast a scale to 0, and a rollout that is stuck half way. */ -}}
{{- $pods := 0 -}}
{{- range dig .mq.name list $running.pods -}}
  {{- if include "skeinmq.isOldPod" (list . $running.clusterVersion) }}{{ $pods = add1 $pods }}{{ end -}}
{{- end -}}
{{- if and $spec.replicas (eq $running.old "0.2.0") -}}
  {{- fail (print "this release is at cluster version " $running.clusterVersion ", and an upgrade pod by pod needs version 5. "
    "Nothing was changed. Run this command, and then repeat the upgrade:\n\n    kubectl -n " .mq.namespace " exec " .mq.name
    "-0 -c skeinmq -- skeinmqctl cluster finalize --token-file /etc/skeinmq/admin/token") -}}
{{- else if and $spec.replicas (or $pods $running.old) -}}
  {{- fail (include "skeinmq.stopAllSteps" .) -}}
{{- else if and $spec $pods -}}
  {{- fail (print $pods " pods of the old release are still stopping. Wait for them, then repeat this command:\n"
    (include "skeinmq.stopCommands" .)) -}}
{{- end -}}

{{- /* Only etcd knows which volume has which sessions, and the default of `coordinator` would drop it. */ -}}
{{- $set := list (and (not .Values.cluster.enabled) "cluster.enabled=true")
  (and (ne .Values.coordinator "etcd") "coordinator=etcd")
  (and (not .Values.etcd.enabled) $running.etcd "etcd.enabled=true") | compact -}}
{{- if and $running.upgradedFrom $set -}}
  {{- $text := print "this release began with SkeinMQ 43dda70, and its cluster is in etcd: add --set " (join "," $set)
    ", and keep that in your values." -}}
  {{- if not $running.old -}}
    {{- $text = print $text " To change the coordinator after all nodes have been ready with the new program, first "
      "run: kubectl -n " .mq.namespace " annotate statefulset " .mq.name " skeinmq/upgraded-from-" -}}
  {{- end -}}
  {{- fail $text -}}
{{- end -}}

{{- /* Nodes without data neither convert the old keys nor form a cluster beside them. */ -}}
{{- if and $running.first (not $spec.volumeClaimTemplates) (eq .mq.config.cluster.name $running.config.cluster.name) -}}
  {{- fail (print "cluster.name: without volumes the new nodes cannot continue the cluster of 43dda70; "
    "add --set cluster.name=" .mq.config.cluster.name "-2") -}}
{{- end -}}
{{- end -}}

{{- define "skeinmq.stopAllSteps" -}}
{{- $running := .mq.running -}}
{{- $spec := $running.set.spec -}}
{{- $helm := printf "helm -n %s upgrade %s CHART" .Release.Namespace .Release.Name -}}
{{- $deletes := eq (dig "persistentVolumeClaimRetentionPolicy" "whenScaled" "" $spec) "Delete" -}}
{{- $first := or $running.first $running.upgradedFrom -}}
{{- $set := list (and $first "coordinator=etcd") (and $deletes "persistence.retention.whenScaled=Retain")
  (and $running.first (not $spec.volumeClaimTemplates) (print "cluster.name=" $running.config.cluster.name "-2"))
  (and .Values.image.digest (print "image.digest=" .Values.image.digest))
  (and .Values.image.tag (print "image.tag=" .Values.image.tag)) | compact -}}
this release runs below cluster version 5, and cannot be upgraded pod by pod. Nothing was changed.
{{- if and $running.old (eq .mq.image (first $spec.template.spec.containers).image) }}
The image {{ .mq.image }} is the one that runs: first give the new program another image.tag, and repeat this command.
{{- end }}
Stop all nodes; clients are not served until the last step:
{{ include "skeinmq.stopCommands" . }}

Take snapshots of the volumes, and of etcd's if it has any. Then upgrade (CHART is this chart; add any other new values), start the same
number of nodes, and record that number for `helm rollback`:

    {{ $helm }} --reset-then-reuse-values{{ with $set }} --set-string {{ join "," . }}{{ end }}
    kubectl -n {{ .mq.namespace }} scale statefulset {{ .mq.name }} --replicas={{ $spec.replicas }}
    {{ $helm }} --reset-then-reuse-values --wait

See "Older data with Helm" in docs/upgrading.md.
{{- end -}}
