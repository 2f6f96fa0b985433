{{/* The value `patches`. */}}

{{/* (list $ TEMPLATE): the objects of that template, patched. .mq.patched gets the positions of the patches that were used. */}}
{{- define "skeinmq.objects" -}}
{{- $root := first . -}}
{{- include "skeinmq.load" $root -}}
{{- range $text := include (last .) $root | print "\n" | splitList "\n---\n" -}}
  {{- $object := and $root.Values.patches (print $text "\n" | fromYaml) | default dict -}}
  {{- $name := dig "metadata" "name" "" $object | trimSuffix $root.mq.hookSuffix -}}
  {{- range $position, $_ := $root.Values.patches -}}
    {{- if and (eq .kind (get $object "kind")) (eq $name (default $name .name)) -}}
      {{- include "skeinmq.merge" (list $object (deepCopy .merge)) -}}
      {{- $_ = set $root.mq.patched (toString $position) true -}}
      {{- $text = toYaml $object -}}
    {{- end -}}
  {{- end -}}
  {{- if trim $text }}{{ print "---\n" $text "\n" }}{{ end -}}
{{- end -}}
{{- end -}}

{{/* (list MAP PATCH). Helm's own merge cannot remove a field, and would replace all containers to change one. */}}
{{- define "skeinmq.merge" -}}
{{- $target := first . -}}
{{- range $field, $new := last . -}}
  {{- $old := get $target $field -}}
  {{- $key := and (kindIs "slice" $old) (kindIs "slice" $new) $new (include "skeinmq.mergeKey" (concat $old $new)) -}}
  {{- if kindIs "invalid" $new -}}
    {{- $_ := unset $target $field -}}
  {{- else if kindIs "map" $new -}}
    {{- if not (kindIs "map" $old) }}{{ $_ := set $target $field dict }}{{ end -}}
    {{- include "skeinmq.merge" (list (get $target $field) $new) -}}
  {{- else if $key -}}
    {{- range $entry := $new -}}
      {{- $match := dict -}}
      {{- range $old }}{{ if eq (get . $key | toString) (get $entry $key | toString) }}{{ $match = . }}{{ end }}{{ end -}}
      {{- if not $match }}{{ $old = append $old $match }}{{ end -}}
      {{- include "skeinmq.merge" (list $match $entry) -}}
    {{- end -}}
    {{- $_ := set $target $field $old -}}
  {{- else -}}
    {{- $_ := set $target $field $new -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* The field that tells the entries of a list apart, or nothing. Two mounts of one volume have the same name. */}}
{{- define "skeinmq.mergeKey" -}}
{{- $keys := list "mountPath" "name" -}}
{{- range $entry := . }}{{ range $keys -}}
  {{- if not (and (kindIs "map" $entry) (hasKey $entry .)) }}{{ $keys = without $keys . }}{{ end -}}
{{- end }}{{ end -}}
{{- first $keys | default "" -}}
{{- end -}}
