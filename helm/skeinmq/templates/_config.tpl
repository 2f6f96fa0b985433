{{/* The broker's configuration file. */}}

{{/* That of the StatefulSet that is there; empty: there is none. Older charts had it in the ConfigMap only. */}}
{{- define "skeinmq.runningConfig" -}}
{{- $full := include "skeinmq.fullname" . -}}
{{- $older := lookup "v1" "ConfigMap" .Release.Namespace $full | dig "data" "skeinmq.yaml" "" -}}
{{- $there := lookup "apps/v1" "StatefulSet" .Release.Namespace $full -}}
{{- dig "spec" "template" "metadata" "annotations" "skeinmq/skeinmq.yaml" $older $there | trim -}}
{{- end -}}

{{/* Endpoints of etcd, joined by commas. */}}
{{- define "skeinmq.etcdEndpoints" -}}
{{- if .Values.etcd.enabled -}}
{{- $etcd := include "skeinmq.etcd" . -}}
{{- $scheme := ternary "http" "https" (eq .Values.internalTls.mode "off") -}}
{{- $urls := list -}}
{{- range $i := until (int .Values.etcd.members) -}}
{{- $urls = append $urls (printf "%s://%s-%d.%s.%s:2379" $scheme $etcd $i $etcd (include "skeinmq.domain" $)) -}}
{{- end -}}
{{- join "," $urls -}}
{{- else -}}
{{- join "," .Values.etcd.external.endpoints -}}
{{- end -}}
{{- end -}}

{{- define "skeinmq.clusterConfig" -}}
name: {{ default (include "skeinmq.fullname" .) .Values.cluster.name | quote }}
listen: 0.0.0.0:{{ .Values.cluster.port }}
drain_timeout_ms: {{ .Values.drain.seconds }}s
copies: {{ .Values.cluster.copies }}
{{- if gt (int .Values.cluster.minCopies) (int .Values.cluster.copies) }}
{{- fail "cluster.minCopies: at most cluster.copies" }}
{{- else if gt (int .Values.cluster.minCopies) 1 }}
min_copies: {{ .Values.cluster.minCopies }}
{{- end }}
{{- if ne .Values.internalTls.mode "off" }}
ca_file: /etc/skeinmq/node-tls/ca.crt
cert_file: /etc/skeinmq/node-tls/tls.crt
key_file: /etc/skeinmq/node-tls/tls.key
{{- else }}
insecure: true
{{- end }}
{{- with include "skeinmq.lease" . }}
kubernetes: {{ . }}
kubernetes_account: /etc/skeinmq/kubernetes
{{- else }}
{{ include "skeinmq.etcdConfig" . }}
{{- end }}
{{- end -}}

{{- define "skeinmq.etcdConfig" -}}
etcd: {{ include "skeinmq.etcdEndpoints" . }}
{{- if and .Values.etcd.enabled (ne .Values.internalTls.mode "off") }}
etcd_ca_file: /etc/skeinmq/node-tls/ca.crt
etcd_cert_file: /etc/skeinmq/node-tls/tls.crt
etcd_key_file: /etc/skeinmq/node-tls/tls.key
{{- else if and (not .Values.etcd.enabled) .Values.etcd.external.tlsSecret }}
etcd_ca_file: /etc/skeinmq/etcd-tls/ca.crt
{{- if .Values.etcd.external.clientCertificate }}
etcd_cert_file: /etc/skeinmq/etcd-tls/tls.crt
etcd_key_file: /etc/skeinmq/etcd-tls/tls.key
{{- end }}
{{- end }}
{{- if and (not .Values.etcd.enabled) .Values.etcd.external.user }}
etcd_user: {{ quote .Values.etcd.external.user }}
etcd_password_file: /etc/skeinmq/etcd-password/password
{{- end }}
{{- end -}}

