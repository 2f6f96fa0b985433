{{/* Parts of pods. */}}

{{/* What all pods have: (dict "root" $ "security" CONTEXT "fields" FIELDS). Empty fields are left out. */}}
{{- define "skeinmq.podSpec" -}}
{{- /* OpenShift gives each namespace its own ids, and refuses others. */ -}}
{{- $openshift := .root.Values.openshift -}}
{{- if kindIs "string" $openshift }}{{ $openshift = .root.Capabilities.APIVersions.Has "security.openshift.io/v1" }}{{ end -}}
{{- $pullSecrets := list -}}
{{- range concat (default list .root.Values.imagePullSecrets) (default list (.root.Values.global).imagePullSecrets) -}}
  {{- $pullSecrets = append $pullSecrets (ternary (dict "name" .) . (kindIs "string" .)) | uniq -}}
{{- end -}}
enableServiceLinks: false
securityContext: {{ ternary (omit .security "runAsUser" "runAsGroup" "fsGroup") .security $openshift | toJson }}
{{- range $field, $value := set (default dict .fields) "imagePullSecrets" $pullSecrets }}{{ with $value }}
{{ $field }}: {{ toJson . }}
{{- end }}{{ end }}
{{- end -}}

{{/* The fields that put another pod on the brokers' machines. Rules that keep brokers apart would leave it no machine. */}}
{{- define "skeinmq.scheduling" -}}
{{- $fields := pick .Values "priorityClassName" "runtimeClassName" "nodeSelector" "tolerations" -}}
{{- set $fields "affinity" (pick (default dict .Values.affinity) "nodeAffinity") | toJson -}}
{{- end -}}

{{/* The volume of a pod that asks the admin API: `token`, and with TLS `ca.crt`. */}}
{{- define "skeinmq.adminVolume" -}}
- name: admin
  projected:
    sources:
      - secret: {name: {{ quote .mq.adminSecret }}, items: [{key: token, path: token}]}
      {{- with .Values.admin.tlsSecret }}
      - secret: {name: {{ quote . }}, items: [{key: ca.crt, path: ca.crt}]}
      {{- end }}
{{- end -}}

{{/*
The annotations for the value serviceMesh, as YAML: (list $) for any pod, (list $ "broker") for a node. A native sidecar starts before
the other containers, and ends after them. Links with their own mutual TLS bypass it.
*/}}
{{- define "skeinmq.meshAnnotations" -}}
{{- $v := (first .).Values -}}
{{- $mq := (first .).mq -}}
{{- $bypass := and (has "broker" .) $v.cluster.enabled $mq.tls -}}
{{- $outbound := print $v.cluster.port (ternary "" ",2379" (empty $mq.etcd)) -}}
{{- if eq (toString $v.serviceMesh) "istio" }}
sidecar.istio.io/nativeSidecar: "true"
  {{- if $bypass }}
traffic.sidecar.istio.io/excludeInboundPorts: "{{ $v.cluster.port }}"
traffic.sidecar.istio.io/excludeOutboundPorts: "{{ $outbound }}"
  {{- end }}
{{- else if $v.serviceMesh }}
config.alpha.linkerd.io/proxy-enable-native-sidecar: "true"
config.beta.linkerd.io/proxy-enable-native-sidecar: "true"
  {{- if $bypass }}
config.linkerd.io/skip-inbound-ports: "{{ $v.cluster.port }}"
config.linkerd.io/skip-outbound-ports: "{{ $outbound }}"
  {{- end }}
{{- end -}}
{{- end -}}

