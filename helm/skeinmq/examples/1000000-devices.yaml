# 1,000,000 devices with TLS and durable sessions, a message each ten seconds, with one node away (docs/sizing.md).
replicaCount: 6
config: {shards: 4}
# No limit on CPU: a throttled node holds up the acknowledgements of the others.
resources:
  requests: {cpu: "4", memory: 16Gi, ephemeral-storage: 256Mi}
  limits: {memory: 16Gi, ephemeral-storage: 1Gi}
persistence: {size: 128Gi}
# A built-in user may do what its roles allow, and without a role nothing (docs/users.md).
auth:
  builtin: true
  rules: {default: deny, rules: [{allow: all, users: [skeinmq], topics: ["#"]}]}
