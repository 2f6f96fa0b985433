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
{{- end }}