{{/* For pods with this selector. */}}
{{- define "skeinmq.spread" -}}
{{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
- topologyKey: {{ . }}
  maxSkew: 1
  whenUnsatisfiable: ScheduleAnyway
  labelSelector: {matchLabels: {{ toJson $ }}}
{{- end -}}
{{- end -}}

{{- define "skeinmq.storageClass" -}}
{{- if eq . "-" }}storageClassName: ""{{ else if . }}storageClassName: {{ quote . }}{{ end -}}
{{- end -}}

{{/* The variables of a broker. A key that `config` has gets none. */}}
{{- define "skeinmq.env" -}}
{{- $cluster := .Values.cluster -}}
- {name: SKEINMQ_NODE_ID, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
{{- $keys := dict }}
{{- if .mq.reloads }}
- {name: SKEINMQ_DEFINITIONS_FILE, value: /etc/skeinmq/config/{{ include "skeinmq.definitionsName" . }}}
{{- end }}
{{- if $cluster.enabled }}
  {{- $address := ternary "[$(POD_IP)]" "$(POD_IP)" .mq.ipv6 }}
- {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
- {name: SKEINMQ_CLUSTER_ADVERTISE, value: "{{ $address }}:{{ $cluster.port }}"}
- {name: SKEINMQ_NODE_MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
  {{- with and (not .mq.zoneLookup) $cluster.zoneLabel }}
- {name: SKEINMQ_NODE_ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ . }}']"}}}
  {{- end }}
  {{- $_ := set $keys "cluster.kubernetes_statefulset" .mq.name }}
  {{- $_ = set $keys "cluster.seeds" (printf "%s:%v" .mq.peersHost $cluster.port) }}
  {{- $_ = set $keys "cluster.grace_period" (printf "%ds" (int .Values.drain.terminationGracePeriodSeconds)) }}
  {{- $_ = set $keys "cluster.keep_connections" "true" }}
  {{- if eq (include "skeinmq.rebalance" .) "auto" }}{{ $_ = set $keys "cluster.rebalance" "auto" }}{{ end }}
  {{- with include "skeinmq.holdWills" . }}{{ $_ = set $keys "cluster.hold_wills_ms" . }}{{ end }}
{{- end }}
{{- if .mq.usesApi }}{{ $_ := set $keys "cluster.kubernetes_account" "/etc/skeinmq/kubernetes" }}{{ end }}
{{- if .mq.usersByApi }}
  {{- $_ := set $keys "user_secrets.file" "/etc/skeinmq/config/user-secrets.txt" }}
  {{- $_ = set $keys "user_secrets.dir" "/etc/skeinmq/users" }}
{{- end }}
{{- range $key, $value := $keys }}
  {{- $path := splitList "." $key }}
  {{- if not (hasKey (get $.mq.config (first $path) | default dict) (last $path)) }}
- {name: SKEINMQ_{{ $key | replace "." "_" | upper }}, value: {{ quote $value }}}
  {{- end }}
{{- end }}
{{- range .Values.extraEnv }}
- {{ toJson . }}
{{- end }}
{{- end -}}

{{/* Sources of a volume, by their folder below /etc/skeinmq. Of an authority no private key is mounted. */}}
{{- define "skeinmq.folders" -}}
{{- $v := .Values -}}
{{- $mq := .mq -}}
{{- $external := and $v.cluster.enabled (not $v.etcd.enabled) -}}
{{- $whole := dict "admin" $mq.adminSecret "users-token" $v.admin.usersSecret "connectors" $v.connectorSecret
  "admin-tls" $v.admin.tlsSecret "monitor-token" (and (hasPrefix "monitor-token/" $mq.monitorFile) $mq.monitorSecret)
  "auth" (and $v.auth.enabled $mq.authSecret)
  "headers" (and $mq.headers (print $mq.name "-headers"))
  "node-tls" (and $v.cluster.enabled $mq.tls (default (print $mq.name "-node-tls") $v.internalTls.nodeSecret))
  "etcd-tls" (and $external $v.etcd.external.tlsSecret)
  "etcd-password" (and $external $v.etcd.external.passwordSecret) -}}
{{- range $v.auth.secrets }}{{ $_ := set $whole (print "secrets/" .) . }}{{ end -}}
{{- range $name, $_ := $mq.listeners }}{{ with .certificates }}
  {{- $folder := ternary "client-tls" (print "tls-" $name) (empty .existingSecret) }}
  {{- $_ = set $whole $folder (default $mq.clientTlsSecret .existingSecret) }}
  {{- range $kind, $_ := dict "ca" .clientCa "crl" .crl }}{{ if .secret }}
{{ $kind }}-{{ $name }}: [{secret: {name: "{{ .secret }}", items: [{key: "{{ .key }}", path: "{{ .key }}"}]}}]
  {{- end }}{{ end }}
{{- end }}{{ end }}
{{- range $folder, $secret := $whole }}{{ if $secret }}
{{ $folder }}: [{secret: {name: {{ quote $secret }}}}]
{{- end }}{{ end }}
{{- with and (not $mq.usersByApi) $v.auth.users }}
users:
  {{- range . }}
  - secret:
      name: {{ quote .secret }}
      optional: true
      items: [{key: {{ default "password" .key | quote }}, path: {{ quote .name }}}]
  {{- end }}
{{- end }}
{{- end -}}

{{/* Volumes and their mounts for such folders, as YAML. */}}
{{- define "skeinmq.projected" -}}
{{- $volumes := list -}}
{{- $mounts := list -}}
{{- range $folder, $sources := . -}}
  {{- $name := regexReplaceAll "[./]" $folder "-" | trunc 63 | trimSuffix "-" -}}
  {{- $volumes = append $volumes (dict "name" $name "projected" (dict "defaultMode" 0440 "sources" $sources)) -}}
  {{- $mounts = append $mounts (dict "name" $name "mountPath" (print "/etc/skeinmq/" $folder) "readOnly" true) -}}
{{- end -}}
{{- dict "volumes" $volumes "mounts" $mounts | toYaml -}}
{{- end -}}

{{/* A container with skeinmqctl that reaches the backups: (dict "root" $ "mount" FIELDS "env" MORE). */}}
{{- define "skeinmq.backupContainer" -}}
{{- $v := .root.Values -}}
image: {{ .root.mq.image }}
imagePullPolicy: {{ $v.image.pullPolicy }}
securityContext: {{ toJson $v.securityContext }}
resources: {{ toJson $v.backup.resources }}
command: [skeinmqctl]
volumeMounts:
  {{- if $v.backup.claim }}
  - {name: backups, mountPath: /var/backups}
  {{- end }}
  {{- if $v.backup.s3.roleArn }}
  - {name: s3-identity, mountPath: /etc/skeinmq/s3-identity, readOnly: true}
  {{- end }}
  {{- if $v.backup.s3.caSecret }}
  - {name: s3-ca, mountPath: /etc/skeinmq/s3-ca, readOnly: true}
  {{- end }}
  - {{ .mount }}
env:
  - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
  {{- with .env }}
  - {{ . }}
  {{- end }}
{{- with and $v.backup.s3.url $v.backup.s3 }}
  - {name: AWS_REGION, value: {{ quote .region }}}
  - {name: AWS_ENDPOINT_URL, value: {{ quote .endpoint }}}
  {{- with .roleArn }}
  - {name: AWS_ROLE_ARN, value: {{ quote . }}}
  - {name: AWS_WEB_IDENTITY_TOKEN_FILE, value: /etc/skeinmq/s3-identity/token}
  {{- end }}
  {{- with .stsEndpoint }}
  - {name: AWS_ENDPOINT_URL_STS, value: {{ quote . }}}
  {{- end }}
  {{- if .caSecret }}
  - {name: AWS_CA_BUNDLE, value: /etc/skeinmq/s3-ca/ca.crt}
  {{- end }}
  {{- with .secret }}
envFrom: [{secretRef: {name: {{ quote . }}}}]
  {{- end }}
{{- end }}
{{- end -}}

{{/* The volumes of that container, from the value `backup`. */}}
{{- define "skeinmq.backupVolumes" -}}
{{- with .claim }}
- {name: backups, persistentVolumeClaim: {claimName: {{ quote . }}}}
{{- end }}
{{- if .s3.roleArn }}
- name: s3-identity
  projected: {sources: [{serviceAccountToken: {path: token, audience: {{ default "sts.amazonaws.com" .s3.audience | quote }}}}]}
{{- end }}
{{- with .s3.caSecret }}
- {name: s3-ca, secret: {secretName: {{ quote . }}, items: [{key: ca.crt, path: ca.crt}]}}
{{- end }}
{{- end -}}

{{/*
The listener of `helm test`, a plain one first; empty: none lets its pod in. That pod has a password, but no client
certificate, token or PROXY header, and it knows a private authority only from ca.crt.
*/}}
{{- define "skeinmq.testedListener" -}}
{{- $found := dict -}}
{{- range $name, $_ := .mq.listeners -}}
  {{- if include "skeinmq.admitsTest" (dict "root" $ "config" .config) -}}
    {{- $secret := dig "tls" "existingSecret" "" . | default $.mq.clientTlsSecret -}}
    {{- $data := and (eq .scheme "tls") (lookup "v1" "Secret" $.mq.namespace $secret).data -}}
    {{- if or (not $data) (get $data "ca.crt") }}{{ $_ = merge $found (dict .scheme $name) }}{{ end -}}
  {{- end -}}
{{- end -}}
{{- or $found.tcp $found.tls "" -}}
{{- end -}}

{{/* "true" if a password is enough for a listener: (dict "root" $ "config" ENTRY). With "ownLogin", any authenticator may know it. */}}
{{- define "skeinmq.admitsTest" -}}
{{- $users := ternary "users" "user-secrets" .root.Values.auth.enabled -}}
{{- $open := or .ownLogin .config.allow_anonymous (has $users (default list .config.authentication)) -}}
{{- $needsKey := and .config.psk_file (not .config.cert_file) -}}
{{- if and $open (not $needsKey) (not .config.proxy_from) (ne (toString .config.client_certificates) "required") }}true{{ end -}}
{{- end -}}

{{/* The variables with a test's login: (dict "root" $ "password" VARIABLE), and optionally "secret". Empty: the chart has no user. */}}
{{- define "skeinmq.testLogin" -}}
{{- $auth := .root.Values.auth -}}
{{- with or .secret (and $auth.enabled .root.mq.authSecret) }}
- {name: USERNAME, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: username}}}
- {name: {{ $.password }}, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: password}}}
{{- else }}{{ with default list $auth.users | first }}
- {name: USERNAME, value: {{ quote .name }}}
- {name: {{ $.password }}, valueFrom: {secretKeyRef: {name: {{ quote .secret }}, key: {{ default "password" .key | quote }}}}}
{{- end }}{{ end }}
{{- end -}}
