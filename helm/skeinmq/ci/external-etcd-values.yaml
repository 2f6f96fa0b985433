# An etcd that is there already, with TLS and a user; secrets of the operator's own, as with GitOps.
fullnameOverride: plant
coordinator: etcd
etcd:
  enabled: false
  external:
    endpoints: ["https://etcd-0.example:2379", "https://etcd-1.example:2379", "https://etcd-2.example:2379"]
    tlsSecret: etcd-client
    user: plant
    passwordSecret: etcd-password
internalTls: {mode: existing, nodeSecret: plant-nodes}
auth: {existingSecret: plant-users}
admin: {existingSecret: plant-admin}
clientTls: {existingSecret: plant-clients}
listeners:
  mqtts: {enabled: true, service: {type: NodePort, nodePort: 30883}}
persistence: {storageClass: "-"}
networkPolicy: {enabled: false}
