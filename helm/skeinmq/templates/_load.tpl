{{/*
Each file begins with "skeinmq.load", most through "skeinmq.objects" (_patch.tpl). It checks the values, and computes once what several
files need:

  .mq            names and switches (skeinmq.names), selectors, labels, replicas and digest
  .mq.running    what the cluster has of this release (_upgrade.tpl); empty for a tool that only renders the chart
  .mq.listeners, .mq.config, .mq.rules    the broker's configuration (_config.tpl, _definitions.tpl)
  .mq.folders    the Secrets that a broker mounts (_pod.tpl)
*/}}
{{- define "skeinmq.load" -}}
{{- if not (hasKey .Values "backup") -}}
  {{- $flag := "--reset-then-reuse-values (Helm 3.14)" -}}
  {{- fail (printf "the values are those of an older chart: use %s instead of --reuse-values" $flag) -}}
{{- else if not .mq -}}
  {{- $mq := include "skeinmq.names" . | fromYaml -}}
  {{- $_ := set . "mq" $mq -}}
  {{- include "skeinmq.loadRunning" . -}}
  {{- include "skeinmq.loadConfig" . -}}
  {{- $_ = set $mq "folders" (include "skeinmq.folders" . | fromYaml) -}}
  {{- /* It changes with the values, but tells nothing of passwords. */ -}}
  {{- $inputs := list .Chart.Version (omit .Values "auth" "admin") $mq.config $mq.rules $mq.folders -}}
  {{- $_ = set $mq "digest" (toJson $inputs | sha256sum | trunc 8) -}}
  {{- /* A Pod cannot change. Helm replaces its hooks; `kubectl apply` needs a new name. */ -}}
  {{- $_ = set $mq "hookSuffix" (ternary "" (print "-" $mq.digest) $mq.running.visible) -}}
  {{- include "skeinmq.planUpgrade" . -}}
  {{- /* The values first: a mistake in them must show before nodes are stopped. */ -}}
  {{- range list "Values" "Listeners" "Name" "OldRelease" "Coordinator" "Volumes" -}}
    {{- include (print "skeinmq.check" .) $ -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{- define "skeinmq.names" -}}
{{- $v := .Values -}}
{{- $name := include "skeinmq.fullname" . -}}
{{- $namespace := include "skeinmq.namespace" . -}}
{{- $domain := printf "%s.svc.%s" $namespace $v.clusterDomain -}}
{{- $families := default (list "IPv4") $v.ipFamilies -}}
{{- /* Only an account of this release gets the right to read the Secrets of auth.users. */ -}}
{{- $ownRole := and $v.rbac.create $v.serviceAccount.create -}}
{{- $usersByApi := and (or $v.auth.enabled $v.auth.users) (not $v.auth.mountUsers) $ownRole | empty | not -}}
name: "{{ $name }}"
namespace: "{{ $namespace }}"
peersHost: {{ $name }}-peers.{{ $domain }}
{{- /* global.imageRegistry replaces only a default. deploy/release.sh writes the annotation. */}}
{{- $mirror := ($v.global).imageRegistry | default "" | trimSuffix "/" }}
{{- $registry := or $v.image.registry $mirror (index .Chart.Annotations "skeinmq/registry") }}
registry: "{{ $registry }}"
image: "{{ include "skeinmq.image" (merge (dict) $v.image (dict "tag" .Chart.AppVersion "registry" $registry)) }}"
{{- /* --reuse-values brings no defaults for values that the release's chart lacked. */}}
{{- $curl := merge (dict) (dig "zoneLookup" "image" dict $v.cluster | default dict)
  (dict "registry" "docker.io" "repository" "curlimages/curl" "tag" "8.11.1") }}
{{- range $part, $image := dict "etcd" $v.etcd.image "tests" $v.tests.image "zone" $curl | deepCopy }}
  {{- $default := ternary "quay.io" "docker.io" (eq $part "etcd") }}
  {{- if and $mirror (eq (default $default $image.registry) $default) }}{{ $_ := set $image "registry" $mirror }}{{ end }}
{{ $part }}Image: "{{ include "skeinmq.image" $image }}"
{{- end }}
adminHost: {{ $name }}-admin.{{ $namespace }}.svc
adminScheme: {{ if or $v.admin.tlsSecret (($v.config.admin).tls).cert_file }}https{{ else }}http{{ end }}
account: "{{ default (ternary $name "default" $v.serviceAccount.create) $v.serviceAccount.name }}"
authSecret: "{{ default (print $name "-auth") $v.auth.existingSecret }}"
adminSecret: "{{ default (print $name "-admin") $v.admin.existingSecret }}"
{{- /* The Secret that each monitor sends. Only a token sees tenants, but a monitor whose namespace lacks its Secret scrapes nothing. */}}
{{- $canMake := or $v.secrets.generate (not $v.admin.existingSecret) }}
{{- $reader := or $v.admin.monitorSecret (and $canMake (print $name "-monitor-token")) "" }}
{{- $readers := list }}
monitorTokens:
  {{- range $kind, $_ := pick $v "serviceMonitor" "podMonitor" }}
  {{- $home := default $namespace .namespace }}
  {{- $reads := and .enabled (not .tokenSecret) (or (eq $home $namespace) (eq (toString ($v.config.admin).metrics) "token")) }}
  {{- if and $reads $reader }}{{ $readers = append $readers $home }}{{ end }}
  {{- $copy := and (ne $home $namespace) $canMake (not $v.admin.monitorSecret) (print $name "-scrape-token") }}
  {{- if and $reads (not $reader) (eq (toString ($v.config.admin).metrics) "token") }}
    {{- fail (printf "%s: with config.admin.metrics: token and secrets.generate: false, set admin.monitorSecret" $kind) }}
  {{- end }}
  {{ $kind }}: "{{ or .tokenSecret (and $reads (or $copy $reader)) "" }}"
  {{- end }}
monitorSecret: "{{ if or $readers $v.admin.monitorSecret }}{{ $reader }}{{ end }}"
{{- /* The file of the token with the role `read`. The chart's own admin Secret always has it, so a first monitor replaces no pod. */}}
{{- if not (or $v.admin.existingSecret $v.admin.monitorSecret (hasKey (default dict $v.config.admin) "token_file")) }}
monitorFile: admin/monitor-token
{{- else }}
monitorFile: "{{ if or $readers $v.admin.monitorSecret }}monitor-token/token{{ end }}"
{{- end }}
monitorNamespaces: {{ without $readers $namespace | uniq | toJson }}
clientTlsSecret: "{{ default (print $name "-client-tls") $v.clientTls.existingSecret }}"
backups: {{ default "/var/backups" $v.backup.s3.url | quote }}
backupDeadline: "{{ default 14400 $v.backup.deadlineSeconds | int }}"
ipv6: {{ eq (first $families) "IPv6" }} # the family of a pod's own address
secondFamily: "{{ rest $families | join "" | lower }}"
anyAddress: "{{ ternary "[::]" "0.0.0.0" (eq (first $families) "IPv6") }}"
tls: {{ ne $v.internalTls.mode "off" }}
lease: {{ and $v.cluster.enabled (eq $v.coordinator "kubernetes") }}
zoneLookup: {{ and $v.cluster.enabled ($v.cluster.zoneLookup).enabled | empty | not }}
usersByApi: {{ $usersByApi }}
{{- $podLogins := or $v.auth.serviceAccounts (toJson $v.auth.authenticators | contains `"type":"kubernetes"`) }}
usesApi: {{ or $v.cluster.enabled $usersByApi $podLogins | empty | not }}
keepsVolumes: {{ and $v.persistence.enabled (ne (dig "whenDeleted" "" $v.persistence.retention) "Delete") }}
{{- if and $v.cluster.enabled (eq $v.coordinator "etcd") $v.etcd.enabled }}
etcd:
  name: {{ $name }}-etcd
  host: {{ $name }}-etcd.{{ $domain }}
  scheme: {{ ternary "http" "https" (eq $v.internalTls.mode "off") }}
  members:
    {{- range until (int $v.etcd.members) }}
    {{ $name }}-etcd-{{ . }}: {{ $name }}-etcd-{{ . }}.{{ $name }}-etcd.{{ $domain }}
    {{- end }}
{{- end }}
patched: {}
irreversible: {} # reasons against a rollback, each with its revision (_rollback.tpl)
headers: # the data of the Secret NAME-headers
  {{- range $v.auth.authenticators }}{{ if .headers }}
  {{ quote .name }}: {{ join "\n" .headers | b64enc | quote }}
  {{- end }}{{ end }}
selectors:
  {{- range list "broker" "etcd" "backup" "check" "test" }}
  {{ . }}:
    app.kubernetes.io/name: "{{ default $.Chart.Name $v.nameOverride | trunc 63 }}"
    app.kubernetes.io/instance: "{{ $.Release.Name }}"
    app.kubernetes.io/component: {{ . }}
  {{- end }}
labels:
  app.kubernetes.io/version: "{{ .Chart.AppVersion }}"
  app.kubernetes.io/managed-by: {{ .Release.Service }}
  helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* These four also serve extraObjects. */}}
{{- define "skeinmq.namespace" }}{{ default .Release.Namespace .Values.namespaceOverride }}{{ end -}}
{{- define "skeinmq.fullname" -}}
{{- $name := default .Chart.Name .Values.nameOverride -}}
{{- $full := ternary .Release.Name (printf "%s-%s" .Release.Name $name) (contains $name .Release.Name) -}}
{{- default $full .Values.fullnameOverride | trunc 45 | trimSuffix "-" -}}
{{- end -}}
{{- define "skeinmq.selector" }}{{ toYaml .mq.selectors.broker }}{{ end -}}
{{- define "skeinmq.labels" }}{{ merge (dict) .mq.selectors.broker .Values.commonLabels .mq.labels | toYaml }}{{ end -}}

{{/* (dict "root" $ "name" NAME), and optionally "component", "namespace", "labels", "annotations". */}}
{{- define "skeinmq.metadata" -}}
{{- $mq := .root.mq -}}
{{- $selector := get $mq.selectors (default "broker" .component) -}}
metadata:
  name: {{ quote .name }}
  namespace: {{ default $mq.namespace .namespace | quote }}
  labels: {{- merge (dict) $selector (default dict .labels) .root.Values.commonLabels $mq.labels | toYaml | nindent 4 }}
  {{- with merge (dict) (default dict .annotations) (default dict .root.Values.commonAnnotations) }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end -}}

{{- define "skeinmq.image" -}}
{{ with .registry }}{{ . }}/{{ end }}{{ .repository }}{{ with .digest }}@{{ . }}{{ else }}:{{ .tag }}{{ end }}
{{- end -}}

{{/* A quantity in MiB. */}}
{{- define "skeinmq.mebibytes" -}}
{{- $units := dict "" 1.0 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 -}}
{{- $unit := regexFind "[A-Za-z]*$" (toString .) -}}
{{- divf (mulf (trimSuffix $unit (toString .) | float64) (get $units $unit)) 1048576 -}}
{{- end -}}
