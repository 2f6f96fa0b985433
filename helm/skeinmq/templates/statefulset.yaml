{{- include "skeinmq.objects" (list . "skeinmq.statefulset.yaml") -}}
{{- define "skeinmq.statefulset.yaml" -}}
{{- $v := .Values -}}
{{- $mq := .mq -}}
{{- $annotations := dict "skeinmq/replica-count" (toString $v.replicaCount) "skeinmq/digest" $mq.digest -}}
{{- with $mq.running.upgradedFrom }}{{ $_ := set $annotations "skeinmq/upgraded-from" . }}{{ end -}}
{{- if $mq.omitsReplicas }}{{ $_ := set $annotations "skeinmq/replicas-omitted" "true" }}{{ end -}}
{{- $change := dict "root" $ "running" $mq.running.set "reason" (include "skeinmq.irreversibleChange" .) -}}
{{- $annotations = include "skeinmq.markIrreversible" $change | fromYaml | merge $annotations -}}
{{- $grace := add $v.drain.terminationGracePeriodSeconds (default 0 $v.drain.preStopSeconds) -}}
{{- $scheme := ternary ", scheme: HTTPS" "" (eq $mq.adminScheme "https") -}}
{{- $secrets := include "skeinmq.projected" $mq.folders | fromYaml -}}

