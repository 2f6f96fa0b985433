{{- $full := include "skeinmq.fullname" . -}}
# For the nodes among themselves, and for monitoring: also those that are not ready have a name.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "skeinmq.peers" . }}
  labels:
    {{- include "skeinmq.labels" . | nindent 4 }}
    skeinmq/service: peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "skeinmq.selector" . | nindent 4 }}
  ports:
    {{- if .Values.cluster.enabled }}
    - {name: cluster, port: {{ .Values.cluster.port }}, targetPort: cluster, appProtocol: grpc}
    {{- end }}
    - {name: admin, port: {{ .Values.admin.port }}, targetPort: admin, appProtocol: http}
{{- /* Listeners and the admin port have one each; those of `services` have several ports. */}}
{{- $doors := merge (dict "admin" (merge (dict "enabled" true) .Values.admin)) .Values.listeners }}
{{- $services := deepCopy .Values.services }}
{{- range $name, $door := $doors }}
{{- if $door.enabled }}{{ $_ := set $services $name (merge (dict "listeners" (list $name)) ($door.service | default dict)) }}{{ end }}
{{- end }}
{{- range $name, $service := $services }}
{{- if dig "enabled" true $service }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $full }}-{{ $name }}
  labels:
    {{- include "skeinmq.labels" $ | nindent 4 }}
    {{- with $service.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    skeinmq/service: {{ $name }}
  {{- with $service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ default "ClusterIP" $service.type }}
  {{- range $field := list "loadBalancerClass" "loadBalancerIP" "loadBalancerSourceRanges" "externalTrafficPolicy" "sessionAffinity" "ipFamilyPolicy" }}
  {{- with index $service $field }}
  {{ $field }}: {{ toYaml . | nindent 4 }}
  {{- end }}
  {{- end }}
  selector: {{- include "skeinmq.selector" $ | nindent 4 }}
  ports:
    {{- range $service.listeners }}
    {{- $door := get $doors . | default dict }}
    - name: {{ . }}
      port: {{ dig "service" "port" $door.port $door }}
      targetPort: {{ . }}
      {{- if eq (toString $door.scheme) "ws" }}
      appProtocol: kubernetes.io/ws
      {{- end }}
      {{- with and (ne (default "ClusterIP" $service.type) "ClusterIP") (dig "service" "nodePort" 0 $door) }}
      nodePort: {{ . }}
      {{- end }}
    {{- end }}
{{- end }}
{{- end }}
