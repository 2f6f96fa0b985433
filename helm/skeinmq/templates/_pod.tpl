{{/* Parts of the broker's pod. */}}

{{/* OpenShift gives each namespace its own ids, and refuses others: (dict "root" $ "context" FIELDS) */}}
{{- define "skeinmq.podSecurity" -}}
{{- $openshift := .root.Values.openshift -}}
{{- if kindIs "string" $openshift }}{{ $openshift = .root.Capabilities.APIVersions.Has "security.openshift.io/v1" }}{{ end -}}
{{- ternary (omit .context "runAsUser" "runAsGroup" "fsGroup") .context $openshift | toYaml -}}
{{- end -}}

{{- define "skeinmq.spread" -}}
{{- if .Values.topologySpreadConstraints -}}
{{- toYaml .Values.topologySpreadConstraints -}}
{{- else -}}
{{- range $key := list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
- topologyKey: {{ $key }}
  maxSkew: 1
  whenUnsatisfiable: ScheduleAnyway
  labelSelector:
    matchLabels: {{- include "skeinmq.selector" $ | nindent 6 }}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Keys that 8d1647b does not know are variables: it warns of those, but refuses them in its file. */}}
{{- define "skeinmq.env" -}}
- name: SKEINMQ_NODE_ID
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
{{- $keys := dict "limits.when_node_full" "drop" }}
{{- if .Values.cluster.enabled }}
- name: POD_IP
  valueFrom: {fieldRef: {fieldPath: status.podIP}}
- {name: SKEINMQ_CLUSTER_ADVERTISE, value: "$(POD_IP):{{ .Values.cluster.port }}"}
{{- with .Values.cluster.zoneLabel }}
- name: SKEINMQ_NODE_ZONE
  valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ . }}']"}}
{{- end }}
{{- $_ := set $keys "cluster.kubernetes_statefulset" (include "skeinmq.fullname" .) }}
{{- $_ := set $keys "cluster.seeds" (printf "%s.%s:%v" (include "skeinmq.peers" .) (include "skeinmq.domain" .) .Values.cluster.port) }}
{{- $_ := set $keys "cluster.grace_period" (printf "%ds" (int .Values.drain.terminationGracePeriodSeconds)) }}
{{- $_ := set $keys "cluster.keep_connections" "true" }}
{{- end }}
{{- if include "skeinmq.usesApi" . }}{{ $_ := set $keys "cluster.kubernetes_account" "/etc/skeinmq/kubernetes" }}{{ end }}
{{- if include "skeinmq.usersByApi" . }}
{{- $_ := set $keys "user_secrets.file" "/etc/skeinmq/config/user-secrets.txt" }}
{{- $_ := set $keys "user_secrets.dir" "/etc/skeinmq/users" }}
{{- end }}
{{- range $key, $value := $keys }}
{{- $path := splitList "." $key }}
{{- if not (hasKey (get $.Values.config (first $path) | default dict) (last $path)) }}
- {name: SKEINMQ_{{ $key | replace "." "_" | upper }}, value: {{ quote $value }}}
{{- end }}
{{- end }}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "skeinmq.ports" -}}
{{- range $name, $listener := .Values.listeners }}
{{- if $listener.enabled }}
- {name: {{ $name }}, containerPort: {{ $listener.port }}}
{{- end }}
{{- end }}
{{- if .Values.cluster.enabled }}
- {name: cluster, containerPort: {{ .Values.cluster.port }}}
{{- end }}
- {name: admin, containerPort: {{ .Values.admin.port }}}
{{- end -}}

{{/* Sources of a volume, by the folder below /etc/skeinmq that they are mounted at, as YAML. Of an authority no private key is. */}}
{{- define "skeinmq.secretMounts" -}}
admin: [{secret: {name: {{ include "skeinmq.adminSecret" . | quote }}}}]
{{- with .Values.admin.usersSecret }}
users-token: [{secret: {name: {{ quote . }}}}]
{{- end }}
{{- if .Values.auth.enabled }}
auth: [{secret: {name: {{ include "skeinmq.authSecret" . | quote }}}}]
{{- end }}
{{- with and (not (include "skeinmq.usersByApi" .)) .Values.auth.users }}
users:
  {{- range . }}
  - secret: {name: {{ quote .secret }}, optional: true, items: [{key: {{ default "password" .key | quote }}, path: {{ quote .name }}}]}
  {{- end }}
{{- end }}
{{- with .Values.connectorSecret }}
connectors: [{secret: {name: {{ quote . }}}}]
{{- end }}
{{- range .Values.auth.secrets }}
secrets/{{ . }}: [{secret: {name: {{ quote . }}}}]
{{- end }}
{{- if include "skeinmq.headers" . }}
headers: [{secret: {name: {{ include "skeinmq.fullname" . }}-headers}}]
{{- end }}
{{- if include "skeinmq.clientTlsWanted" . }}
client-tls: [{secret: {name: {{ include "skeinmq.clientTlsSecret" . | quote }}}}]
{{- end }}
{{- range $name, $listener := .Values.listeners }}
{{- with and $listener.enabled (include "skeinmq.listenerTls" (dict "root" $ "listener" $listener) | fromJson) }}
{{- with .existingSecret }}
tls-{{ $name }}: [{secret: {name: {{ quote . }}}}]
{{- end }}
{{- range $kind, $from := dict "ca" .clientCa "crl" .crl }}
{{- if .secret }}
{{ $kind }}-{{ $name }}: [{secret: {name: {{ quote .secret }}, items: [{key: {{ quote .key }}, path: {{ quote .key }}}]}}]
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if and .Values.cluster.enabled (ne .Values.internalTls.mode "off") }}
node-tls: [{secret: {name: {{ include "skeinmq.nodeTlsSecret" . | quote }}}}]
{{- end }}
{{- if and .Values.cluster.enabled (not .Values.etcd.enabled) }}
{{- with .Values.etcd.external.tlsSecret }}
etcd-tls: [{secret: {name: {{ quote . }}}}]
{{- end }}
{{- with .Values.etcd.external.passwordSecret }}
etcd-password: [{secret: {name: {{ quote . }}}}]
{{- end }}
{{- end }}
{{- if include "skeinmq.usesApi" . }}
kubernetes:
  - serviceAccountToken: {path: token, expirationSeconds: 3600}
  - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
  - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
{{- end }}
{{- end -}}

