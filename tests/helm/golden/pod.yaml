automountServiceAccountToken: false
containers:
- args:
  - --config=/etc/skeinmq/config/skeinmq.yaml
  env:
  - name: SKEINMQ_NODE_ID
    valueFrom:
      fieldRef:
        fieldPath: metadata.name
  - name: SKEINMQ_CLUSTER_ADVERTISE
    value: $(SKEINMQ_NODE_ID).mq-skeinmq-peers.iot.svc.cluster.local:7883
  - name: SKEINMQ_NODE_ZONE
    valueFrom:
      fieldRef:
        fieldPath: metadata.labels['topology.kubernetes.io/zone']
  - name: SKEINMQ_LIMITS_WHEN_NODE_FULL
    value: drop
  image: skeinmq:0.1.0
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
  - mountPath: /etc/skeinmq/admin
    name: admin
    readOnly: true
  - mountPath: /etc/skeinmq/auth
    name: auth
    readOnly: true
  - mountPath: /etc/skeinmq/kubernetes
    name: kubernetes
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
- configMap:
    name: mq-skeinmq
  name: config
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
- name: node-tls
  projected:
    defaultMode: 288
    sources:
    - secret:
        name: mq-skeinmq-node-tls