{{/* The key `authentication`, as JSON. The folder of users is there before the first one is, but not `forOldPods`. */}}
{{- define "skeinmq.authenticators" -}}
{{- $all := list -}}
{{- if .Values.auth.enabled }}{{ $all = append $all (dict "name" "users" "type" "password_file" "file" "/etc/skeinmq/auth/users.txt") }}{{ end -}}
{{- if or .Values.auth.users (and (include "skeinmq.usersByApi" .) (not .forOldPods)) -}}
{{- $all = append $all (dict "name" "user-secrets" "type" "password_file" "file" "/etc/skeinmq/users") -}}
{{- end -}}
{{- range .Values.auth.authenticators -}}
{{- $made := omit . "headers" -}}
{{- if and .headers .headers_file }}{{ fail (printf "auth.authenticators: %s: give either headers or headers_file" .name) }}{{ end -}}
{{- if .headers }}{{ $_ := set $made "headers_file" (print "/etc/skeinmq/headers/" .name) }}{{ end -}}
{{- $all = append $all $made -}}
{{- end -}}
{{- if .Values.auth.builtin -}}
{{- if not .Values.persistence.enabled }}{{ fail "auth.builtin: built-in users are kept on the volumes; it needs persistence.enabled" }}{{ end -}}
{{- $all = append $all (dict "name" "builtin" "type" "builtin") -}}
{{- end -}}
{{- $all | toJson -}}
{{- end -}}

{{/* clientTls as it holds for a listener, as JSON: (dict "root" $ "listener" FIELDS) */}}
{{- define "skeinmq.listenerTls" -}}
{{- if has .listener.scheme (list "tls" "wss") -}}
{{- $common := pick .root.Values.clientTls "clientCa" "crl" | deepCopy -}}
{{- /* The common list is not that of another authority. */ -}}
{{- if hasKey (dig "tls" "clientCa" dict .listener) "secret" }}{{ $_ := set $common.crl "secret" "" }}{{ end -}}
{{- mustMergeOverwrite $common (.listener.tls | default dict) | toJson -}}
{{- else }}{}{{ end -}}
{{- end -}}

{{/* One listener as the broker wants it: (dict "root" $ "name" NAME "listener" FIELDS) */}}
{{- define "skeinmq.listener" -}}
{{- $asked := list -}}
{{- range include "skeinmq.authenticators" .root | fromJsonArray }}{{ $asked = append $asked .name }}{{ end -}}
{{- if hasKey .listener "authentication" }}{{ $asked = .listener.authentication }}{{ end -}}
{{- $made := dict "name" .name "url" (printf "%s://0.0.0.0:%v" .listener.scheme .listener.port) -}}
{{- if $asked }}{{ $_ := set $made "authentication" $asked }}{{ end -}}
{{- with include "skeinmq.listenerTls" . | fromJson -}}
{{- $folder := ternary "client-tls" (print "tls-" $.name) (empty .existingSecret) -}}
{{- $_ := set $made "cert_file" (printf "/etc/skeinmq/%s/tls.crt" $folder) -}}
{{- $_ := set $made "key_file" (printf "/etc/skeinmq/%s/tls.key" $folder) -}}
{{- if .clientCa.secret -}}
{{- $_ := set $made "client_ca_file" (printf "/etc/skeinmq/ca-%s/%s" $.name .clientCa.key) -}}
{{- $_ := set $made "client_certificates" (ternary "required" "optional" .clientCa.required) -}}
{{- end -}}
{{- if .crl.secret }}{{ $_ := set $made "crl_file" (printf "/etc/skeinmq/crl-%s/%s" $.name .crl.key) }}{{ end -}}
{{- end -}}
{{- if and (eq .listener.scheme "ws") .root.Values.trustedProxies -}}
{{- $_ := set $made "forwarded_from" .root.Values.trustedProxies -}}
{{- end -}}
{{- mustMergeOverwrite $made (.listener.options | default dict) | toJson -}}
{{- end -}}

{{/*
What may wait on the volume: three quarters of it. The rest is for compaction, logs and storage.reserve_bytes. Beside its own queues and
outbox a pod keeps copies of the others'. Of a connector it has one copy at most, with as many bytes of dead letters. A release whose
quota of queues does not count copies keeps it: a lower one would cut what is queued.
*/}}
{{- define "skeinmq.diskLimits" -}}
{{- $mebibytes := include "skeinmq.mebibytes" .Values.persistence.size | float64 -}}
{{- $own := divf $mebibytes (ternary .Values.cluster.copies 1 .Values.cluster.enabled) -}}
{{- $before := include "skeinmq.runningConfig" . | fromYaml -}}
{{- $undivided := printf "%dMiB" (mulf $mebibytes 0.375 | int64) -}}
{{- $keeps := eq (dig "limits" "max_total_queued_bytes" "" $before | toString) $undivided -}}
max_total_queued_bytes: {{ mulf (ternary $mebibytes $own $keeps) 0.375 | int64 | max 1 | min 1048576 }}MiB
max_outbox_bytes: {{ mulf $own (ternary 0.25 0.125 (empty .Values.config.connectors)) | int64 | max 1 | min 1048576 }}MiB
{{- with .Values.config.connectors }}
max_connector_queued_bytes: {{ divf $mebibytes 16 (len .) | int64 | max 1 | min 1048576 }}MiB
{{- end }}
max_retained_bytes: {{ mulf $mebibytes 0.125 | int64 | max 1 | min 1048576 }}MiB
{{- end -}}

