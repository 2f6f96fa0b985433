{{/* The keys of `config` that change without a new pod (docs/adr/0029-configuration-by-revision.md). */}}

{{/* What `skeinmqd --print-keys` marks as reloading. The second group needs definitions_trusted. */}}
{{- define "skeinmq.reloadingKeys" -}}
- auto_subscribe
- checks
- connectors
- presence.events
- queue_rules
- queues
- receipts
- stamps
- targets
- topic_limits
- limits.max_client_memory
- limits.max_connections
- limits.max_connector_queued_bytes
- limits.max_inflight
- limits.max_outbox_bytes
- limits.max_output_bytes
- limits.max_queued_bytes
- limits.max_queued_messages
- limits.max_retained_bytes
- limits.max_retained_messages
- limits.max_sessions
- limits.max_subscriptions
- limits.max_subscriptions_per_session
- limits.max_total_connector_bytes
- limits.max_total_queued_bytes
- limits.max_user_bytes
- limits.max_user_queued_percent
- limits.max_users
- limits.queue_drop
- limits.when_node_full
- bans
- formats
- log.level
- security.flapping_ban
- security.flapping_connects
- security.flapping_window
- security.require_client_id
- security.session_keeps_user
- security.user_name_is_client_id
- streams
- topic_metrics
{{- if .mq.trusted }}
- admin.definitions
- admin.oidc.audience
- admin.oidc.ca_file
- admin.oidc.client_id
- admin.oidc.issuer
- admin.oidc.name_claim
- admin.oidc.roles
- admin.oidc.roles_claim
- admin.oidc.scope
- admin.token_file
- admin.tokens
- authentication
- authorization.acl_format
- authorization.allow_without_rules
- authorization.file
- secrets_dir
- tenants.file
- tenants.list
- listeners[].authentication
- listeners[].authorization_file
- listeners[].cert_file
- listeners[].ciphers
- listeners[].ciphersuites
- listeners[].client_ca_file
- listeners[].client_certificates
- listeners[].connection_rate
- listeners[].connection_rate_per_source
- listeners[].crl_file
- listeners[].forwarded_from
- listeners[].key_file
- listeners[].key_password_file
- listeners[].max_message_bytes
- listeners[].origins
- listeners[].paths
- listeners[].proxy_from
- listeners[].psk_file
- listeners[].psk_hint
- listeners[].session_resumption
- listeners[].tls_min_version
- listeners[].tls_record_bytes
{{- end }}
{{- end -}}

{{/*
Sets .mq.config, the whole configuration, and its two parts: .mq.fixed belongs to a revision of the pods, and .mq.definitions
reloads. Variables override both.
*/}}
{{- define "skeinmq.divideConfig" -}}
{{- $v := .Values -}}
{{- $whole := include "skeinmq.config" . | fromYaml -}}
{{- $given := deepCopy $v.config -}}
{{- $variables := toJson $v.extraEnv -}}
{{- $ownFile := or $given.definitions_file (contains `"SKEINMQ_DEFINITIONS_FILE"` $variables) -}}
{{- $reloads := and (ne (toString $v.configReload) "false") (not $ownFile) -}}
{{- $eighth := and $v.persistence.enabled (include "skeinmq.eighthOfVolume" .) -}}
{{- $_ := set .mq "queueQuota" (dig "limits" "max_total_queued_bytes" "" $whole) -}}

{{- /* Connectors take half of the outbox's room. */ -}}
{{- if and $eighth (or $given.connectors $given.targets) }}{{ $_ = set $whole.limits "max_outbox_bytes" $eighth }}{{ end -}}

{{- /* During a rollout, pods of 5ea6ad70 would give each user only half of a quota that is set, and drop beyond it. */ -}}
{{- $newer := dict "max_user_queued_percent" 100 -}}
{{- /* The connectors' quota must not undercut a limit that the values give to one connector. */ -}}
{{- $limited := contains "max_connector_queued_bytes" (toJson $given) -}}
{{- $quota := and (not (lower $variables | regexMatch "max_(connector_queued|total_connector)_bytes")) $eighth -}}
{{- if $quota -}}
  {{- $_ = set $newer "max_total_connector_bytes" (ternary "unlimited" $quota $limited) -}}
{{- end -}}
{{- $_ = mustMergeOverwrite $whole (dict "limits" $newer) -}}

{{- range list "limits" "presence" }}{{ if not (get $given .) }}{{ $_ = unset $given . }}{{ end }}{{ end -}}
{{- /* skeinmq.checkValues refuses config.listeners. */ -}}
{{- $whole = mustMergeOverwrite $whole (omit $given "listeners") -}}
{{- /* After the merge, because a list of the values replaces the chart's. */ -}}
{{- with .mq.monitorFile -}}
  {{- $token := dict "name" "chart-monitor" "role" "read" "file" (print "/etc/skeinmq/" .) -}}
  {{- $_ = set $whole.admin "tokens" (append (default list $whole.admin.tokens) $token) -}}
{{- end -}}

