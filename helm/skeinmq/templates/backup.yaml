{{- include "skeinmq.load" . -}}
{{- $v := .Values -}}
{{- $mq := .mq -}}
{{- if $v.backup.schedule -}}
apiVersion: batch/v1
kind: CronJob
{{ include "skeinmq.metadata" (dict "root" $ "name" (print $mq.name "-backup") "component" "backup") }}
spec:
  schedule: {{ quote $v.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # It fails while a node is away or sessions move; this is about ten minutes.
      backoffLimit: 6
      template:
        metadata:
          labels: {{ merge (dict) $mq.selectors.backup $v.commonLabels (omit $mq.labels "helm.sh/chart") | toJson }}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          {{- $spec := dict "root" $ "security" $v.podSecurityContext "fields" (pick $v "nodeSelector" "tolerations") }}
          {{- include "skeinmq.podSpec" $spec | nindent 10 }}
          containers:
            - name: backup
              args:
                - backup
                - --server=http://{{ $mq.name }}-admin:{{ default $v.admin.port $v.admin.service.port }}
                - --token-file=/etc/skeinmq/admin/token
                - --to={{ $mq.backups }}
                {{- if $v.backup.claim }}
                - --keep={{ $v.backup.keep }}
                {{- end }}
              {{- $mount := "{name: admin, mountPath: /etc/skeinmq/admin, readOnly: true}" }}
              {{- include "skeinmq.backupContainer" (dict "root" $ "mount" $mount) | nindent 14 }}
          volumes:
            - {name: admin, secret: {secretName: {{ quote $mq.adminSecret }}, defaultMode: 0440}}
            {{- with $v.backup.claim }}
            - {name: backups, persistentVolumeClaim: {claimName: {{ quote . }}}}
            {{- end }}
{{- end }}
