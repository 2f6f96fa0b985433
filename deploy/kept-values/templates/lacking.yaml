{{- /* Lists each value of `valuesOfRelease` (JSON) that the other values lack. It prints only names, because a value may be a secret.
Helm merges maps, and replaces everything else. */ -}}
{{- define "lacking" -}}
  {{- range $key, $value := .kept -}}
    {{- $given := ternary (get $.given $key) dict (hasKey $.given $key) -}}
    {{- if and $value (kindIs "map" $value) (kindIs "map" $given) -}}
      {{- include "lacking" (dict "kept" $value "given" $given "path" (print $.path $key ".")) -}}
    {{- else if not (hasKey $.given $key) -}}
      {{- printf "\n  - %q" (print $.path $key) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
lacking: {{- include "lacking" (dict "kept" (mustFromJson .Values.valuesOfRelease) "given" .Values "path" "") }}
