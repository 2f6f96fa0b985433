# Objects of a release of commit 43dda70 with that chart's defaults, without its Secrets. Made in a checkout of that commit by:
#   helm template mq helm/skeinmq --namespace iot -s templates/configmap.yaml -s templates/statefulset.yaml -s templates/etcd.yaml
---
# Source: skeinmq/templates/configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mq-skeinmq
  labels:
    app.kubernetes.io/name: skeinmq
    app.kubernetes.io/instance: mq
    app.kubernetes.io/component: broker
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: skeinmq-0.1.0
data:
  skeinmq.yaml: |
    admin:
      listen: 0.0.0.0:9883
      token_file: /etc/skeinmq/admin/token
    authentication:
    - file: /etc/skeinmq/auth/users.txt
      name: users
      type: password_file
    authorization:
      allow_without_rules: true
    cluster:
      ca_file: /etc/skeinmq/node-tls/ca.crt
      cert_file: /etc/skeinmq/node-tls/tls.crt
      drain_timeout_ms: 30s
      etcd: https://mq-skeinmq-etcd-0.mq-skeinmq-etcd.iot.svc.cluster.local:2379,https://mq-skeinmq-etcd-1.mq-skeinmq-etcd.iot.svc.cluster.local:2379,https://mq-skeinmq-etcd-2.mq-skeinmq-etcd.iot.svc.cluster.local:2379
      etcd_ca_file: /etc/skeinmq/node-tls/ca.crt
      etcd_cert_file: /etc/skeinmq/node-tls/tls.crt
      etcd_key_file: /etc/skeinmq/node-tls/tls.key
      key_file: /etc/skeinmq/node-tls/tls.key
      listen: 0.0.0.0:7883
      name: mq-skeinmq
    data_dir: /var/lib/skeinmq
    listeners:
    - authentication:
      - users
      name: mqtt
      url: tcp://0.0.0.0:1883
    log:
      format: json
      level: info
    shards: 2
---
# Source: skeinmq/templates/statefulset.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: mq-skeinmq
  labels:
    app.kubernetes.io/name: skeinmq
    app.kubernetes.io/instance: mq
    app.kubernetes.io/component: broker
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: skeinmq-0.1.0
spec:
  replicas: 3
  serviceName: mq-skeinmq-peers
  podManagementPolicy: Parallel
  minReadySeconds: 10
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels:
      app.kubernetes.io/name: skeinmq
      app.kubernetes.io/instance: mq
      app.kubernetes.io/component: broker
  template:
    metadata:
      labels:
        app.kubernetes.io/name: skeinmq
        app.kubernetes.io/instance: mq
        app.kubernetes.io/component: broker
        app.kubernetes.io/version: "0.1.0"
        app.kubernetes.io/managed-by: Helm
        helm.sh/chart: skeinmq-0.1.0
      annotations:
        # What the broker takes over by itself makes no pod anew: users, access rules and certificates of listeners.
        skeinmq/config: 2ec35fe03d9fef608973e7eb2f669db3
        skeinmq/names: cbad01f487a6e9bed6f3a7a3e5453f90
    spec:
      serviceAccountName: mq-skeinmq
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 120
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: skeinmq
              app.kubernetes.io/instance: mq
              app.kubernetes.io/component: broker
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: skeinmq
              app.kubernetes.io/instance: mq
              app.kubernetes.io/component: broker
      containers:
        - name: skeinmq
          image: skeinmq:0.1.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          args: [--config=/etc/skeinmq/config/skeinmq.yaml]
          env:
            - name: SKEINMQ_NODE_ID
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: SKEINMQ_CLUSTER_ADVERTISE
              value: $(SKEINMQ_NODE_ID).mq-skeinmq-peers.iot.svc.cluster.local:7883
          ports:
            
            - {name: mqtt, containerPort: 1883}
            - {name: cluster, containerPort: 7883}
            - {name: admin, containerPort: 9883}
          startupProbe:
            httpGet: {path: /startupz, port: admin}
            failureThreshold: 900
            periodSeconds: 2
            timeoutSeconds: 5
          livenessProbe:
            httpGet: {path: /livez, port: admin}
            failureThreshold: 6
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            failureThreshold: 2
            periodSeconds: 3
            timeoutSeconds: 5
          lifecycle:
            preStop:
              exec: # takes the node out of the cluster, with all that it has in other hands; whatever is left, SIGTERM tries again
                command:
                  - skeinmqctl
                  - cluster
                  - leave
                  - --wait=60
                  - --server=http://127.0.0.1:9883
                  - --token-file=/etc/skeinmq/admin/token
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 512Mi
          volumeMounts:
            - {name: data, mountPath: /var/lib/skeinmq}
            - {name: tmp, mountPath: /tmp}
            - {name: config, mountPath: /etc/skeinmq/config, readOnly: true}
            - {name: admin, mountPath: /etc/skeinmq/admin, readOnly: true}
            - {name: auth, mountPath: /etc/skeinmq/auth, readOnly: true}
            - {name: node-tls, mountPath: /etc/skeinmq/node-tls, readOnly: true}
      volumes:
        - name: tmp
          emptyDir: {}
        - name: config
          configMap: {name: mq-skeinmq}
        - name: admin
          secret: {secretName: mq-skeinmq-admin, defaultMode: 0440}
        - name: auth
          secret: {secretName: mq-skeinmq-auth, defaultMode: 0440}
        - name: node-tls
          secret: {secretName: mq-skeinmq-node-tls, defaultMode: 0440}
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  volumeClaimTemplates:
    - metadata:
        name: data
        labels:
          app.kubernetes.io/name: skeinmq
          app.kubernetes.io/instance: mq
          app.kubernetes.io/component: broker
      spec:
        accessModes:
          - ReadWriteOnce
        
        resources: {requests: {storage: 8Gi}}
