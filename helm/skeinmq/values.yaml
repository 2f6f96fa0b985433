# Every value with its default. The table in README.md is made from the comments that begin with "# --".

# -- Nodes. What `kubectl scale` has set stays until this value is changed.
replicaCount: 3
# -- true: an autoscaler sets the number of nodes, and the chart leaves it alone. See examples/addons/hpa.yaml.
autoscaled: false
# -- Where the nodes keep who has which sessions: `kubernetes` (one Lease) or `etcd`. Take etcd if a broker runs on the only control-plane machine.
coordinator: kubernetes
nameOverride: ""
# -- Begins the names of all objects; default: release name and chart name. At most 45 characters. It cannot change once there are volumes.
fullnameOverride: ""
# -- The namespace of all objects; default: that of the release.
namespaceOverride: ""
# -- The cluster's DNS domain.
clusterDomain: cluster.local
# With two families each listener exists twice, so its limits apply per family.
# If IPv6 is first, skeinmqctl in a pod needs --server 'http://[::1]:9883'.
# -- The address families of the cluster's pods, the primary one first: `[IPv4]`, `[IPv6]`, or both.
ipFamilies: [IPv4]

image:
  registry: ""
  repository: skeinmq
  # -- Default: the chart's appVersion. Begin your own tags with the image's version, also beside a digest.
  tag: ""
  # -- "sha256:...": this very image, whatever the tag.
  digest: ""
  pullPolicy: IfNotPresent
# -- Names of pull secrets, as `[{name: regcred}]`.
imagePullSecrets: []

# -- Configuration of the broker, as in docs/reference/configuration.md with nested keys; it is merged over what the chart makes.
# `listeners` and `authentication` have values of their own, see below.
config:
  # Event loop threads. 0 would be one a core of the machine, whatever the pod's share of it.
  shards: 2
  log: {level: info, format: json}
# -- A key that reloads replaces no pod (docs/kubernetes.md#what-replaces-pods). Only `false` turns that off.
configReload: auto
# -- Tenants by name, with the fields of `tenants.list`: `{acme: {max_connections: 5000}}`.
tenants: {}
# The check reads every Secret that exists. It skips the files of a missing Secret, and those that other containers or volumes bring
# (docs/kubernetes.md#the-configuration-check).
configCheck:
  # -- Before an install or an upgrade a pod runs the image on the configuration; a mistake fails the command.
  enabled: true
  # -- Of each of its containers, two at most.
  resources:
    requests: {cpu: 10m, memory: 32Mi}
    limits: {cpu: 500m, memory: 512Mi}

# -- A Secret whose keys are the NAMEs of `${secret:NAME}` in `config.connectors` and `config.targets`, and in `url` and `password` of `auth.authenticators`; mounted at /etc/skeinmq/connectors.
connectorSecret: ""

# Where clients connect. More can be added under other names; a Service each. Remove one by `enabled: false`.
listeners:
  # -- MQTT without encryption, inside the Kubernetes cluster. Each listener takes the same fields as this one.
  mqtt:
    enabled: true
    # tcp, tls, ws, wss, http or https. tls, wss and https need clientTls.
    scheme: tcp
    port: 1883
    # Authenticators by name; default: `users` and those of auth.authenticators. []: none, see allow_anonymous.
    # authentication: [users]
    # More fields of the listener (docs/reference/configuration.md), for example {allow_anonymous: true, max_connections: 20000}.
    # With `psk_file` (docs/certificates.md), the listener has a certificate only if it has the field `tls`.
    options: {}
    service:
      enabled: true
      type: ClusterIP
      # Default: the listener's port.
      # port: 1883
      # nodePort, annotations, labels, loadBalancerClass, loadBalancerIP, loadBalancerSourceRanges, externalTrafficPolicy, sessionAffinity
      annotations: {}
    # For tls, wss and https, in place of the same fields of clientTls:
    # tls: {existingSecret: "", clientCa: {}, crl: {}}
    # For ws and http, as admin.ingress and admin.httpRoute:
    # ingress: {}
    # httpRoute: {}
  # -- MQTT over TLS.
  mqtts: {enabled: false, scheme: tls, port: 8883}
  # -- MQTT over WebSocket.
  ws: {enabled: false, scheme: ws, port: 8083}
  # -- MQTT over WebSocket and TLS.
  wss: {enabled: false, scheme: wss, port: 8084}
  # -- Applications publish and ask devices by HTTP, as MQTT users (docs/http.md).
  http: {enabled: false, scheme: http, port: 8080}
  # -- The same over TLS.
  https: {enabled: false, scheme: https, port: 8443}
