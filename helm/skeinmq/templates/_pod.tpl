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

{{- define "skeinmq.env" -}}
- name: SKEINMQ_NODE_ID
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
{{- if .Values.cluster.enabled }}
- name: SKEINMQ_CLUSTER_ADVERTISE
  value: $(SKEINMQ_NODE_ID).{{ include "skeinmq.peers" . }}.{{ include "skeinmq.domain" . }}:{{ .Values.cluster.port }}
{{- with .Values.cluster.zoneLabel }}
- name: SKEINMQ_NODE_ZONE
  valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ . }}']"}}
{{- end }}
{{- end }}
{{- /* Not in the file: pods of 8d1647b read that during an upgrade, and refuse the key. */}}
{{- if not (or (dig "limits" "when_node_full" "" .Values.config) (get .Values.config "limits.when_node_full")) }}
- {name: SKEINMQ_LIMITS_WHEN_NODE_FULL, value: drop}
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
admin: [{secret: {name: {{ include "skeinmq.adminSecret" . }}}}]
{{- if .Values.auth.enabled }}
auth: [{secret: {name: {{ include "skeinmq.authSecret" . }}}}]
{{- end }}
{{- with .Values.auth.users }}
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
client-tls: [{secret: {name: {{ include "skeinmq.clientTlsSecret" . }}}}]
{{- end }}
{{- range $name, $listener := .Values.listeners }}
{{- with and $listener.enabled (include "skeinmq.listenerTls" (dict "root" $ "listener" $listener) | fromJson) }}
{{- with .existingSecret }}
tls-{{ $name }}: [{secret: {name: {{ . }}}}]
{{- end }}
{{- range $kind, $from := dict "ca" .clientCa "crl" .crl }}
{{- if .secret }}
{{ $kind }}-{{ $name }}: [{secret: {name: {{ .secret }}, items: [{key: {{ .key }}, path: {{ .key }}}]}}]
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if and .Values.cluster.enabled (ne .Values.internalTls.mode "off") }}
node-tls: [{secret: {name: {{ include "skeinmq.nodeTlsSecret" . }}}}]
{{- end }}
{{- if and .Values.cluster.enabled (not .Values.etcd.enabled) }}
{{- with .Values.etcd.external.tlsSecret }}
etcd-tls: [{secret: {name: {{ . }}}}]
{{- end }}
{{- with .Values.etcd.external.passwordSecret }}
etcd-password: [{secret: {name: {{ . }}}}]
{{- end }}
{{- end }}
{{- if include "skeinmq.lease" . }}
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
  configMap: {name: {{ include "skeinmq.fullname" . }}}
{{- range $folder, $sources := include "skeinmq.secretMounts" . | fromYaml }}
- name: {{ include "skeinmq.volumeName" $folder }}
  projected: {defaultMode: 0440, sources: {{ toJson $sources }}}
{{- end }}
{{- if and .Values.backup.restore .Values.backup.claim }}
- name: backups
  persistentVolumeClaim: {claimName: {{ .Values.backup.claim }}}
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
{{- if eq . "-" }}storageClassName: ""{{ else if . }}storageClassName: {{ . }}{{ end -}}
{{- end -}}

{{- define "skeinmq.backups" -}}{{ default "/var/backups" .Values.backup.s3.url }}{{- end -}}

{{/* A container with skeinmqctl that reaches the backups. It ends inside its volumeMounts. */}}
{{- define "skeinmq.backupContainer" -}}
image: {{ include "skeinmq.image" (dict "image" .Values.image "tag" .Chart.AppVersion) }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{- toYaml .Values.securityContext | nindent 2 }}
resources: {{- toYaml .Values.backup.resources | nindent 2 }}
command: [skeinmqctl]
env:
  - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
{{- if .Values.backup.s3.url }}
  - {name: AWS_REGION, value: {{ quote .Values.backup.s3.region }}}
  - {name: AWS_ENDPOINT_URL, value: {{ quote .Values.backup.s3.endpoint }}}
envFrom: [{secretRef: {name: {{ .Values.backup.s3.secret }}}}]
{{- end }}
volumeMounts:
  {{- if .Values.backup.claim }}
  - {name: backups, mountPath: /var/backups}
  {{- end }}
{{- end -}}
