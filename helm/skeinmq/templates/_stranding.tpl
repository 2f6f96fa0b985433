{{/* Upgrades that would leave the volumes behind, or that Kubernetes would refuse after Helm has changed other objects. */}}

{{/* Pods find their volumes by name, so a renamed release would start empty. Every release has a Service NAME-peers. */}}
{{- define "skeinmq.checkName" -}}
{{- $mq := .mq -}}
{{- $move := "To move the sessions, restore a backup into a new release (docs/kubernetes.md#backup-and-uninstall)." -}}
{{- $label := "app.kubernetes.io/name" -}}
{{- with and .Release.IsUpgrade (lookup "v1" "Service" $mq.namespace (print $mq.name "-peers")) -}}
  {{- $had := dig "metadata" "labels" $label "" . -}}
  {{- if and $had (ne $had (get $mq.selectors.broker $label)) (not (hasKey $mq.stuck $mq.name)) -}}
    {{- fail (printf "nameOverride: the pods of %s are selected by the name %s, which cannot change; keep it. %s" $mq.name $had $move) -}}
  {{- end -}}
{{- else }}{{ if .Release.IsUpgrade -}}
  {{- $found := false -}}
  {{- range $namespace := uniq (list $mq.namespace .Release.Namespace) }}{{ range (lookup "v1" "Service" $namespace "").items -}}
    {{- $name := trimSuffix "-peers" .metadata.name -}}
    {{- $labels := default dict .metadata.labels -}}
    {{- /* A parent chart can have this one twice, with two names. */ -}}
    {{- $sameChart := regexMatch (printf `^%s-\d+\.` $.Chart.Name) (get $labels "helm.sh/chart") -}}
    {{- $home := dig "metadata" "annotations" "meta.helm.sh/release-namespace" $.Release.Namespace . -}}
    {{- $sameRelease := and (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) (eq $home $.Release.Namespace) -}}
    {{- if and (ne $name .metadata.name) $sameChart $sameRelease -}}
      {{- $found = true -}}
      {{- if lookup "v1" "PersistentVolumeClaim" $namespace (printf "data-%s-0" $name) | dig "spec" "volumeName" "" -}}
        {{- fail (printf "this release is %s in namespace %s. As %s in %s it would start empty, so nothing was changed. %s %s"
          $name $namespace $mq.name $mq.namespace "Keep fullnameOverride, nameOverride and namespaceOverride as they were." $move) -}}
      {{- end -}}
    {{- end -}}
  {{- end }}{{ end -}}
  {{- $remains := or $found $mq.running.access $mq.running.configMap (hasKey $mq.running.claims $mq.name) -}}
  {{- if and .Chart.IsRoot .Values.persistence.enabled (not $remains) (include "skeinmq.deployedRevision" .) -}}
    {{- fail (printf "namespace %s has nothing of this release, so %s would start empty. %s %s" $mq.namespace $mq.name
      "Keep namespaceOverride as it was, or run `helm uninstall` to begin anew." $move) -}}
  {{- end -}}
{{- end }}{{ end -}}
{{- end -}}

{{/* Kubernetes changes no claim template. The quotas follow persistence.size, so the claims must, also without a StatefulSet. */}}
{{- define "skeinmq.checkVolumes" -}}
{{- include "skeinmq.checkClaims" (dict "root" $ "name" .mq.name "set" .mq.running.set
  "path" "persistence" "wanted" .Values.persistence) -}}
{{- if and .mq.etcd .mq.running.etcd -}}
  {{- $wanted := merge (dict "enabled" true "accessModes" (list "ReadWriteOnce")) .Values.etcd.persistence -}}
  {{- include "skeinmq.checkClaims" (dict "root" $ "name" .mq.etcd.name "set" .mq.running.etcd
    "path" "etcd.persistence" "wanted" $wanted) -}}
{{- end -}}
{{- end -}}

{{/* (dict "root" $ "name" STATEFULSET "set" RUNNING "path" VALUE "wanted" FIELDS) */}}
{{- define "skeinmq.checkClaims" -}}
{{- $mq := .root.mq -}}
{{- $wanted := .wanted -}}
{{- $stuck := hasKey $mq.stuck .name -}}
{{- $runs := and .set (not $stuck) -}}
{{- $template := and $runs (dig "spec" "volumeClaimTemplates" list .set | first) | default dict -}}
{{- $had := dig "spec" "resources" "requests" "storage" "" $template -}}
{{- $size := include "skeinmq.mebibytes" $wanted.size | float64 -}}
{{- $before := include "skeinmq.mebibytes" $had | float64 -}}

{{- $steps := list -}}
{{- range ternary (dig .name list $mq.running.claims) list (and $wanted.enabled (gt $size $before) | empty | not) -}}
  {{- $asked := dig "spec" "resources" "requests" "storage" $wanted.size . | include "skeinmq.mebibytes" -}}
  {{- $got := dig "status" "capacity" "storage" 0 . | include "skeinmq.mebibytes" -}}
  {{- if and (lt (maxf $asked $got) $size) (or (dig "spec" "volumeName" "" .) (not $stuck)) -}}
    {{- $patch := printf `'{"spec":{"resources":{"requests":{"storage":"%s"}}}}'` $wanted.size -}}
    {{- $steps = append $steps (printf "kubectl -n %s patch pvc %s -p %s" $mq.namespace .metadata.name $patch) -}}
  {{- end -}}
{{- end -}}

{{- $reasons := dict -}}
{{- if or $steps (and $template $wanted.enabled (gt $size $before)) -}}
  {{- $_ := set $reasons "size" (print "the release's volumes are smaller than " $wanted.size
    ". The StorageClass needs allowVolumeExpansion.") -}}
{{- end -}}
{{- if or (not $runs) (contains `"volumeClaimTemplates"` (toJson .root.Values.patches)) -}}
{{- else if and $template (not $wanted.enabled) -}}
  {{- $_ := set $reasons "enabled" "the release has volumes. Without them, its sessions end with the pods." -}}
{{- else if and $wanted.enabled (not $template) -}}
  {{- $_ := set $reasons "enabled" "the release has no volumes." -}}
{{- else if $template -}}
  {{- $class := ternary (default "-" $template.spec.storageClassName) "" (hasKey $template.spec "storageClassName") -}}
  {{- $fields := dict "storageClass" $class "accessModes" $template.spec.accessModes "annotations" $template.metadata.annotations -}}
  {{- range $field, $value := $fields }}{{ if ne (default "" $value | toJson) (get $wanted $field | default "" | toJson) -}}
    {{- $_ := set $reasons $field (printf "it was %s. Only new volumes get the new value."
      (ternary "empty" (toJson $value) (empty $value))) -}}
  {{- end }}{{ end -}}
{{- end -}}

{{- if and $wanted.enabled (lt $size $before) -}}
  {{- fail (printf "%s.size: got %s, but volumes cannot shrink; keep %s" .path $wanted.size $had) -}}
{{- else if $reasons -}}
  {{- $lines := list -}}
  {{- range $field, $reason := $reasons }}{{ $lines = append $lines (printf "%s.%s: %s" $.path $field $reason) }}{{ end -}}
  {{- if $runs }}{{ $steps = append $steps (printf "kubectl -n %s delete statefulset %s --cascade=orphan" $mq.namespace .name) }}{{ end -}}
  {{- fail (print (join "\n" $lines) "\nNothing was changed. Keep the earlier values, or run these commands, which stop no pod, and then "
    "repeat this one.\n\n    " (join " &&\n    " $steps) "\n\nSee \"Change the volumes\" in docs/kubernetes.md.") -}}
{{- end -}}
{{- end -}}
