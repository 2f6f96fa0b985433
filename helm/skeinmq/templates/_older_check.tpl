{{/*
The files of the check for an image that may lack --skip-absent-files. --print-config checks every key of skeinmq.yaml, which has no
credentials because it is written to the log. --check-config reads without-files.yaml, the parts that need no file of others.
*/}}
{{- define "skeinmq.filesOfOlderCheck" -}}
{{- $printed := deepCopy .mq.config -}}
{{- $fileless := pick .mq.config "bans" "checks" "limits" "data_dir" -}}
{{- if .Values.auth.rules }}{{ $_ := set $fileless "authorization" (dict "file" "/etc/skeinmq/config/acl.yaml") }}{{ end -}}
{{- range .mq.config.connectors -}}
  {{- if not (or .target (regexMatch `_file"|\$\{` (toJson .))) -}}
    {{- $_ := set $fileless "connectors" (append (default list $fileless.connectors) .) -}}
  {{- end -}}
{{- end -}}
{{- range $connector := concat (default list $printed.connectors) (default list $printed.targets) -}}
  {{- range list "password" "signing_secret" "headers" "properties" }}{{ $_ := unset $connector . }}{{ end -}}
  {{- with .url -}}
    {{- $_ := set $connector "url" (regexReplaceAll `^(\w+://)([^/@]*@)?([^/?]*).*` (toString .) "${1}${3}") -}}
  {{- end -}}
{{- end -}}
{{- range $printed.authentication }}{{ if eq (toString .type) "postgres" -}}
  {{- $_ := set (unset . "password") "url" (regexReplaceAll `://.*` (default "" .url) "://hidden") -}}
{{- end }}{{ end -}}
{{- dict "skeinmq.yaml" (toYaml $printed) "without-files.yaml" (toYaml $fileless) | toJson -}}
{{- end -}}
