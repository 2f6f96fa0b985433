{{- /* These hooks delete objects: Helm deletes what has a hook's name, makes the hook, and deletes that, too. */ -}}
{{- include "skeinmq.load" . -}}
{{- $mq := .mq -}}
{{- $hook := dict "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" -}}

{{- /* An earlier release has left its Lease, and none of the volumes that it speaks of. */ -}}
{{- if and $mq.lease .Release.IsInstall (not $mq.running.set) (not (hasKey $mq.running.claims $mq.name)) }}
{{- if lookup "coordination.k8s.io/v1" "Lease" $mq.namespace $mq.name | dig "metadata" "annotations" "skeinmq/state" "" }}
{{- $first := merge (dict "helm.sh/hook" "pre-install" "helm.sh/hook-weight" "-1") $hook }}
---
apiVersion: coordination.k8s.io/v1
kind: Lease
{{ include "skeinmq.metadata" (dict "root" $ "name" $mq.name "annotations" $first) }}
spec: {}
{{- end }}
{{- end }}

{{- /* No pod has started, so a rollout would wait for ever: its first pod needs the others, which keep their mistake.
The upgrade makes the StatefulSet anew. Claims that never got a volume go, too: their class or size may be wrong. */}}
{{- $_ := set $hook "helm.sh/hook" "pre-upgrade" }}
{{- range $name, $set := $mq.stuck }}
---
apiVersion: apps/v1
kind: StatefulSet
{{ include "skeinmq.metadata" (dict "root" $ "name" $name "annotations" (set $hook "helm.sh/hook-weight" "1")) }}
spec: {{ set (pick $set.spec "selector" "serviceName" "template" "volumeClaimTemplates") "replicas" 0 | toJson }}
{{- range dig $name list $mq.running.claims }}
{{- if not (or .spec.volumeName .spec.dataSource .spec.dataSourceRef .spec.selector) }}
---
apiVersion: v1
kind: PersistentVolumeClaim
{{ include "skeinmq.metadata" (dict "root" $ "name" .metadata.name "annotations" (set $hook "helm.sh/hook-weight" "2")) }}
spec:
  accessModes: [ReadWriteOnce]
  resources: {{ toJson .spec.resources }}
  storageClassName: ""
  selector: {matchLabels: {skeinmq/volume: none}}
{{- end }}
{{- end }}
{{- end }}