# -- Services with several listeners, as `{public: {type: LoadBalancer, listeners: [mqtts, wss]}}`; other fields as in a listener's `service`.
services: {}
# -- Addresses and ranges of the ingress controller or gateway: their X-Forwarded-For names the client of a ws listener or of the dashboard.
trustedProxies: []

# The certificate of tls, wss and https listeners.
clientTls:
  # -- A Secret of type kubernetes.io/tls. A renewed certificate is taken over without a restart.
  existingSecret: ""
  certManager:
    # -- Let cert-manager make it.
    enabled: false
    # -- As `{name: letsencrypt, kind: ClusterIssuer}`.
    issuerRef: {}
    # -- Names that clients connect by.
    dnsNames: []
    duration: 2160h
    renewBefore: 720h
  clientCa:
    # -- A Secret with the authorities of client certificates; empty: none is asked for.
    secret: ""
    key: ca.crt
    # -- false: clients without a certificate are let in too.
    required: true
  crl:
    # -- A Secret with their revocation lists, as PEM. A list that is overdue locks its authority's clients out.
    secret: ""
    key: ca.crl

secrets:
  # -- false: nothing random is rendered, and the chart names the Secrets that it lacks. For Argo CD.
  generate: true

# Who may connect, and what they may do.
auth:
  # -- Users with passwords. Without them only what authenticators and `allow_anonymous` let in.
  enabled: true
  # -- The user that is made.
  username: skeinmq
  # -- Its password; empty: made at the first install and kept.
  password: ""
  # -- A Secret of yours with key `users.txt`, as `skeinmqctl passwd` makes it, instead. `helm test` also wants `username` and `password` in it.
  existingSecret: ""
  # A new pod reads these Secrets from the Kubernetes API, so it cannot start while the API is down.
  # -- More users, each with the password in a Secret of yours: `[{name: ann, secret: ann, key: password}]`.
  users: []
  # -- true: their Secrets are mounted instead of read from the API, and a changed list replaces the pods. Always so without `rbac.create` or `serviceAccount.create`.
  mountUsers: false
  # -- Users and roles that `skeinmqctl users` and the API manage at run time (docs/users.md), asked last. Needs persistence.
  builtin: false
  # -- Service accounts whose pods log in with a projected token (docs/kubernetes.md#service-accounts): `NAME` in this namespace, `NAMESPACE/NAME` or `NAMESPACE/*`.
  serviceAccounts: []
  # -- The audience of those tokens.
  audience: skeinmq
  # -- Where their issuer publishes its keys. Empty: the API server has them.
  jwksUrl: ""
  # -- More entries of the key `authentication` (docs/reference/configuration.md), asked after the users. Their `headers` go to a Secret.
  authenticators: []
  # -- Names of Secrets for their files (`secret_file`, `headers_file`, ...), mounted at /etc/skeinmq/secrets/NAME.
  secrets: []
  # Quote names such as 0123 or no, or Helm turns them into numbers or booleans.
  # -- Access rules (docs/authentication.md#access-rules), as a map. Empty: built-in users have only their roles, and other logins may do everything.
  rules: {}

