{{/* The keys of `config` that change without a new pod (docs/adr/0029-configuration-by-revision.md). */}}

{{/* What the broker takes in its definitions_file. */}}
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
{{- end -}}

{{/*
Sets .mq.config, the whole configuration, and its two parts: .mq.fixed belongs to a revision of the pods, and .mq.definitions
reloads. The second overrides the first, and the environment too. So a key that extraEnv names stays in the first.
*/}}
{{- define "skeinmq.divideConfig" -}}
{{- $v := .Values -}}
{{- $fixed := include "skeinmq.config" . | fromYaml -}}
{{- $given := deepCopy $v.config -}}
{{- $live := dict -}}
{{- $variables := toJson $v.extraEnv -}}

{{- /* Connectors take half of the outbox's room, unless a variable may have set it. */ -}}
{{- if and $v.persistence.enabled (or $given.connectors $given.targets) (not $v.envFrom) (not (contains "MAX_OUTBOX_BYTES" $variables)) -}}
  {{- $_ := set $live "limits" (dict "max_outbox_bytes" (include "skeinmq.eighthOfVolume" .)) -}}
{{- end -}}
{{- /* The chart's quota must not undercut a limit that the values give to one connector. */ -}}
{{- if and (contains "max_connector_queued_bytes" (toJson $given)) (not (contains "max_total_connector_bytes" (lower $variables))) -}}
  {{- $_ := mustMergeOverwrite $live (dict "limits" (dict "max_total_connector_bytes" "unlimited")) -}}
{{- end -}}

{{- range $key := include "skeinmq.reloadingKeys" . | fromYamlArray -}}
  {{- $path := splitList "." $key -}}
  {{- $from := ternary $given (get $given (first $path)) (empty (rest $path)) -}}
  {{- $isVariable := contains (printf `"SKEINMQ_%s"` (replace "." "_" $key | upper)) $variables -}}
  {{- if and (kindIs "map" $from) (hasKey $from (last $path)) (not $isVariable) -}}
    {{- $moved := pick $from (last $path) -}}
    {{- $_ := mustMergeOverwrite $live (ternary $moved (dict (first $path) $moved) (empty (rest $path))) -}}
    {{- $_ = unset $from (last $path) -}}
  {{- end -}}
{{- end -}}
{{- range list "limits" "presence" }}{{ if not (get $given .) }}{{ $_ := unset $given . }}{{ end }}{{ end -}}

{{- $fixed = mustMergeOverwrite $fixed $given -}}
{{- $whole := mustMergeOverwrite (deepCopy $fixed) $live -}}
{{- $reloads := and (ne (toString $v.configReload) "false") (not $given.definitions_file) (not (contains `"SKEINMQ_DEFINITIONS_FILE"` $variables)) -}}
{{- $_ := set .mq "config" $whole -}}
{{- $_ = set .mq "fixed" (ternary $fixed $whole $reloads) -}}
{{- $_ = set .mq "definitions" (ternary $live dict $reloads) -}}
{{- $_ = set .mq "reloads" $reloads -}}
{{- end -}}

{{/*
The name of the definitions in the ConfigMap. Pods with another image, configuration or other Secrets read another entry, so
they never get a key or a file name that is meant for their successors.
*/}}
{{- define "skeinmq.definitionsName" -}}
definitions-{{ list .mq.image .mq.fixed .mq.folders | toJson | sha256sum | trunc 8 }}.yaml
{{- end -}}

{{/* The entries of the ConfigMap: the new one, and unchanged those that running pods read. */}}
{{- define "skeinmq.definitionsEntries" -}}
{{- $mq := .mq -}}
{{- $stored := lookup "v1" "ConfigMap" $mq.namespace (print $mq.name "-access") | dig "data" dict -}}
{{- $pods := list (dig "spec" "template" dict $mq.running.set) (dig $mq.name list $mq.running.pods) | toJson -}}
{{- $entries := dict -}}
{{- range $name, $text := $stored -}}
  {{- if and (hasPrefix "definitions-" $name) (contains $name $pods) }}{{ $_ := set $entries $name $text }}{{ end -}}
{{- end -}}
{{- if $mq.reloads }}{{ $_ := set $entries (include "skeinmq.definitionsName" .) (print (toYaml $mq.definitions) "\n") }}{{ end -}}
{{- with $entries }}{{ toYaml . }}{{ end -}}
{{- end -}}
