{{- /* Helm renders this file first. */ -}}
{{- include "skeinmq.checkValuesAreComplete" . -}}
{{- $full := include "skeinmq.fullname" . -}}
{{- $host := printf "%s.%s" (include "skeinmq.peers" .) (include "skeinmq.domain" .) -}}
{{- $last := max 0 (sub (include "skeinmq.replicas" . | int) 1) -}}
{{- $plain := dict -}}
{{- range $name, $listener := .Values.listeners -}}
{{- if and $listener.enabled (eq $listener.scheme "tcp") (not $plain) }}{{ $plain = $listener }}{{ end -}}
{{- end -}}
{{- if $plain -}}
# A durable session subscribes at the first node and goes away, a message is published at the last one, and the session comes back for it there.
apiVersion: v1
kind: Pod
metadata:
  name: {{ $full }}-test
  labels: {{- include "skeinmq.labels" (dict "component" "test" "Values" .Values "Release" .Release "Chart" .Chart) | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    {{- $ids := dict "runAsNonRoot" true "runAsUser" 10003 "runAsGroup" 10003 }}
    {{- include "skeinmq.podSecurity" (dict "root" . "context" $ids) | nindent 4 }}
    seccompProfile: {type: RuntimeDefault}
  {{- with .Values.imagePullSecrets }}
  imagePullSecrets: {{- toYaml . | nindent 4 }}
  {{- end }}
  containers:
    - name: publish
      image: {{ include "skeinmq.image" (dict "image" .Values.tests.image "tag" "") }}
      imagePullPolicy: {{ .Values.tests.image.pullPolicy }}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
      command: [/bin/sh, -euc]
      args:
        - |
          set -- -p {{ $plain.port }} -q 1 -t skeinmq/helm-test
          {{- if or .Values.auth.enabled .Values.auth.users }}
          set -- "$@" -u "$USERNAME" -P "$PASSWORD"
          {{- end }}
          mosquitto_sub -h {{ $full }}-0.{{ $host }} "$@" -i helm-test -c -E
          mosquitto_pub -i helm-test-publisher -h {{ $full }}-{{ $last }}.{{ $host }} "$@" -m works
          got=$(mosquitto_sub -h {{ $full }}-{{ $last }}.{{ $host }} "$@" -i helm-test -c -C 1 -W 30)
          mosquitto_sub -h {{ $full }}-0.{{ $host }} "$@" -i helm-test -E
          [ "$got" = works ]
          echo "published at {{ $full }}-{{ $last }}, subscribed at {{ $full }}-0: $got"
      {{- if .Values.auth.enabled }}
      env:
        - name: USERNAME
          valueFrom: {secretKeyRef: {name: {{ include "skeinmq.authSecret" . }}, key: username}}
        - name: PASSWORD
          valueFrom: {secretKeyRef: {name: {{ include "skeinmq.authSecret" . }}, key: password}}
      {{- else if .Values.auth.users }}
      {{- $user := first .Values.auth.users }}
      env:
        - {name: USERNAME, value: {{ quote $user.name }}}
        - name: PASSWORD
          valueFrom: {secretKeyRef: {name: {{ $user.secret }}, key: {{ default "password" $user.key }}}}
      {{- end }}
      resources:
        requests: {cpu: 10m, memory: 16Mi}
        limits: {memory: 64Mi}
{{- end }}
