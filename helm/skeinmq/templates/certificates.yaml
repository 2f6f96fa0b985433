{{- $full := include "skeinmq.fullname" . -}}
{{- if and .Values.cluster.enabled (eq .Values.internalTls.mode "certManager") -}}
{{- $manager := .Values.internalTls.certManager -}}
{{- $issuer := $manager.issuerRef -}}
{{- if not $issuer }}
{{- $issuer = dict "name" (printf "%s-ca" $full) "kind" "Issuer" }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $full }}-self-signed
  labels: {{- include "skeinmq.labels" . | nindent 4 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $full }}-ca
  labels: {{- include "skeinmq.labels" . | nindent 4 }}
spec:
  isCA: true
  commonName: {{ $full }}-ca
  secretName: {{ $full }}-ca
  duration: 87600h
  privateKey: {algorithm: ECDSA, size: 256}
  issuerRef: {name: {{ $full }}-self-signed, kind: Issuer}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $full }}-ca
  labels: {{- include "skeinmq.labels" . | nindent 4 }}
spec:
  ca: {secretName: {{ $full }}-ca}
{{- end }}
{{- $wanted := dict (printf "%s-node-tls" $full) (include "skeinmq.nodeNames" .) }}
{{- if include "skeinmq.bundledEtcd" . }}{{ $_ := set $wanted (printf "%s-etcd-tls" $full) (include "skeinmq.etcdNames" .) }}{{ end }}
{{- range $name, $names := $wanted }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  labels: {{- include "skeinmq.labels" $ | nindent 4 }}
spec:
  secretName: {{ $name }}
  dnsNames: {{- fromJsonArray $names | toYaml | nindent 4 }}
  ipAddresses: [127.0.0.1]
  duration: {{ $manager.duration }}
  renewBefore: {{ $manager.renewBefore }}
  privateKey: {algorithm: ECDSA, size: 256}
  usages: [digital signature, server auth, client auth]
  issuerRef: {{- toYaml $issuer | nindent 4 }}
{{- end }}
{{- end }}
{{- with .Values.clientTls.certManager }}
{{- if .enabled }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $full }}-client-tls
  labels: {{- include "skeinmq.labels" $ | nindent 4 }}
spec:
  secretName: {{ include "skeinmq.clientTlsSecret" $ }}
  dnsNames: {{- toYaml .dnsNames | nindent 4 }}
  duration: {{ .duration }}
  renewBefore: {{ .renewBefore }}
  usages: [digital signature, server auth]
  issuerRef: {{- toYaml .issuerRef | nindent 4 }}
{{- end }}
{{- end }}