# How nodes find and trust each other.
cluster:
  # -- false: one node alone, without a coordinator.
  enabled: true
  # -- Name of the cluster; default: the full name.
  name: ""
  port: 7883
  # -- The internal certificate names this many pods. replicaCount cannot be larger.
  maxReplicas: 32
  # -- On how many pods each durable session is kept. 0: a cluster keeps its number, and a new one has 3, or as many as it has pods.
  copies: 0
  # -- Nothing is acknowledged that is on fewer pods; 2 goes with three copies. replicaCount must be 0 or at least this.
  minCopies: 1
  # -- The pod's label that names its zone: copies are in different ones. Kubernetes sets this one from 1.35 on.
  zoneLabel: topology.kubernetes.io/zone
  zoneLookup:
    # -- true: an init container reads that label from the pod's machine instead, on any Kubernetes. It needs a ClusterRole.
    enabled: false
    # -- Any image with sh and curl.
    image: {registry: docker.io, repository: curlimages/curl, tag: 8.11.1}
  # -- `auto`: nodes disconnect clients until all pods have about as many. `off`: they do not. Empty: `auto` for a new release; an upgrade keeps what runs.
  rebalance: ""
  # -- How long the wills of a drain or a rebalance wait for their devices, such as `30s`. 0: they do not. Empty: `30s` for a new release; an upgrade keeps what runs.
  holdWills: ""
  # -- The cluster version rises to this once all nodes support it; older programs then refuse the data. 0: unset. Set it after an upgrade, not with it.
  version: 0

# Certificates inside: node to node, node to etcd, etcd to etcd.
internalTls:
  # -- generate (by Helm, kept over upgrades), certManager, existing, or off.
  mode: generate
  # -- For `existing`: a Secret with ca.crt, tls.crt, tls.key; the pods' names are its DNS names.
  nodeSecret: ""
  # -- For `existing`: the same for the members of etcd.
  etcdSecret: ""
  certManager:
    # -- Empty: an authority is made for this release. Every certificate of another authority gives access to etcd: use one that issues no others.
    issuerRef: {}
    duration: 8760h
    renewBefore: 2160h

etcd:
  # -- With `coordinator: etcd`: members beside the nodes. false: see etcd.external.
  enabled: true
  image:
    registry: quay.io
    repository: coreos/etcd
    tag: v3.5.17
    digest: ""
    pullPolicy: IfNotPresent
  # -- Members when the release is installed: 1, 3 or 5. Not to be changed afterwards.
  members: 3
  # After a member has lost its volume, first run `etcdctl member remove` and `etcdctl member add`.
  # -- `existing` for a member that has lost its volume and was added again.
  initialClusterState: new
  persistence:
    size: 2Gi
    storageClass: ""
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 512Mi}
  # -- Without this and `affinity`, a new etcd takes the scheduling values of the brokers as its defaults.
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
  external:
    # -- As [https://etcd-0.example:2379, ...], all http or all https.
    endpoints: []
    # -- Secret with ca.crt, and tls.crt and tls.key if etcd wants a certificate.
    tlsSecret: ""
    # -- Whether that Secret has tls.crt and tls.key.
    clientCertificate: true
    # -- User of etcd, with its password as key `password` of passwordSecret.
    user: ""
    passwordSecret: ""

# HTTP for probes, operators and metrics, inside the Kubernetes cluster.
admin:
  port: 9883
  # -- Token for everything but probes and open metrics; empty: made at the first install and kept.
  token: ""
  # -- A Secret of yours with key `token` instead.
  existingSecret: ""
  # -- A Secret of yours with key `token`: one that may manage built-in users and roles, and nothing else.
  usersSecret: ""
  # -- A Secret of yours with key `token`: one that can only read, for the monitors. Default: the chart makes one.
  monitorSecret: ""
  # -- A Secret with tls.crt, tls.key and ca.crt: the admin port speaks HTTPS. docs/kubernetes.md lists the names that it needs.
  tlsSecret: ""
  # -- The Service of the dashboard and the API; fields as in a listener's `service`.
  service: {}
  ingress:
    # -- Empty: no Ingress.
    host: ""
    className: ""
    # -- The Secret with the certificate of that host.
    tlsSecret: ""
    annotations: {}
  httpRoute:
    # -- Gateways, as `[{name: public, namespace: gateways}]`; empty: no HTTPRoute.
    parentRefs: []
    hostnames: []
    annotations: {}

persistence:
  # -- false: sessions end with their pod.
  enabled: true
  # -- Queues, retained messages and what waits for other nodes may have three quarters of it, see `config.limits` for other shares. An upgrade to a larger size prints the steps.
  size: 8Gi
  # -- Empty: the default class. "-": none. An upgrade to another class prints the steps.
  storageClass: ""
  accessModes: [ReadWriteOnce]
  annotations: {}
  # -- What becomes of the volumes of pods that are removed. With `whenScaled: Delete`, scaling to 0 deletes all sessions.
  retention: {whenDeleted: Retain, whenScaled: Retain}