{{- /* Clearing backup.restore only makes the init container idle: it goes when a new configuration or image replaces
the pods anyway. Without a view of the cluster it stays with a bucket; a claim cannot stay in all pods for ever. */ -}}
{{- $restore := or $v.backup.restore (and (not $mq.running.visible) $v.backup.s3.url) -}}
{{- $pod := or (dig "spec" "template" "" $mq.running.set) (dig $mq.name list $mq.running.pods | first) dict -}}
{{- $config := dig "metadata" "annotations" "skeinmq/skeinmq.yaml" "" $pod | fromYaml -}}
{{- if and (or $v.backup.s3.url $v.backup.claim) (eq (toYaml $config) (toYaml $mq.fixed)) -}}
  {{- range dig "spec" "initContainers" list $pod -}}
    {{- if and (eq .name "restore") (eq .image $mq.image) }}{{ $restore = true }}{{ end -}}
  {{- end -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
{{ include "skeinmq.metadata" (dict "root" $ "name" $mq.name "annotations" $annotations) }}
spec:
  {{- if not $mq.omitsReplicas }}
  replicas: {{ $mq.replicas }}
  {{- end }}
  serviceName: {{ $mq.name }}-peers
  podManagementPolicy: Parallel
  minReadySeconds: {{ $v.minReadySeconds }}
  updateStrategy: {{ toJson $v.updateStrategy }}
  selector: {matchLabels: {{ toJson $mq.selectors.broker }}}
  template:
    metadata:
      {{- $labels := merge (dict) $mq.selectors.broker $v.podLabels $v.commonLabels (omit $mq.labels "helm.sh/chart") }}
      labels: {{- toYaml $labels | nindent 8 }}
      annotations:
        # Each revision has its own configuration. What reloads is not part of it (_definitions.tpl).
        skeinmq/skeinmq.yaml: | {{- toYaml $mq.fixed | nindent 10 }}
        {{- if and $v.cluster.enabled (eq $v.internalTls.mode "generate") }}
        {{- $names := get (include "skeinmq.certificates" . | fromYaml) (print $mq.name "-node-tls") }}
        skeinmq/names: {{ toJson $names | sha256sum | trunc 32 | quote }}
        {{- end }}
        {{- with include "skeinmq.meshAnnotations" (list $ "broker") | fromYaml | merge (dict) (default dict $v.podAnnotations) }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ quote $mq.account }}
      automountServiceAccountToken: {{ $v.serviceAccount.automountToken }}
      terminationGracePeriodSeconds: {{ $grace }}
      {{- $fields := pick $v "priorityClassName" "runtimeClassName" "nodeSelector" "tolerations" "affinity" }}
      {{- include "skeinmq.podSpec" (dict "root" $ "security" $v.podSecurityContext "fields" $fields) | nindent 6 }}
      topologySpreadConstraints:
        {{- with $v.topologySpreadConstraints }}{{ toYaml . | nindent 8 }}
        {{- else }}{{ include "skeinmq.spread" $mq.selectors.broker | indent 8 }}{{ end }}
      {{- if or $v.initContainers $restore $mq.zoneLookup }}
      initContainers:
        {{- with $v.initContainers }}{{ toYaml . | nindent 8 }}{{ end }}
        {{- if $mq.zoneLookup }}{{ include "skeinmq.zoneContainer" . | nindent 8 }}{{ end }}
        {{- if $restore }}
        - name: restore
          args: [restore, $(FROM), --node=$(POD), --data-dir=/var/lib/skeinmq, --if-empty]
          {{- $from := printf "{name: FROM, valueFrom: {configMapKeyRef: {name: %s-restore, key: from}}}" $mq.name }}
          {{- $mount := "{name: data, mountPath: /var/lib/skeinmq}" }}
          {{- include "skeinmq.backupContainer" (dict "root" $ "mount" $mount "env" $from) | nindent 10 }}
        {{- end }}
      {{- end }}
      containers:
        - name: skeinmq
          image: {{ $mq.image }}
          imagePullPolicy: {{ $v.image.pullPolicy }}
          securityContext: {{ toJson $v.securityContext }}
          args:
            - --config=/etc/skeinmq/{{ ternary "zone" "config" $mq.zoneLookup }}/skeinmq.yaml
            {{- if $mq.reloads }}
            - --set=definitions_file=$(SKEINMQ_DEFINITIONS_FILE)
            {{- end }}
          env: {{- include "skeinmq.env" . | nindent 12 }}
          {{- with $v.envFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
          ports:
            {{- range $name, $_ := $mq.listeners }}
            - {name: {{ $name }}, containerPort: {{ .port }}}
            {{- end }}
            {{- if $v.cluster.enabled }}
            - {name: cluster, containerPort: {{ $v.cluster.port }}}
            {{- end }}
            - {name: admin, containerPort: {{ $v.admin.port }}}
          {{- with $v.drain.preStopSeconds }}
          # The image has no sleep, and Kubernetes has its own only from 1.30 on.
          lifecycle: {preStop: {exec: {command: [skeinmqctl, sleep, "{{ . }}"]}}}
          {{- end }}
          startupProbe:
            httpGet: {path: /startupz, port: admin{{ $scheme }}}
            {{- toYaml $v.probes.startup | nindent 12 }}
          livenessProbe:
            httpGet: {path: /livez, port: admin{{ $scheme }}}
            {{- toYaml $v.probes.liveness | nindent 12 }}
          readinessProbe:
            httpGet: {path: /readyz, port: admin{{ $scheme }}}
            {{- toYaml $v.probes.readiness | nindent 12 }}
          resources: {{- toYaml $v.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/skeinmq}
            - {name: tmp, mountPath: /tmp}
            - {name: config, mountPath: /etc/skeinmq/config, readOnly: true}
            {{- if $mq.usersByApi }}
            - {name: users, mountPath: /etc/skeinmq/users}
            {{- end }}
            {{- if $mq.usesApi }}
            - {name: kubernetes, mountPath: /etc/skeinmq/kubernetes, readOnly: true}
            {{- end }}
            {{- if $mq.zoneLookup }}
            - {name: zone, mountPath: /etc/skeinmq/zone, readOnly: true}
            {{- end }}
            {{- concat $secrets.mounts (default list $v.extraVolumeMounts) | toYaml | nindent 12 }}
        {{- with $v.extraContainers }}{{ toYaml . | nindent 8 }}{{ end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        - name: config
          projected:
            sources:
              - downwardAPI:
                  items: [{path: skeinmq.yaml, fieldRef: {fieldPath: "metadata.annotations['skeinmq/skeinmq.yaml']"}}]
              - configMap: {name: {{ $mq.name }}-access}
        {{- if $mq.usersByApi }}
        - {name: users, emptyDir: {medium: Memory, sizeLimit: 16Mi}}
        {{- end }}
        {{- if $mq.usesApi }}
        - name: kubernetes
          projected:
            defaultMode: 0440
            sources:
              # The kubelet renews a token when a fifth of its time is left, but not in a pod that stops.
              - serviceAccountToken:
                  {path: token, expirationSeconds: {{ mul 5 $grace | max 3600 }}}
              - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
              - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
        {{- end }}
        {{- if $restore }}{{ include "skeinmq.backupVolumes" $v.backup | indent 8 }}{{ end }}
        {{- if $mq.zoneLookup }}
        - {name: zone, emptyDir: {}}
        {{- end }}
        {{- if not $v.persistence.enabled }}
        - {name: data, emptyDir: {}}
        {{- end }}
        {{- concat $secrets.volumes (default list $v.extraVolumes) | toYaml | nindent 8 }}
  {{- with and $v.persistence.enabled $v.persistence }}
  persistentVolumeClaimRetentionPolicy: {{ toJson .retention }}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: {{ toJson $mq.selectors.broker }}
        {{- with .annotations }}
        annotations: {{ toJson . }}
        {{- end }}
      spec:
        accessModes: {{ toJson .accessModes }}
        {{- include "skeinmq.storageClass" .storageClass | nindent 8 }}
        resources: {requests: {storage: {{ .size }}}}
  {{- end }}
{{- end }}
