automountServiceAccountToken: false
containers:
- args:
  - --config=/etc/skeinmq/config/skeinmq.yaml
  - --set=definitions_file=$(SKEINMQ_DEFINITIONS_FILE)
  env:
  - name: SKEINMQ_NODE_ID
    valueFrom:
      fieldRef:
        fieldPath: metadata.name
  - name: SKEINMQ_DEFINITIONS_FILE
    value: /etc/skeinmq/config/definitions-03d2a350.yaml
  - name: POD_IP
    valueFrom:
      fieldRef:
        fieldPath: status.podIP
  - name: SKEINMQ_CLUSTER_ADVERTISE
    value: $(POD_IP):7883
  - name: SKEINMQ_NODE_MACHINE
    valueFrom:
      fieldRef:
        fieldPath: spec.nodeName
  - name: SKEINMQ_NODE_ZONE
    valueFrom:
      fieldRef:
        fieldPath: metadata.labels['topology.kubernetes.io/zone']
  - name: SKEINMQ_CLUSTER_GRACE_PERIOD
    value: 120s
  - name: SKEINMQ_CLUSTER_HOLD_WILLS_MS
    value: 30s
  - name: SKEINMQ_CLUSTER_KEEP_CONNECTIONS
    value: 'true'
  - name: SKEINMQ_CLUSTER_KUBERNETES_STATEFULSET
    value: mq-skeinmq
  - name: SKEINMQ_CLUSTER_REBALANCE
    value: auto
  - name: SKEINMQ_CLUSTER_SEEDS
    value: mq-skeinmq-peers.iot.svc.cluster.local:7883
  - name: SKEINMQ_USER_SECRETS_DIR
    value: /etc/skeinmq/users
  - name: SKEINMQ_USER_SECRETS_FILE
    value: /etc/skeinmq/config/user-secrets.txt
  image: skeinmq:0.3.0
  imagePullPolicy: IfNotPresent
  livenessProbe:
    failureThreshold: 6
    httpGet:
      path: /livez
      port: admin
    periodSeconds: 10
    timeoutSeconds: 5
  name: skeinmq
  ports:
  - containerPort: 1883
    name: mqtt
  - containerPort: 7883
    name: cluster
  - containerPort: 9883
    name: admin
  readinessProbe:
    failureThreshold: 2
    httpGet:
      path: /readyz
      port: admin
    periodSeconds: 3
    timeoutSeconds: 5
  resources:
    limits:
      memory: 2Gi
    requests:
      cpu: 500m
      memory: 512Mi
  securityContext:
    allowPrivilegeEscalation: false
    capabilities:
      drop:
      - ALL
    readOnlyRootFilesystem: true
  startupProbe:
    failureThreshold: 900
    httpGet:
      path: /startupz
      port: admin
    periodSeconds: 2
    timeoutSeconds: 5
  volumeMounts:
  - mountPath: /var/lib/skeinmq
    name: data
  - mountPath: /tmp
    name: tmp
  - mountPath: /etc/skeinmq/config
    name: config
    readOnly: true
  - mountPath: /etc/skeinmq/users
    name: users
  - mountPath: /etc/skeinmq/kubernetes
    name: kubernetes
    readOnly: true
  - mountPath: /etc/skeinmq/admin
    name: admin
    readOnly: true
  - mountPath: /etc/skeinmq/auth
    name: auth
    readOnly: true
  - mountPath: /etc/skeinmq/node-tls
    name: node-tls
    readOnly: true
enableServiceLinks: false
securityContext:
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  runAsGroup: 10001
  runAsNonRoot: true
  runAsUser: 10001
  seccompProfile:
    type: RuntimeDefault
serviceAccountName: mq-skeinmq
terminationGracePeriodSeconds: 120
volumes:
- emptyDir: {}
  name: tmp
- name: config
  projected:
    sources:
    - downwardAPI:
        items:
        - fieldRef:
            fieldPath: metadata.annotations['skeinmq/skeinmq.yaml']
          path: skeinmq.yaml
    - configMap:
        name: mq-skeinmq-access
- emptyDir:
    medium: Memory
    sizeLimit: 16Mi
  name: users
- name: kubernetes
  projected:
    defaultMode: 288
    sources:
    - serviceAccountToken:
        expirationSeconds: 3600
        path: token
    - configMap:
        items:
        - key: ca.crt
          path: ca.crt
        name: kube-root-ca.crt
    - downwardAPI:
        items:
        - fieldRef:
            fieldPath: metadata.namespace
          path: namespace
- name: admin
  projected:
    defaultMode: 288
    sources:
    - secret:
        name: mq-skeinmq-admin
- name: auth
  projected:
    defaultMode: 288
    sources:
    - secret:
        name: mq-skeinmq-auth
- name: node-tls
  projected:
    defaultMode: 288
    sources:
    - secret:
        name: mq-skeinmq-node-tls
