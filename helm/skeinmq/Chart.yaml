apiVersion: v2
name: skeinmq
description: A clustered MQTT broker (3.1, 3.1.1, 5.0) that keeps what it has acknowledged
type: application
version: 0.3.0
appVersion: 0.3.0
kubeVersion: ">=1.27.0-0"
keywords: [mqtt, broker, iot, messaging, cluster]
annotations:
  artifacthub.io/category: integration-delivery
  artifacthub.io/license: Apache-2.0
  artifacthub.io/prerelease: "true"
  artifacthub.io/operator: "false"