backup:
  # -- When a CronJob backs all nodes up, as "17 3 * * *"; empty: never.
  schedule: ""
  # -- A backup that takes longer is ended, so that the next one can run. SkeinMQBackupOverdue waits as long.
  deadlineSeconds: 14400
  s3:
    # -- s3://BUCKET/PREFIX
    url: ""
    region: us-east-1
    # -- Of another store than Amazon's, as https://minio.example:9000.
    endpoint: ""
    # -- A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
    secret: ""
    # -- Instead of the Secret: a role that trusts the release's service account (web identity).
    roleArn: ""
    # -- The audience of that account's token.
    audience: sts.amazonaws.com
    # -- Where the token is exchanged for keys; default: `endpoint`, or else Amazon STS.
    stsEndpoint: ""
    # -- A Secret with key `ca.crt`, if a private authority has issued the certificates of these endpoints.
    caSecret: ""
  # For a restore, all pods must be able to mount it at once.
  # -- Instead of S3: a PersistentVolumeClaim of yours.
  claim: ""
  # -- So many backups stay on that volume.
  keep: 7
  # -- The name of a backup there: empty volumes are filled from it. For an install into an empty namespace.
  restore: ""
  resources:
    requests: {cpu: 100m, memory: 64Mi}
    limits: {memory: 256Mi}

drain:
  # -- A deleted pod serves for so long before it drains, so that a load balancer can remove it. It is added to the grace period.
  preStopSeconds: 0
  # -- How long a pod that stops may take until others serve its sessions. Its copies stay on its volume.
  seconds: 60
  # -- A pod that is scaled away, or has an only copy, uses all of it to copy its sessions: raise it for large queues. At least drain.seconds + 45.
  terminationGracePeriodSeconds: 120

# Under a ResourceQuota, leave room for configCheck.resources and tests.resources. If the quota covers limits.cpu, set a CPU
# limit here, in etcd.resources and in backup.resources.
# Clients may use half of the memory limit; then new ones are refused (docs/sizing.md#memory).
resources:
  requests: {cpu: 500m, memory: 512Mi}
  limits: {memory: 2Gi}

