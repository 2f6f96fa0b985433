{{/* Parts of Secrets and certificates. */}}

{{/*
A line of a password file: (dict "user" U "password" P "helm" VERSION), with one round of SHA-2. The same Secret has the password
in the clear, so a slow hash would protect nothing. The salt follows from the password: each upgrade gives the same line.
*/}}
{{- define "skeinmq.passwordLine" -}}
{{- $salt := printf "%s/%s" .user .password | sha256sum | trunc 16 -}}
{{- $letters := splitList "" "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/" -}}
{{- $text := print .password $salt -}}
{{- $format := "$salted$sha256$suffix" -}}
{{- $hash := sha256sum $text -}}
{{- /* Helm has SHA-512 from 3.16 on, and an older one refuses a template that names it. */ -}}
{{- if not (regexMatch `^v?3\.(\d|1[0-5])\b` .helm) -}}
  {{- $format = "$6" -}}
  {{- $hash = tpl "{{ sha512sum .text }}" (dict "text" $text) -}}
{{- end -}}
{{- /* The hash in base64: three hexadecimal digits are two letters. */ -}}
{{- $encoded := "" -}}
{{- range regexFindAll "..." (print $hash "00") -1 -}}
  {{- $bits := print "0x" . | int -}}
  {{- $encoded = print $encoded (index $letters (div $bits 64)) (index $letters (mod $bits 64)) -}}
{{- end -}}
{{ .user }}:{{ $format }}${{ b64enc $salt }}${{ if eq $format "$6" }}{{ $encoded }}=={{ else }}{{ trunc 43 $encoded }}={{ end }}
{{- end -}}

{{/*
The DNS names of the internal certificates, by Secret. A node is known by its pod's name. Each member of etcd is named,
since etcd looks the names up to see whether a peer's address is one of theirs.
*/}}
{{- define "skeinmq.certificates" -}}
{{ .mq.name }}-node-tls:
  {{- range until (int .Values.cluster.maxReplicas) }}
  - {{ $.mq.name }}-{{ . }}
  {{- end }}
  - "*.{{ .mq.peersHost }}"
{{- with .mq.etcd }}
{{ .name }}-tls: {{ prepend (values .members | sortAlpha) "localhost" | toJson }}
{{- end }}
{{- end -}}

{{/* Of a connector or an authenticator: the names of its fields that seem to hold a secret in the clear, with commas. */}}
{{- define "skeinmq.fieldsWithSecrets" -}}
{{- $named := "(?i)^[^:=]*(auth|key:|key\\.pem|token|secret|pass|cookie|signature|jaas)" -}}
{{- $url := "(?i)://[^/]*:[^/]*@|[?& ]([a-z_-]*(password|token|key|secret|sig|auth|code)|p)=|://[^/]+/.*[a-z0-9_]{20}" -}}
{{- $patterns := dict "password" "." "signing_secret" "." "url" $url "jwks_url" $url "headers" $named "properties" $named -}}
{{- $found := list -}}
{{- range $field, $pattern := $patterns -}}
  {{- $value := get $ $field -}}
  {{- $texts := list -}}
  {{- if kindIs "map" $value -}}
    {{- range $key, $each := $value }}{{ $texts = append $texts (print $key ": " $each) }}{{ end -}}
  {{- else if $value -}}
    {{- $texts = toStrings (ternary $value (list $value) (kindIs "slice" $value)) -}}
  {{- end -}}
  {{- range $texts -}}
    {{- if and (regexMatch $pattern .) (not (contains "${" .)) }}{{ $found = append $found $field }}{{ end -}}
  {{- end -}}
{{- end -}}
{{- uniq $found | join ", " -}}
{{- end -}}