---
# Source: skeinmq/templates/etcd.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: mq-skeinmq-etcd
  labels:
    app.kubernetes.io/name: skeinmq
    app.kubernetes.io/instance: mq
    app.kubernetes.io/component: etcd
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: skeinmq-0.1.0
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: skeinmq
      app.kubernetes.io/instance: mq
      app.kubernetes.io/component: etcd
---
# Source: skeinmq/templates/etcd.yaml
apiVersion: v1
kind: Service
metadata:
  name: mq-skeinmq-etcd
  labels:
    app.kubernetes.io/name: skeinmq
    app.kubernetes.io/instance: mq
    app.kubernetes.io/component: etcd
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: skeinmq-0.1.0
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: skeinmq
    app.kubernetes.io/instance: mq
    app.kubernetes.io/component: etcd
  ports:
    - {name: client, port: 2379, targetPort: client}
    - {name: peer, port: 2380, targetPort: peer}
---
# Source: skeinmq/templates/etcd.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: mq-skeinmq-etcd
  labels:
    app.kubernetes.io/name: skeinmq
    app.kubernetes.io/instance: mq
    app.kubernetes.io/component: etcd
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: skeinmq-0.1.0
spec:
  replicas: 3
  serviceName: mq-skeinmq-etcd
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels:
      app.kubernetes.io/name: skeinmq
      app.kubernetes.io/instance: mq
      app.kubernetes.io/component: etcd
  template:
    metadata:
      labels:
        app.kubernetes.io/name: skeinmq
        app.kubernetes.io/instance: mq
        app.kubernetes.io/component: etcd
        app.kubernetes.io/version: "0.1.0"
        app.kubernetes.io/managed-by: Helm
        helm.sh/chart: skeinmq-0.1.0
    spec:
      serviceAccountName: mq-skeinmq
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 10002
        runAsGroup: 10002
        fsGroup: 10002
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: skeinmq
              app.kubernetes.io/instance: mq
              app.kubernetes.io/component: etcd
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: skeinmq
              app.kubernetes.io/instance: mq
              app.kubernetes.io/component: etcd
      containers:
        - name: etcd
          image: quay.io/coreos/etcd:v3.5.17
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [etcd]
          args:
            - --name=$(POD_NAME)
            - --data-dir=/var/lib/etcd/data
            - --listen-client-urls=https://0.0.0.0:2379
            - --advertise-client-urls=https://$(POD_NAME).mq-skeinmq-etcd.iot.svc.cluster.local:2379
            - --listen-peer-urls=https://0.0.0.0:2380
            - --initial-advertise-peer-urls=https://$(POD_NAME).mq-skeinmq-etcd.iot.svc.cluster.local:2380
            - --initial-cluster=mq-skeinmq-etcd-0=https://mq-skeinmq-etcd-0.mq-skeinmq-etcd.iot.svc.cluster.local:2380,mq-skeinmq-etcd-1=https://mq-skeinmq-etcd-1.mq-skeinmq-etcd.iot.svc.cluster.local:2380,mq-skeinmq-etcd-2=https://mq-skeinmq-etcd-2.mq-skeinmq-etcd.iot.svc.cluster.local:2380
            - --initial-cluster-state=new
            - --initial-cluster-token=iot-mq-skeinmq-etcd
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --auto-compaction-mode=periodic
            - --auto-compaction-retention=1h
            - --quota-backend-bytes=1073741824
            - --client-cert-auth
            - --trusted-ca-file=/etc/etcd/tls/ca.crt
            - --cert-file=/etc/etcd/tls/tls.crt
            - --key-file=/etc/etcd/tls/tls.key
            - --peer-client-cert-auth
            - --peer-trusted-ca-file=/etc/etcd/tls/ca.crt
            - --peer-cert-file=/etc/etcd/tls/tls.crt
            - --peer-key-file=/etc/etcd/tls/tls.key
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
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 100m
              memory: 128Mi
          volumeMounts:
            - {name: data, mountPath: /var/lib/etcd}
            - {name: tls, mountPath: /etc/etcd/tls, readOnly: true}
      volumes:
        - name: tls
          secret: {secretName: mq-skeinmq-etcd-tls, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels:
          app.kubernetes.io/name: skeinmq
          app.kubernetes.io/instance: mq
          app.kubernetes.io/component: etcd
      spec:
        accessModes: [ReadWriteOnce]
        
        resources: {requests: {storage: 2Gi}}
