{{- include "skeinmq.objects" (list . "skeinmq.configmap.yaml") -}}
{{- define "skeinmq.configmap.yaml" -}}
{{- $mq := .mq -}}
apiVersion: v1
kind: ConfigMap
{{ include "skeinmq.metadata" (dict "root" $ "name" (print $mq.name "-access")
  "annotations" (and $mq.queueQuota (dict "skeinmq/queue-quota" $mq.queueQuota "skeinmq/sized-for-copies" (include "skeinmq.sizedForCopies" $)))) }}
data:
  acl.yaml: | {{- nindent 4 $mq.rules }}
  {{- if or (dig "tenants" "file" "" $mq.config) (dig "data" "tenants.yaml" "" $mq.running.access) }}
  tenants.yaml: | {{- nindent 4 $mq.tenants }}
  {{- end }}
  {{- with include "skeinmq.definitionsEntries" . }}{{ nindent 2 . }}{{ end }}
  user-secrets.txt: |
    # user, Secret, key
    {{- range .Values.auth.users }}
    {{ .name }} {{ .secret }} {{ default "password" .key }}
    {{- end }}
{{- with .Values.backup }}{{ if or .restore .s3.url .claim }}
---
# An argument of the init container `restore`, which pods of the revision before may have. It is not in the pods, so
# that clearing backup.restore replaces none; --help does nothing.
apiVersion: v1
kind: ConfigMap
{{ include "skeinmq.metadata" (dict "root" $ "name" (print $mq.name "-restore")) }}
data:
  from: {{ ternary "--help" (printf "--from=%s/%s" $mq.backups .restore) (empty .restore) | quote }}
{{- end }}{{ end }}

{{- $running := $mq.running }}
{{- $rolling := ne (dig "status" "currentRevision" "" $running.set) (dig "status" "updateRevision" "" $running.set) }}
{{- $frozen := and $running.set $running.configMap (not $running.old)
  (or (not $running.annotated) (and $rolling (dig "metadata" "annotations" "skeinmq/frozen" "" $running.configMap))) }}
{{- $annotations := dict "argocd.argoproj.io/hook" "Skip" }}
{{- if $frozen }}{{ $_ := set $annotations "skeinmq/frozen" "true" }}{{ end }}
{{- $config := deepCopy $mq.config }}
{{- if and $mq.usersByApi (not .Values.auth.users) }}
  {{- /* Those pods have no folder of users then. */}}
  {{- $_ := set $config "authentication" (without $config.authentication (index $config.authentication 1)) }}
  {{- range $config.listeners }}{{ if .authentication }}
    {{- $_ = set . "authentication" (without .authentication "user-secrets") }}
  {{- end }}{{ end }}
{{- end }}
---
# Only pods of the chart of 8d1647b read this, and it stays as it is while there can be one.
apiVersion: v1
kind: ConfigMap
{{ include "skeinmq.metadata" (dict "root" $ "name" $mq.name "annotations" $annotations) }}
data:
  skeinmq.yaml: |
    {{- or (and $frozen (get $running.configMap.data "skeinmq.yaml")) (toYaml $config) | trim | nindent 4 }}
  {{- if or .Values.auth.rules $frozen }}
  acl.yaml: | {{- nindent 4 $mq.rules }}
  {{- end }}
{{- end }}
