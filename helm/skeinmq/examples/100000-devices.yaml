# 100,000 devices with TLS and durable sessions, a message each ten seconds, with one node away (docs/sizing.md).
replicaCount: 3
config: {shards: 2}
# No limit on CPU: a throttled node holds up the acknowledgements of the others.
resources:
  requests: {cpu: "2", memory: 4Gi, ephemeral-storage: 256Mi}
  limits: {memory: 4Gi, ephemeral-storage: 1Gi}
persistence: {size: 32Gi}
# A built-in user may do what its roles allow, and without a role nothing (docs/users.md).
auth:
  builtin: true
  rules: {default: deny, rules: [{allow: all, users: [skeinmq], topics: ["#"]}]}
