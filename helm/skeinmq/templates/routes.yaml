{{- /* The dashboard and WebSocket listeners behind an HTTP proxy. */}}
{{- $doors := dict "admin" (merge (dict "paths" (list "/")) .Values.admin) }}
{{- range $name, $listener := .Values.listeners }}
{{- $paths := dig "options" "paths" (list "/mqtt") $listener | default (list "/") }}
{{- if $listener.enabled }}{{ $_ := set $doors $name (merge (dict "paths" $paths) $listener) }}{{ end }}
{{- end }}
{{- range $name, $door := $doors }}
{{- $service := printf "%s-%s" (include "skeinmq.fullname" $) $name }}
{{- if dig "ingress" "host" "" $door }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $service }}
  labels: {{- include "skeinmq.labels" $ | nindent 4 }}
  {{- with .ingress.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .ingress.className }}
  ingressClassName: {{ . }}
  {{- end }}
  {{- with .ingress.tlsSecret }}
  tls: [{hosts: [{{ $door.ingress.host }}], secretName: {{ . }}}]
  {{- end }}
  rules:
    - host: {{ .ingress.host }}
      http:
        paths:
          {{- range .paths }}
          - {path: {{ quote . }}, pathType: Prefix, backend: {service: {name: {{ $service }}, port: {name: {{ $name }}}}}}
          {{- end }}
{{- end }}
{{- if dig "httpRoute" "parentRefs" list $door }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: {{ $service }}
  labels: {{- include "skeinmq.labels" $ | nindent 4 }}
  {{- with .httpRoute.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  parentRefs: {{- toYaml .httpRoute.parentRefs | nindent 4 }}
  {{- with .httpRoute.hostnames }}
  hostnames: {{- toYaml . | nindent 4 }}
  {{- end }}
  rules:
    - matches:
        {{- range .paths }}
        - path: {type: PathPrefix, value: {{ quote . }}}
        {{- end }}
      backendRefs: [{name: {{ $service }}, port: {{ dig "service" "port" .port $door }}}]
{{- end }}
{{- end }}
