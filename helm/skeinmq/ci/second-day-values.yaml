# Client certificates, one load balancer, HTTP proxies, users with Secrets of their own, backups.
clientTls:
  existingSecret: public-tls
  clientCa: {secret: device-ca}
  crl: {secret: device-crl}
listeners:
  mqtts: {enabled: true, authentication: [devices]}
  wss: {enabled: true, service: {port: 443}, tls: {existingSecret: web-tls, clientCa: {secret: ""}}}
  ws:
    enabled: true
    ingress: {host: mqtt.example, className: traefik, tlsSecret: web-tls}
    httpRoute: {parentRefs: [{name: public, namespace: gateways}], hostnames: [mqtt.example]}
services:
  public: {type: LoadBalancer, loadBalancerIP: 192.0.2.10, listeners: [mqtts, wss]}
trustedProxies: [10.0.0.0/8]
admin:
  ingress: {host: dashboard.example, annotations: {example/auth: sso}}
  httpRoute: {parentRefs: [{name: inside}]}
networkPolicy:
  admin: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: gateways}}}]
auth:
  users: [{name: ann, secret: ann}, {name: bob, secret: team, key: bob}]
  secrets: [token-key]
  authenticators:
    - {name: devices, type: certificate}
    - {name: tokens, type: jwt, secret_file: /etc/skeinmq/secrets/token-key/key}
    - {name: portal, type: http, url: "https://portal.example/mqtt", headers: ["Authorization: Bearer of-the-portal"]}
updateStrategy: {rollingUpdate: {partition: 2}}
backup: {schedule: "17 3 * * *", claim: backups}
