# Values for Argo CD, which renders without the cluster: every rendering is the same. The Secrets come from elsewhere (External
# Secrets, Sealed Secrets), certificates from cert-manager.
secrets: {generate: false}
admin: {existingSecret: mq-admin} # key `token`
auth:
  enabled: false
  users: [{name: backend, secret: mq-backend}] # key `password`
  rules: {default: deny, rules: [{allow: all, users: [backend], topics: ["#"]}]}
cluster: {copies: 3} # so that the quotas allow for them
internalTls: {mode: certManager}
backup:
  schedule: "17 3 * * *"
  s3: {url: "s3://backups/mq", region: eu-central-1, secret: mq-s3}
