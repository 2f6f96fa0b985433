admin:
  allow_plaintext: true
  listen: 0.0.0.0:9883
cluster:
  ca_file: /etc/skeinmq/node-tls/ca.crt
  cert_file: /etc/skeinmq/node-tls/tls.crt
  drain_timeout_ms: 60s
  key_file: /etc/skeinmq/node-tls/tls.key
  kubernetes: mq-skeinmq
  kubernetes_account: /etc/skeinmq/kubernetes
  listen: 0.0.0.0:7883
  name: mq-skeinmq
data_dir: /var/lib/skeinmq
definitions_trusted: true
listeners:
- name: mqtt
  url: tcp://0.0.0.0:1883
log:
  format: json
shards: 2
