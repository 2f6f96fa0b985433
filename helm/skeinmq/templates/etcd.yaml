{{- if include "skeinmq.bundledEtcd" . -}}
{{- $etcd := include "skeinmq.etcd" . -}}
{{- $tls := ne .Values.internalTls.mode "off" -}}
{{- $scheme := ternary "https" "http" $tls -}}
{{- $host := printf "%s.%s" $etcd (include "skeinmq.domain" .) -}}
{{- $members := list -}}
{{- range $i := until (int .Values.etcd.members) -}}
{{- $members = append $members (printf "%s-%d=%s://%s-%d.%s:2380" $etcd $i $scheme $etcd $i $host) -}}
{{- end -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $etcd }}
  labels: {{- include "skeinmq.etcdLabels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "skeinmq.etcdSelector" . | nindent 4 }}
  ports:
    - {name: client, port: 2379, targetPort: client}
    - {name: peer, port: 2380, targetPort: peer}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $etcd }}
  labels: {{- include "skeinmq.etcdLabels" . | nindent 4 }}
spec:
  replicas: {{ .Values.etcd.members }}
  serviceName: {{ $etcd }}
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {{- include "skeinmq.etcdSelector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "skeinmq.etcdLabels" . | nindent 8 }}
    spec:
      serviceAccountName: {{ include "skeinmq.serviceAccount" . }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        {{- $ids := dict "runAsNonRoot" true "runAsUser" 10002 "runAsGroup" 10002 "fsGroup" 10002 }}
        {{- include "skeinmq.podSecurity" (dict "root" . "context" $ids) | nindent 8 }}
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.etcd.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.etcd.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.etcd.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.etcd.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
        {{- range $key := list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
        - topologyKey: {{ $key }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "skeinmq.etcdSelector" $ | nindent 14 }}
        {{- end }}
      containers:
        - name: etcd
          image: {{ include "skeinmq.image" (dict "image" .Values.etcd.image "tag" "") }}
          imagePullPolicy: {{ .Values.etcd.image.pullPolicy }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [etcd]
          args:
            - --name=$(POD_NAME)
            - --data-dir=/var/lib/etcd/data
            - --listen-client-urls={{ $scheme }}://0.0.0.0:2379
            - --advertise-client-urls={{ $scheme }}://$(POD_NAME).{{ $host }}:2379
            - --listen-peer-urls={{ $scheme }}://0.0.0.0:2380
            - --initial-advertise-peer-urls={{ $scheme }}://$(POD_NAME).{{ $host }}:2380
            - --initial-cluster={{ join "," $members }}
            - --initial-cluster-state={{ .Values.etcd.initialClusterState }}
            - --initial-cluster-token={{ .Release.Namespace }}-{{ $etcd }}
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --auto-compaction-mode=periodic
            - --auto-compaction-retention=1h
            - --quota-backend-bytes=1073741824
            {{- if $tls }}
            - --client-cert-auth
            - --trusted-ca-file=/etc/etcd/tls/ca.crt
            - --cert-file=/etc/etcd/tls/tls.crt
            - --key-file=/etc/etcd/tls/tls.key
            - --peer-client-cert-auth
            - --peer-trusted-ca-file=/etc/etcd/tls/ca.crt
            - --peer-cert-file=/etc/etcd/tls/tls.crt
            - --peer-key-file=/etc/etcd/tls/tls.key
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          startupProbe:
            httpGet: {path: "/health?serializable=true", port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          livenessProbe: # without a quorum it is alive all the same
            httpGet: {path: "/health?serializable=true", port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 3
          resources: {{- toYaml .Values.etcd.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/etcd}
            {{- if $tls }}
            - {name: tls, mountPath: /etc/etcd/tls, readOnly: true}
            {{- end }}
      {{- if $tls }}
      volumes:
        - name: tls
          secret: {secretName: {{ include "skeinmq.etcdTlsSecret" . }}, defaultMode: 0440}
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: {{- include "skeinmq.etcdSelector" . | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- include "skeinmq.storageClass" .Values.etcd.persistence.storageClass | nindent 8 }}
        resources: {requests: {storage: {{ .Values.etcd.persistence.size }}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $etcd }}
  labels: {{- include "skeinmq.etcdLabels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "skeinmq.etcdSelector" . | nindent 6 }}
{{- end }}
