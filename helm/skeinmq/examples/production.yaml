# A start for production. docs/kubernetes.md#values-for-production says what these values need, and what they cost.
# Every acknowledged message is on two disks, also while a pod restarts.
replicaCount: 3
cluster: {copies: 3, minCopies: 2}
affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector: {matchLabels: {app.kubernetes.io/name: skeinmq, app.kubernetes.io/component: broker}}
persistence: {size: 32Gi}
resources:
  requests: {cpu: "1", memory: 2Gi}
  limits: {memory: 2Gi}

# Clients connect only by TLS. A built-in user may do what its roles allow, and without a role nothing.
listeners:
  mqtt: {enabled: false}
  mqtts: {enabled: true, service: {type: LoadBalancer}}
clientTls: {existingSecret: mq-tls}
auth:
  builtin: true
  rules: {default: deny, rules: [{allow: all, users: [skeinmq], topics: ["#"]}]}

backup:
  schedule: "17 3 * * *"
  s3: {url: "s3://backups/mq", region: eu-central-1, secret: mq-s3}

# For kube-prometheus-stack with the release name `monitoring`.
serviceMonitor: {enabled: true, labels: {release: monitoring}}
prometheusRule: {enabled: true, labels: {release: monitoring}}
dashboards: {enabled: true}
config: {admin: {metrics: token}}
