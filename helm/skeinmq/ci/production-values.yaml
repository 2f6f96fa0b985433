# Devices by TLS behind a load balancer, certificates by cert-manager, all of the monitoring.
replicaCount: 5
image:
  registry: registry.example
  digest: sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
imagePullSecrets: [{name: regcred}]
config:
  shards: 4
  limits: {max_queued_messages: 100000, server_keep_alive: 5m}
  security: {flapping_connects: 15}
  admin: {metrics: token}
listeners:
  mqtt: {enabled: false}
  mqtts:
    enabled: true
    options: {connection_rate: 500, proxy_from: [10.0.0.0/8]}
    service:
      type: LoadBalancer
      port: 443
      loadBalancerClass: service.k8s.aws/nlb
      loadBalancerSourceRanges: [198.51.100.0/24]
      externalTrafficPolicy: Local
      annotations: {service.beta.kubernetes.io/aws-load-balancer-proxy-protocol: "*"}
  wss: {enabled: true}
  backend: {enabled: true, scheme: tls, port: 8885, authentication: [tokens], service: {enabled: false}}
clientTls:
  certManager: {enabled: true, issuerRef: {name: letsencrypt, kind: ClusterIssuer}, dnsNames: [mqtt.example]}
internalTls: {mode: certManager}
auth:
  authenticators:
    - {name: tokens, type: jwt, jwks_url: "https://login.example/keys", issuer: "https://login.example", audience: mqtt}
  rules:
    default: deny
    rules:
      - {allow: all, clients: ["dev-*"], topics: ["devices/%c/#"]}
      - {allow: all, users: [skeinmq], topics: ["#"]}
persistence: {size: 64Gi, storageClass: gp3, retention: {whenDeleted: Retain, whenScaled: Delete}}
drain: {seconds: 240, terminationGracePeriodSeconds: 300}
resources: {requests: {cpu: "4", memory: 8Gi}, limits: {memory: 8Gi}}
podAnnotations: {example/team: devices}
podLabels: {example/tier: broker}
commonLabels: {example/owner: devices}
commonAnnotations: {example/contact: devices}
ipFamilies: [IPv6, IPv4]
nodeSelector: {kubernetes.io/arch: amd64}
tolerations: [{key: mqtt, operator: Exists, effect: NoSchedule}]
affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector: {matchLabels: {app.kubernetes.io/instance: mq, app.kubernetes.io/component: broker}}
topologySpreadConstraints:
  - topologyKey: topology.kubernetes.io/zone
    maxSkew: 1
    whenUnsatisfiable: DoNotSchedule
    labelSelector: {matchLabels: {app.kubernetes.io/instance: mq, app.kubernetes.io/component: broker}}
priorityClassName: high
runtimeClassName: gvisor
coordinator: etcd
etcd: {priorityClassName: high, persistence: {size: 4Gi, storageClass: gp3}}
networkPolicy:
  clients: [{ipBlock: {cidr: 0.0.0.0/0}}]
  admin: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
extraEnv: [{name: TZ, value: UTC}]
envFrom: [{secretRef: {name: variables}}]
extraVolumes: [{name: geo, configMap: {name: geo}}]
extraVolumeMounts: [{name: geo, mountPath: /etc/geo, readOnly: true}]
extraContainers: [{name: side, image: "busybox:1.36", args: [sleep, infinity]}]
initContainers: [{name: first, image: "busybox:1.36", args: ["true"]}]
extraObjects:
  - apiVersion: v1
    kind: ConfigMap
    metadata: {name: '{{ include "skeinmq.fullname" . }}-extra'}
    data: {release: "{{ .Release.Name }}"}
serviceMonitor: {enabled: true, interval: 15s, labels: {release: prometheus}}
podMonitor:
  enabled: true
  namespace: monitoring
  relabelings: [{sourceLabels: [__meta_kubernetes_pod_node_name], targetLabel: machine}]
  metricRelabelings: [{action: drop, sourceLabels: [__name__], regex: skeinmq_packets_total}]
prometheusRule: {enabled: true, namespace: monitoring, disabled: [SkeinMQVersionSkew], labels: {release: prometheus}}
dashboards: {enabled: true, annotations: {grafana_folder: MQTT}}
