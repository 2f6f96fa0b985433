{{- include "skeinmq.objects" (list . "skeinmq.certificates.yaml") -}}
{{- define "skeinmq.certificates.yaml" -}}
{{- $full := .mq.name -}}
{{- if and .Values.cluster.enabled (eq .Values.internalTls.mode "certManager") -}}
{{- $manager := .Values.internalTls.certManager -}}
{{- $issuer := $manager.issuerRef -}}
{{- if not $issuer }}
{{- $issuer = dict "name" (printf "%s-ca" $full) "kind" "Issuer" }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
{{ include "skeinmq.metadata" (dict "root" $ "name" (print $full "-self-signed")) }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "skeinmq.metadata" (dict "root" $ "name" (print $full "-ca")) }}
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
{{ include "skeinmq.metadata" (dict "root" $ "name" (print $full "-ca")) }}
spec:
  ca: {secretName: {{ $full }}-ca}
{{- end }}
{{- range $name, $names := include "skeinmq.certificates" . | fromYaml }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "skeinmq.metadata" (dict "root" $ "name" $name) }}
spec:
  secretName: {{ $name }}
  dnsNames: {{- toYaml $names | nindent 4 }}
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
{{ include "skeinmq.metadata" (dict "root" $ "name" (print $full "-client-tls")) }}
spec:
  secretName: {{ quote $.mq.clientTlsSecret }}
  dnsNames: {{- toYaml .dnsNames | nindent 4 }}
  duration: {{ .duration }}
  renewBefore: {{ .renewBefore }}
  usages: [digital signature, server auth]
  issuerRef: {{- toYaml .issuerRef | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
