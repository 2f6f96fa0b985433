{{/*
The init container of cluster.zoneLookup. It reads the zone from the pod's Node, and writes a copy of the configuration with
node.zone. The copy cannot become stale, because a changed configuration replaces the pod.
*/}}
{{- define "skeinmq.zoneContainer" -}}
{{- $v := .Values -}}
- name: zone
  image: {{ .mq.zoneImage }}
  imagePullPolicy: {{ dig "image" "pullPolicy" "IfNotPresent" $v.cluster.zoneLookup }}
  securityContext: {{ toJson $v.securityContext }}
  resources: {{ toJson $v.resources }} # the broker's, so that the pod's requests and its QoS class stay the same
  env:
    - {name: MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
    - {name: LABEL, value: {{ quote $v.cluster.zoneLabel }}}
  command: [/bin/sh, -euc]
  args:
    - |
      cd /etc/skeinmq
      host=$KUBERNETES_SERVICE_HOST
      case $host in *:*) host="[$host]" ;; esac
      node=$(printf 'Authorization: Bearer %s' "$(cat kubernetes/token)" | curl -fsSg --max-time 20 --noproxy '*' -H @- \
        --cacert kubernetes/ca.crt "https://$host:$KUBERNETES_SERVICE_PORT/api/v1/nodes/$MACHINE")
      zone=$(printf %s "$node" | tr -d ' \n' | grep -o '"labels":{[^}]*' | tr ',{' '\n\n' | grep -F "\"$LABEL\":" | cut -d '"' -f 4)
      echo "$LABEL of $MACHINE: ${zone:-none}"
      cat config/skeinmq.yaml >zone/skeinmq.yaml
      [ -z "$zone" ] || printf '\nnode.zone: "%s"\n' "$zone" >>zone/skeinmq.yaml
  volumeMounts:
    - {name: config, mountPath: /etc/skeinmq/config, readOnly: true}
    - {name: kubernetes, mountPath: /etc/skeinmq/kubernetes, readOnly: true}
    - {name: zone, mountPath: /etc/skeinmq/zone}
{{- end -}}