{{- define "skeinmq.config" -}}
{{- $made := dict -}}
{{- if .Values.persistence.enabled -}}
{{- $_ := set $made "data_dir" "/var/lib/skeinmq" -}}
{{- $_ := set $made "limits" (include "skeinmq.diskLimits" . | fromYaml) -}}
{{- end -}}
{{- $_ := set $made "admin" (dict "listen" (printf "0.0.0.0:%v" .Values.admin.port) "token_file" "/etc/skeinmq/admin/token") -}}
{{- if .Values.admin.usersSecret -}}
{{- if dig "admin" "tokens" "" .Values.config }}{{ fail "admin.usersSecret: config.admin.tokens would replace it; add the token there, with users: true" }}{{ end -}}
{{- $_ := set $made.admin "tokens" (list (dict "name" "users" "users" true "file" "/etc/skeinmq/users-token/token")) -}}
{{- end -}}
{{- if .Values.networkPolicy.enabled }}{{ $_ := set $made.admin "allow_plaintext" true }}{{ end -}}
{{- with .Values.trustedProxies }}{{ $_ := set $made.admin "forwarded_from" . }}{{ end -}}
{{- if .Values.cluster.enabled }}{{ $_ := set $made "cluster" (include "skeinmq.clusterConfig" . | fromYaml) }}{{ end -}}
{{- /* Only when it is set: 8d1647b refuses the key. A single node has a cluster version, too. */ -}}
{{- with .Values.cluster.version }}{{ $_ := set $made "cluster" (set ($made.cluster | default dict) "version" (int .)) }}{{ end -}}
{{- if .Values.connectorSecret }}{{ $_ := set $made "secrets_dir" "/etc/skeinmq/connectors" }}{{ end -}}
{{- $listeners := list -}}
{{- range $name, $listener := .Values.listeners -}}
{{- if $listener.enabled -}}
{{- $listeners = append $listeners (include "skeinmq.listener" (dict "root" $ "name" $name "listener" $listener) | fromJson) -}}
{{- end -}}
{{- end -}}
{{- $_ := set $made "listeners" $listeners -}}
{{- $authenticators := include "skeinmq.authenticators" . | fromJsonArray -}}
{{- if $authenticators }}{{ $_ := set $made "authentication" $authenticators }}{{ end -}}
{{- if .Values.auth.rules -}}
{{- $_ := set $made "authorization" (dict "file" "/etc/skeinmq/config/acl.yaml") -}}
{{- else if $authenticators -}}
{{- $_ := set $made "authorization" (dict "allow_without_rules" true) -}}
{{- end -}}
{{- mustMergeOverwrite $made (deepCopy .Values.config) | toYaml -}}
{{- end -}}

{{/*
The access rules. Where the values have none, pods of the revision before may still name the file: it then allows everything if the
new revision does, and else stays as it is.
*/}}
{{- define "skeinmq.rules" -}}
{{- $authorization := include "skeinmq.config" . | fromYaml | dig "authorization" (dict "allow_without_rules" true) -}}
{{- if .Values.auth.rules -}}
{{- toYaml .Values.auth.rules -}}
{{- else if and (eq (toString $authorization.allow_without_rules) "true") (not $authorization.file) -}}
default: allow
{{- else -}}
{{- $older := lookup "v1" "ConfigMap" .Release.Namespace (include "skeinmq.fullname" .) | dig "data" "acl.yaml" "default: deny" -}}
{{- lookup "v1" "ConfigMap" .Release.Namespace (include "skeinmq.access" .) | dig "data" "acl.yaml" $older | trim -}}
{{- end -}}
{{- end -}}
