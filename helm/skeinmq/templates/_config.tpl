{{/* The broker's configuration. */}}

{{/*
Sets .mq.config with its parts (_definitions.tpl), .mq.rules (the text of acl.yaml), .mq.tenants (that of tenants.yaml) and .mq.listeners.
Those are the enabled listeners of the values, each
with `config`, its entry of the configuration, and `certificates`, which is clientTls as it holds for this listener.
*/}}
{{- define "skeinmq.loadConfig" -}}
{{- $mq := .mq -}}
{{- $_ := set $mq "authenticators" (include "skeinmq.authenticators" . | fromYamlArray) -}}
{{- $_ = set $mq "listeners" dict -}}
{{- range $name, $listener := deepCopy .Values.listeners }}{{ if .enabled -}}
  {{- if and (has .scheme (list "tls" "wss" "https")) (or (not (.options).psk_file) (hasKey . "tls")) -}}
    {{- $common := pick $.Values.clientTls "clientCa" "crl" | deepCopy -}}
    {{- /* The common revocation list is not that of another authority. */ -}}
    {{- if hasKey (dig "tls" "clientCa" dict .) "secret" }}{{ $_ = set $common.crl "secret" "" }}{{ end -}}
    {{- $_ = set . "certificates" (mustMergeOverwrite $common (default dict .tls)) -}}
  {{- end -}}
  {{- $made := include "skeinmq.listener" (dict "root" $ "name" $name "listener" .) | fromYaml -}}
  {{- $_ = set $mq.listeners $name (set . "config" (mustMergeOverwrite $made (default dict .options))) -}}
{{- end }}{{ end -}}
{{- include "skeinmq.divideConfig" . -}}

{{- /* Without rules in the values, pods of the revision before may still name the file. It then allows everything if
the new revision does, and else stays as it is. */ -}}
{{- $authorization := dig "authorization" (dict "allow_without_rules" true) $mq.config -}}
{{- $rules := "rules: [{allow: all}]" -}}
{{- if .Values.auth.rules -}}
  {{- $rules = toYaml .Values.auth.rules -}}
{{- else if or $authorization.file (ne (toString $authorization.allow_without_rules) "true") -}}
  {{- $older := dig "data" "acl.yaml" "default: deny" $mq.running.configMap -}}
  {{- $rules = dig "data" "acl.yaml" $older $mq.running.access -}}
{{- end -}}
{{- $_ = set $mq "rules" (trim $rules) -}}
{{- $tenants := list -}}
{{- range $name, $fields := .Values.tenants }}{{ $tenants = append $tenants (merge (dict "name" $name) $fields) }}{{ end -}}
{{- $_ = set $mq "tenants" (toYaml (dict "tenants" (dict "list" $tenants))) -}}
{{- end -}}

{{/* What the value `config` is merged over. */}}
{{- define "skeinmq.config" -}}
{{- $v := .Values -}}
{{- $mq := .mq -}}
admin:
  listen: "{{ $mq.anyAddress }}:{{ $v.admin.port }}"
  token_file: /etc/skeinmq/admin/token
  {{- if $v.admin.tlsSecret }}
  tls: {cert_file: /etc/skeinmq/admin-tls/tls.crt, key_file: /etc/skeinmq/admin-tls/tls.key}
  {{- end }}
  {{- if $v.admin.usersSecret }}
  tokens: [{name: users, users: true, file: /etc/skeinmq/users-token/token}]
  {{- end }}
  {{- if $v.networkPolicy.enabled }}
  allow_plaintext: true
  {{- end }}
  {{- with $v.trustedProxies }}
  forwarded_from: {{ toJson . }}
  {{- end }}
