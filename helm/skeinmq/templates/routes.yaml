{{- /* The dashboard, and WebSocket and HTTP listeners behind an HTTP proxy. */}}
{{- include "skeinmq.objects" (list . "skeinmq.routes.yaml") -}}
{{- define "skeinmq.routes.yaml" -}}
{{- range $name, $target := merge (dict "admin" .Values.admin) .mq.listeners }}
{{- $service := print $.mq.name "-" $name }}
{{- $paths := dig "options" "paths" (list (ternary "/" "/mqtt" (or (eq $name "admin") (eq (toString .scheme) "http")))) . | default (list "/") }}
{{- if dig "ingress" "host" "" $target }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
{{ include "skeinmq.metadata" (dict "root" $ "name" $service "annotations" .ingress.annotations) }}
spec:
  {{- with .ingress.className }}
  ingressClassName: {{ . }}
  {{- end }}
  {{- with .ingress.tlsSecret }}
  tls: [{hosts: [{{ $target.ingress.host }}], secretName: {{ . }}}]
  {{- end }}
  rules:
    - host: {{ .ingress.host }}
      http:
        paths:
          {{- range $paths }}
          - path: {{ quote . }}
            pathType: Prefix
            backend: {service: {name: {{ $service }}, port: {name: {{ $name }}}}}
          {{- end }}
{{- end }}
{{- if dig "httpRoute" "parentRefs" list $target }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
{{ include "skeinmq.metadata" (dict "root" $ "name" $service "annotations" .httpRoute.annotations) }}
spec:
  parentRefs: {{- toYaml .httpRoute.parentRefs | nindent 4 }}
  {{- with .httpRoute.hostnames }}
  hostnames: {{- toYaml . | nindent 4 }}
  {{- end }}
  rules:
    - matches:
        {{- range $paths }}
        - path: {type: PathPrefix, value: {{ quote . }}}
        {{- end }}
      backendRefs: [{name: {{ $service }}, port: {{ dig "service" "port" .port $target }}}]
{{- end }}
{{- end }}
{{- end }}
