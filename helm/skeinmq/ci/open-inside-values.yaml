# No certificates inside: for a network that encrypts by itself (a mesh), and one member of etcd.
internalTls: {mode: "off"}
coordinator: etcd
etcd: {members: 1}
serviceAccount: {name: mq, automountToken: true, annotations: {example/role: broker}}
podDisruptionBudget: {enabled: true, maxUnavailable: "34%"}