probes:
  startup: {periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 900}
  liveness: {periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
  readiness: {periodSeconds: 3, timeoutSeconds: 5, failureThreshold: 2}

# Keep maxUnavailable at 1: `kubectl drain` then evicts the next pod only after missing copies are rebuilt.
podDisruptionBudget: {enabled: true, maxUnavailable: 1}
# -- A pod counts as up when it has been ready for so long; the next one is stopped then.
minReadySeconds: 10
# -- Of the StatefulSet; `{rollingUpdate: {partition: 2}}` tries an upgrade on the pods from number 2 on.
updateStrategy: {type: RollingUpdate}
podAnnotations: {}
podLabels: {}
# -- Labels for every object.
commonLabels: {}
# -- Annotations for every object; pods of the StatefulSet take podAnnotations.
commonAnnotations: {}
# -- For all pods of the chart, as are `tolerations`, `affinity.nodeAffinity`, `priorityClassName` and `runtimeClassName`.
nodeSelector: {}
tolerations: []
affinity: {}
# -- Empty: spread over zones and machines where that is possible.
topologySpreadConstraints: []
priorityClassName: ""
runtimeClassName: ""
# -- true: user and group ids are left to OpenShift. auto: where its API is.
openshift: auto
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

serviceAccount:
  create: true
  # -- Default: the full name.
  name: ""
  annotations: {}
  # -- For other containers; the broker's has a token of its own.
  automountToken: false
rbac:
  # -- The Role (the one Lease; reading the StatefulSet and the Secrets of auth.users) and its binding; also the ClusterRole of cluster.zoneLookup.
  create: true

networkPolicy:
  # -- Clients reach listeners, nodes reach nodes and etcd; other traffic is blocked, except to the admin port.
  enabled: true
  # -- Sources that may connect as clients, as entries of `from`, beside the pods of `helm test` and the load test; empty: all.
  clients: []
  # -- Sources that may reach the admin port, as entries of `from`; empty: pods of this release and Prometheus in this namespace, with a monitor in every one. `[{podSelector: {}}]`: the whole namespace.
  admin: []
  egress:
    # -- true: pods reach only DNS, each other, the Kubernetes API, etcd, the backups' bucket, and what `extra` allows.
    enabled: false
    # -- Where the API server, an external etcd and the bucket are, as entries of `to`; empty: their ports at any address.
    services: []
    # -- More egress rules, for the targets of connectors and authenticators.
    extra: []
# -- `istio` or `linkerd`, if it injects sidecars (docs/kubernetes.md#service-meshes).
serviceMesh: ""

extraEnv: []
# -- Secrets and ConfigMaps with variables for the broker, as `[{secretRef: {name: mine}}]`.
envFrom: []
extraVolumes: []
extraVolumeMounts: []
extraContainers: []
initContainers: []
# -- More objects; text in them is a template.
extraObjects: []
# -- Changes to the chart's objects, as `[{kind: Service, name: mq-skeinmq-mqtt, merge: {spec: {...}}}]` (docs/kubernetes.md#patches).
patches: []

serviceMonitor:
  enabled: false
  interval: 30s
  scrapeTimeout: 10s
  labels: {}
  # -- Default: that of the pods. In another one, set `tokenSecret`, or the scrape may lack a token.
  namespace: ""
  # -- A Secret with key `token` in the monitor's namespace, best one with the role `read`. Default: `admin.monitorSecret`.
  tokenSecret: ""
  # -- They follow the chart's own, which makes `instance` the pod's name. The alerts need `namespace` and `job` unchanged.
  relabelings: []
  metricRelabelings: []
# -- Instead of the ServiceMonitor, where services are not watched.
podMonitor:
  {enabled: false, interval: 30s, scrapeTimeout: 10s, labels: {}, namespace: "", tokenSecret: "", relabelings: [], metricRelabelings: []}
prometheusRule:
  enabled: false
  # -- Default: that of the pods.
  namespace: ""
  labels: {}
  # -- Names of alerts that are left out.
  disabled: []
  # -- Where this repository is read, with a slash at the end: begins the runbooks' links.
  runbookBase: ""
  # -- More groups of rules.
  extraGroups: []
dashboards:
  # -- ConfigMaps for Grafana's sidecar.
  enabled: false
  label: grafana_dashboard
  labelValue: "1"
  annotations: {}

# The pod of `helm test`: it publishes at one node and receives at another.
tests:
  image:
    registry: docker.io
    repository: eclipse-mosquitto
    tag: 2.0.22
    digest: ""
    pullPolicy: IfNotPresent
  resources:
    requests: {cpu: 10m, memory: 16Mi}
    limits: {cpu: 500m, memory: 64Mi}

# A Job whose pods simulate devices (docs/load-testing.md). deploy/load-test.sh runs it without changing the release.
loadTest:
  # -- Above 0, every `helm test` also runs the load test with so many devices.
  devices: 0
  # -- At most 30000, unless `args` has `--offline`.
  devicesPerPod: 20000
  # -- How long a pod's devices send and receive, after all of them have connected.
  seconds: 600
  # -- Halfway through, all devices drop their connections and reconnect.
  storm: true
  # -- Default: a tls listener that accepts a password, or else a tcp listener.
  listener: ""
  # -- A Secret with `username` and `password`; default: the chart's user. The user needs all rights on `skeinmq/load-test/#`.
  loginSecret: ""
  # -- A Secret with the `ca.crt` of the listener's certificate; default: the certificate's own Secret, or else the public authorities.
  caSecret: ""
  # -- More arguments of `skeinmq-bench devices`, as `[--telemetry-interval=60]`.
  args: []
  # -- Of each pod; default: computed from its devices.
  resources: {}
  # -- Replaces the brokers' `nodeSelector` and `affinity`, so that the load comes from other machines.
  nodeSelector: {}
  # -- Default: those of the brokers.
  tolerations: []

# As a subchart, this chart also accepts `enabled`, for the condition of the dependency.
# -- `imageRegistry` replaces the default registry of every image. `imagePullSecrets` are added to every pod.
global: {}