listeners:{{ if not $mq.listeners }} []{{ end }}
  {{- range $mq.listeners }}
  - {{ toJson .config }}
  {{- /* A socket serves one family. */}}
  {{- if $mq.secondFamily }}
  {{- $url := printf "%s://%s:%v" .scheme (ternary "0.0.0.0" "[::]" $mq.ipv6) .port }}
  - {{ merge (dict "name" (print .config.name "-" $mq.secondFamily) "url" $url) .config | toJson }}
  {{- end }}
  {{- end }}
{{- with $mq.authenticators }}
authentication: {{ toJson . }}
{{- end }}
{{- if $v.auth.rules }}
authorization: {file: /etc/skeinmq/config/acl.yaml}
{{- else if $mq.authenticators }}
authorization: {allow_without_rules: true}
{{- end }}
{{- if or $v.tenants (eq (dig "tenants" "file" "" $mq.running.config) "/etc/skeinmq/config/tenants.yaml") }}
tenants: {file: /etc/skeinmq/config/tenants.yaml}
{{- end }}
{{- if $v.connectorSecret }}
secrets_dir: /etc/skeinmq/connectors
{{- end }}
data_dir: /var/lib/skeinmq
{{- if $v.persistence.enabled }}
limits: {{- include "skeinmq.diskLimits" . | nindent 2 }}
{{- end }}
{{- if or $v.cluster.enabled $v.cluster.version }}
cluster:
  {{- with $v.cluster.version }}
  version: {{ int . }}
  {{- end }}
  {{- if $v.cluster.enabled }}{{ include "skeinmq.clusterConfig" . | nindent 2 }}{{ end }}
{{- end }}
{{- end -}}

{{- define "skeinmq.clusterConfig" -}}
{{- $cluster := .Values.cluster -}}
{{- $external := .Values.etcd.external -}}
name: {{ default .mq.name $cluster.name | quote }}
listen: "{{ .mq.anyAddress }}:{{ $cluster.port }}"
drain_timeout_ms: {{ .Values.drain.seconds }}s
{{- with $cluster.copies }}
copies: {{ int . }}
{{- end }}
{{- if gt (int $cluster.minCopies) 1 }}
min_copies: {{ $cluster.minCopies }}
{{- end }}
{{- if .mq.tls }}
ca_file: /etc/skeinmq/node-tls/ca.crt
cert_file: /etc/skeinmq/node-tls/tls.crt
key_file: /etc/skeinmq/node-tls/tls.key
{{- else }}
insecure: true
{{- end }}
{{- if .mq.lease }}
kubernetes: {{ .mq.name }}
kubernetes_account: /etc/skeinmq/kubernetes
{{- else if .mq.etcd }}
  {{- $urls := list }}
  {{- range .mq.etcd.members }}{{ $urls = append $urls (printf "%s://%s:2379" $.mq.etcd.scheme .) }}{{ end }}
etcd: {{ join "," $urls }}
  {{- if .mq.tls }}
etcd_ca_file: /etc/skeinmq/node-tls/ca.crt
etcd_cert_file: /etc/skeinmq/node-tls/tls.crt
etcd_key_file: /etc/skeinmq/node-tls/tls.key
  {{- end }}
{{- else }}
etcd: {{ join "," $external.endpoints | quote }}
  {{- if $external.tlsSecret }}
etcd_ca_file: /etc/skeinmq/etcd-tls/ca.crt
  {{- end }}
  {{- if and $external.tlsSecret $external.clientCertificate }}
etcd_cert_file: /etc/skeinmq/etcd-tls/tls.crt
etcd_key_file: /etc/skeinmq/etcd-tls/tls.key
  {{- end }}
  {{- with $external.user }}
etcd_user: {{ quote . }}
etcd_password_file: /etc/skeinmq/etcd-password/password
  {{- end }}
{{- end }}
{{- end -}}

{{/* The folder of users is there before the first user is, so that adding one replaces no pod. */}}
{{- define "skeinmq.authenticators" -}}
{{- /* First, because it passes on all other passwords and tokens. */}}
{{- with .Values.auth.serviceAccounts }}
{{- $accounts := list }}
{{- range . }}{{ $accounts = append $accounts (ternary . (print $.mq.namespace "/" .) (contains "/" .)) }}{{ end }}
- {name: service-accounts, type: kubernetes, audience: {{ default "skeinmq" $.Values.auth.audience | quote }}, accounts: {{ toJson $accounts }}
  {{- with $.Values.auth.jwksUrl }}, jwks_url: {{ quote . }}{{ end }}}
{{- end }}
{{- if .Values.auth.enabled }}
- {name: users, type: password_file, file: /etc/skeinmq/auth/users.txt}
{{- end }}
{{- if or .Values.auth.users .mq.usersByApi }}
- {name: user-secrets, type: password_file, file: /etc/skeinmq/users}
{{- end }}
{{- range .Values.auth.authenticators }}
{{- $made := omit . "headers" }}
{{- if .headers }}{{ $_ := set $made "headers_file" (print "/etc/skeinmq/headers/" .name) }}{{ end }}
- {{ toJson $made }}
{{- end }}
{{- if .Values.auth.builtin }}
- {name: builtin, type: builtin}
{{- end }}
{{- end -}}