{{- define "skeinmq.volumeName" -}}{{ regexReplaceAll "[./]" . "-" | trunc 63 | trimSuffix "-" }}{{- end -}}

{{- define "skeinmq.mounts" -}}
- {name: data, mountPath: /var/lib/skeinmq}
- {name: tmp, mountPath: /tmp}
- {name: config, mountPath: /etc/skeinmq/config, readOnly: true}
{{- if include "skeinmq.usersByApi" . }}
- {name: users, mountPath: /etc/skeinmq/users}
{{- end }}
{{- range $folder, $sources := include "skeinmq.secretMounts" . | fromYaml }}
- {name: {{ include "skeinmq.volumeName" $folder }}, mountPath: /etc/skeinmq/{{ $folder }}, readOnly: true}
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "skeinmq.volumes" -}}
- name: tmp
  emptyDir: {}
- name: config
  projected:
    sources:
      - downwardAPI: {items: [{path: skeinmq.yaml, fieldRef: {fieldPath: "metadata.annotations['skeinmq/skeinmq.yaml']"}}]}
      - configMap: {name: {{ include "skeinmq.access" . }}}
{{- if include "skeinmq.usersByApi" . }}
- name: users
  emptyDir: {medium: Memory, sizeLimit: 16Mi}
{{- end }}
{{- range $folder, $sources := include "skeinmq.secretMounts" . | fromYaml }}
- name: {{ include "skeinmq.volumeName" $folder }}
  projected: {defaultMode: 0440, sources: {{ toJson $sources }}}
{{- end }}
{{- if and (include "skeinmq.hasRestore" .) .Values.backup.claim }}
- name: backups
  persistentVolumeClaim: {claimName: {{ quote .Values.backup.claim }}}
{{- end }}
{{- if not .Values.persistence.enabled }}
- name: data
  emptyDir: {}
{{- end }}
{{- with .Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "skeinmq.storageClass" -}}
{{- if eq . "-" }}storageClassName: ""{{ else if . }}storageClassName: {{ quote . }}{{ end -}}
{{- end -}}

{{- define "skeinmq.backups" -}}{{ default "/var/backups" .Values.backup.s3.url }}{{- end -}}

{{/*
"true" if the pods have the init container `restore`. Clearing backup.restore only makes it idle: it goes when a new configuration or
image replaces the pods anyway. Without a view of the cluster (Argo CD) it stays with a bucket; a claim cannot stay in all pods for ever.
*/}}
{{- define "skeinmq.hasRestore" -}}
{{- $pod := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "skeinmq.fullname" .) | dig "spec" "template" dict -}}
{{- if .Values.backup.restore -}}
true
{{- else if not $pod -}}
{{- if .Values.backup.s3.url }}true{{ end -}}
{{- else if and (or .Values.backup.s3.url .Values.backup.claim) (eq (include "skeinmq.runningConfig" .) (include "skeinmq.config" .)) -}}
{{- $image := include "skeinmq.image" (dict "image" .Values.image "tag" .Chart.AppVersion) -}}
{{- range $pod.spec.initContainers }}{{ if and (eq .name "restore") (eq .image $image) }}true{{ end }}{{ end -}}
{{- end -}}
{{- end -}}

{{/* A container with skeinmqctl that reaches the backups; `env`: more variables. It ends inside its volumeMounts. */}}
{{- define "skeinmq.backupContainer" -}}
image: {{ include "skeinmq.image" (dict "image" .Values.image "tag" .Chart.AppVersion) }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{- toYaml .Values.securityContext | nindent 2 }}
resources: {{- toYaml .Values.backup.resources | nindent 2 }}
command: [skeinmqctl]
env:
  - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
{{- range .env }}
  - {{ toJson . }}
{{- end }}
{{- if .Values.backup.s3.url }}
  - {name: AWS_REGION, value: {{ quote .Values.backup.s3.region }}}
  - {name: AWS_ENDPOINT_URL, value: {{ quote .Values.backup.s3.endpoint }}}
envFrom: [{secretRef: {name: {{ quote .Values.backup.s3.secret }}}}]
{{- end }}
volumeMounts:
  {{- if .Values.backup.claim }}
  - {name: backups, mountPath: /var/backups}
  {{- end }}
{{- end -}}
