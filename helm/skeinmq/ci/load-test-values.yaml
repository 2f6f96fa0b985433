# A million simulated devices over TLS, in `helm test`.
listeners:
  mqtts: {enabled: true}
clientTls: {existingSecret: public-tls}
loadTest: {devices: 1000000}