{{- /* Pods that do not watch their files would go on with the old logins. */ -}}
{{- $unwatched := or (regexMatch `"watch":"?[^"t]` (toJson $given.reload)) (contains `"SKEINMQ_RELOAD_WATCH"` $variables) -}}
{{- $_ = set .mq "trusted" (and $reloads (not $unwatched)) -}}
{{- $fixed := deepCopy $whole -}}
{{- $live := dict -}}
{{- if .mq.trusted -}}
  {{- $_ = set $fixed "definitions_trusted" true -}}
  {{- $_ = set $live "listeners" $whole.listeners -}}
{{- end -}}
{{- range $key := ternary (include "skeinmq.reloadingKeys" . | fromYamlArray) list $reloads -}}
  {{- if hasPrefix "listeners[]." $key -}}
    {{- range $fixed.listeners }}{{ $_ = unset . (trimPrefix "listeners[]." $key) }}{{ end -}}
  {{- else -}}
    {{- include "skeinmq.moveKey" (list (splitList "." $key) $fixed $live) -}}
  {{- end -}}
{{- end -}}
{{- /* The proxies' addresses reload, but not whether a listener expects the PROXY header. */ -}}
{{- range $position, $listener := $live.listeners }}{{ if .proxy_from -}}
  {{- $_ = set (index $fixed.listeners $position) "proxy_from" (list "127.0.0.1") -}}
{{- end }}{{ end -}}
{{- $_ = set .mq "config" $whole -}}
{{- $_ = set .mq "fixed" $fixed -}}
{{- $_ = set .mq "definitions" $live -}}
{{- $_ = set .mq "reloads" $reloads -}}
{{- end -}}

{{/* (list PATH FROM TO) moves a key from one map to the other. */}}
{{- define "skeinmq.moveKey" -}}
{{- $path := first . -}}
{{- $from := index . 1 -}}
{{- $to := last . -}}
{{- $name := first $path -}}
{{- if not (hasKey $from $name) -}}
{{- else if not (rest $path) -}}
  {{- $_ := set $to $name (get $from $name) -}}
  {{- $_ = unset $from $name -}}
{{- else if kindIs "map" (get $from $name) -}}
  {{- $inner := dig $name dict $to -}}
  {{- include "skeinmq.moveKey" (list (rest $path) (get $from $name) $inner) -}}
  {{- if $inner }}{{ $_ := set $to $name $inner }}{{ end -}}
  {{- if not (get $from $name) }}{{ $_ := unset $from $name }}{{ end -}}
{{- end -}}
{{- end -}}

{{/*
The name of the definitions in the ConfigMap. Pods with another image, configuration or other volumes read another entry, so
they never get a key or a file name that is meant for their successors. No pod starts with an absent file of logins. So a file that
the check may skip also counts, and a rollout then stops at the first pod.
*/}}
{{- define "skeinmq.definitionsName" -}}
{{- $volumes := list .mq.folders .mq.usesApi .mq.usersByApi (default list .Values.extraVolumes)
  (default list .Values.extraVolumeMounts) -}}
{{- $unchecked := list -}}
{{- $logins := pick .mq.definitions "admin" "authentication" "authorization" "listeners" "secrets_dir" "tenants" -}}
{{- range include "skeinmq.namedFiles" $logins | fromJsonArray -}}
  {{- $file := trimPrefix "/etc/skeinmq/" . -}}
  {{- /* Values that generate no Secret are for a tool that cannot look any up. */ -}}
  {{- $lookedUp := and $.Values.secrets.generate (hasKey $.mq.folders (dir $file)) -}}
  {{- if not (or $lookedUp (has $file (list "config/acl.yaml" "config/tenants.yaml" "users"))) -}}
    {{- $unchecked = append $unchecked . -}}
  {{- end -}}
{{- end -}}
definitions-{{ list .mq.image .mq.fixed $volumes (uniq $unchecked | sortAlpha) | toJson | sha256sum | trunc 8 }}.yaml
{{- end -}}

{{/* The entries of the ConfigMap: the new one, and unchanged those that running pods read. */}}
{{- define "skeinmq.definitionsEntries" -}}
{{- $mq := .mq -}}
{{- $stored := dig "data" dict $mq.running.access -}}
{{- $pods := list (dig "spec" "template" dict $mq.running.set) (dig $mq.name list $mq.running.pods) | toJson -}}
{{- $entries := dict -}}
{{- range $name, $text := $stored -}}
  {{- if and (hasPrefix "definitions-" $name) (contains $name $pods) }}{{ $_ := set $entries $name $text }}{{ end -}}
{{- end -}}
{{- if $mq.reloads }}{{ $_ := set $entries (include "skeinmq.definitionsName" .) (print (toYaml $mq.definitions) "\n") }}{{ end -}}
{{- with $entries }}{{ toYaml . }}{{ end -}}
{{- end -}}
