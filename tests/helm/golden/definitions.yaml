admin:
  token_file: /etc/skeinmq/admin/token
  tokens:
  - file: /etc/skeinmq/admin/monitor-token
    name: chart-monitor
    role: read
authentication:
- file: /etc/skeinmq/auth/users.txt
  name: users
  type: password_file
- file: /etc/skeinmq/users
  name: user-secrets
  type: password_file
authorization:
  allow_without_rules: true
limits:
  max_connector_queued_bytes: 512MiB
  max_outbox_bytes: 1024MiB
  max_retained_bytes: 1024MiB
  max_total_connector_bytes: 512MiB
  max_total_queued_bytes: 1536MiB
  max_user_queued_percent: 100
listeners:
- authentication:
  - users
  - user-secrets
  name: mqtt
  url: tcp://0.0.0.0:1883
log:
  level: info
