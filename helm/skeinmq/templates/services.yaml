{{- include "skeinmq.objects" (list . "skeinmq.services.yaml") -}}
{{- define "skeinmq.services.yaml" -}}
{{- $mq := .mq -}}
# For the nodes among themselves, and for monitoring: also those that are not ready have a name.
apiVersion: v1
kind: Service
{{ include "skeinmq.metadata" (dict "root" $ "name" (print $mq.name "-peers") "labels" (dict "skeinmq/service" "peers")) }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ toJson $mq.selectors.broker }}
  ports:
    {{- if .Values.cluster.enabled }}
    - {name: cluster, port: {{ .Values.cluster.port }}, targetPort: cluster, appProtocol: tcp}
    {{- end }}
    - {name: admin, port: {{ .Values.admin.port }}, targetPort: admin, appProtocol: {{ $mq.adminScheme }}}
{{- /* Listeners and the admin port have one each; those of `services` have several ports. */}}
{{- $ports := merge (dict "admin" .Values.admin) $mq.listeners }}
{{- $services := deepCopy .Values.services }}
{{- range $name, $_ := $ports }}
  {{- $_ = set $services $name (merge (dict "listeners" (list $name)) (default dict .service)) }}
{{- end }}
{{- range $name, $service := $services }}{{ if dig "enabled" true . }}
{{- $type := default "ClusterIP" .type }}
{{- if and $mq.secondFamily (ne $name "admin") }}{{ $_ := merge . (dict "ipFamilyPolicy" "PreferDualStack") }}{{ end }}
---
apiVersion: v1
kind: Service
{{ include "skeinmq.metadata" (dict "root" $ "name" (print $mq.name "-" $name) "annotations" .annotations
  "labels" (merge (dict "skeinmq/service" $name) (default dict .labels))) }}
spec:
  type: {{ $type }}
  {{- range $field, $value := omit . "enabled" "type" "port" "nodePort" "annotations" "labels" "listeners" }}
  {{- with $value }}
  {{ $field }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  selector: {{ toJson $mq.selectors.broker }}
  ports:
    {{- range .listeners }}
    {{- $listener := get $ports . | default dict }}
    - name: {{ . }}
      port: {{ dig "service" "port" $listener.port $listener }}
      targetPort: {{ . }}
      {{- if eq (toString $listener.scheme) "ws" }}
      appProtocol: kubernetes.io/ws
      {{- else if has (toString $listener.scheme) (list "http" "https") }}
      appProtocol: {{ $listener.scheme }}
      {{- else if and (eq . "admin") (eq $mq.adminScheme "https") }}
      appProtocol: https
      {{- end }}
      {{- with and (ne $type "ClusterIP") (dig "service" "nodePort" 0 $listener) }}
      nodePort: {{ . }}
      {{- end }}
    {{- end }}
{{- end }}{{ end }}
{{- end }}
