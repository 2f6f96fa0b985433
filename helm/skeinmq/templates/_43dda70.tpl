{{/* A release that began with commit 43dda70, whose nodes cannot run beside newer ones. */}}

{{- define "skeinmq.checkOldRelease" -}}
{{- $running := .mq.running -}}
{{- $spec := $running.set.spec | default dict -}}
{{- /* Pods outlast a scale to 0, and a rollout that is stuck half way. */ -}}
{{- $pods := 0 -}}
{{- range dig .mq.name list $running.pods }}{{ if include "skeinmq.isOldPod" . }}{{ $pods = add1 $pods }}{{ end }}{{ end -}}
{{- if and $spec.replicas (or $pods $running.old) -}}
  {{- fail (include "skeinmq.stopAllSteps" .) -}}
{{- else if and $spec $pods -}}
  {{- fail (print $pods " pods of SkeinMQ 43dda70 are still stopping. Wait for them, then repeat this command:\n"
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
{{- if and $running.old (not $spec.volumeClaimTemplates) (eq .mq.config.cluster.name $running.config.cluster.name) -}}
  {{- fail (print "cluster.name: without volumes the new nodes cannot continue the cluster of 43dda70; "
    "add --set cluster.name=" .mq.config.cluster.name "-2") -}}
{{- end -}}
{{- end -}}

{{- define "skeinmq.stopAllSteps" -}}
{{- $running := .mq.running -}}
{{- $spec := $running.set.spec -}}
{{- $helm := printf "helm -n %s upgrade %s CHART" .Release.Namespace .Release.Name -}}
{{- $deletes := eq (dig "persistentVolumeClaimRetentionPolicy" "whenScaled" "" $spec) "Delete" -}}
{{- $set := list "coordinator=etcd" (and $deletes "persistence.retention.whenScaled=Retain")
  (and (not $spec.volumeClaimTemplates) (print "cluster.name=" $running.config.cluster.name "-2"))
  (and .Values.image.digest (print "image.digest=" .Values.image.digest))
  (and .Values.image.tag (print "image.tag=" .Values.image.tag)) | compact -}}
this release runs SkeinMQ 43dda70, which cannot be upgraded pod by pod. Nothing was changed.
{{- if and $running.old (eq .mq.image (first $spec.template.spec.containers).image) }}
The image {{ .mq.image }} is the one that runs: first give the new program another image.tag, and repeat this command.
{{- end }}
Stop all nodes; clients are not served until the last step:
{{ include "skeinmq.stopCommands" . }}

Take snapshots of the volumes, etcd's too. Then upgrade (CHART is this chart; add any other new values), start the same
number of nodes, and record that number for `helm rollback`:

    {{ $helm }} --reset-then-reuse-values --set-string {{ join "," $set }}
    kubectl -n {{ .mq.namespace }} scale statefulset {{ .mq.name }} --replicas={{ $spec.replicas }}
    {{ $helm }} --reuse-values --wait

See "From 43dda70 with Helm" in docs/upgrading.md.
{{- end -}}