{{/* (dict "root" $ "name" NAME "listener" FIELDS) */}}
{{- define "skeinmq.listener" -}}
{{- $all := list -}}
{{- range .root.mq.authenticators -}}
  {{- if ne (toString .type) "psk" }}{{ $all = append $all .name -}}
  {{- else if ($.listener.options).psk_file }}{{ $all = prepend $all .name }}{{ end -}}
{{- end -}}
name: {{ quote .name }}
url: {{ .listener.scheme }}://{{ .root.mq.anyAddress }}:{{ .listener.port }}
{{- with dig "authentication" $all .listener }}
authentication: {{ toJson . }}
{{- end }}
{{- with .listener.certificates }}
  {{- $folder := ternary "client-tls" (print "tls-" $.name) (empty .existingSecret) }}
cert_file: /etc/skeinmq/{{ $folder }}/tls.crt
key_file: /etc/skeinmq/{{ $folder }}/tls.key
  {{- if .clientCa.secret }}
client_ca_file: /etc/skeinmq/ca-{{ $.name }}/{{ .clientCa.key }}
client_certificates: {{ ternary "required" "optional" .clientCa.required }}
  {{- end }}
  {{- if .crl.secret }}
crl_file: /etc/skeinmq/crl-{{ $.name }}/{{ .crl.key }}
  {{- end }}
{{- end }}
{{- with and (has .listener.scheme (list "ws" "http")) .root.Values.trustedProxies }}
forwarded_from: {{ toJson . }}
{{- end }}
{{- end -}}

{{/*
What may wait on the volume: three quarters of it. The rest is for compaction, logs and storage.reserve_bytes. Beside
its own queues and outbox a pod keeps copies of the others'. A running quota of queues that counts fewer copies stays:
a lower one would cut what is queued. Connectors have a quota of their own (skeinmq.env), however many they are.
*/}}
{{- define "skeinmq.diskLimits" -}}
{{- $volume := include "skeinmq.mebibytes" .Values.persistence.size | float64 -}}
{{- $copies := include "skeinmq.sizedForCopies" . -}}
{{- $queues := divf (mulf $volume 0.375) $copies -}}
{{- $running := dig "limits" "max_total_queued_bytes" "" .mq.running.config | toString -}}
{{- $running = default (dig "metadata" "annotations" "skeinmq/queue-quota" "" .mq.running.access) $running -}}
{{- $running = regexFind "^[0-9]+MiB$" $running | trimSuffix "MiB" | float64 -}}
{{- if le $running (mulf $volume 0.375) }}{{ $queues = maxf $queues $running }}{{ end -}}
{{- $limits := dict "total_queued" $queues "retained" (divf $volume 8) "outbox" (divf $volume 4 $copies) "connector_queued" (divf $volume 16) -}}
{{- range $key, $mebibytes := $limits }}
max_{{ $key }}_bytes: {{ int64 $mebibytes | max 1 | min 1048576 }}MiB
{{- end }}
{{- end -}}

{{/* The connectors' quota. */}}
{{- define "skeinmq.eighthOfVolume" -}}
{{- $copies := include "skeinmq.sizedForCopies" . -}}
{{- divf (include "skeinmq.mebibytes" .Values.persistence.size) 8 $copies | int64 | max 1 | min 1048576 }}MiB
{{- end -}}

{{/*
The number of copies that the quotas allow for. Without cluster.copies, a new release has three, and one from 5ea6ad70
has two. A tool that only renders the chart cannot tell them apart, and must not lower the quotas of a running cluster.
*/}}
{{- define "skeinmq.sizedForCopies" -}}
{{- $running := .mq.running -}}
{{- $noted := dig "metadata" "annotations" "skeinmq/sized-for-copies" "" $running.access -}}
{{- $new := and $running.visible (not (or $running.exists (hasKey $running.claims .mq.name))) -}}
{{- $unset := ternary 3 (default 2 $noted) $new -}}
{{- ternary (default $unset .Values.cluster.copies) 1 .Values.cluster.enabled | int -}}
{{- end -}}
