{{- /* The load test. As a test hook it is started by no install, upgrade or rollback, and `helm test` replaces the Job. */ -}}
{{- include "skeinmq.objects" (list . "skeinmq.load.yaml") -}}
{{- define "skeinmq.load.yaml" -}}
{{- $v := .Values -}}
{{- $mq := .mq -}}
{{- if ($v.loadTest).devices -}}
{{- /* --reuse-values brings no defaults for values that the release's chart lacked. */ -}}
{{- $test := merge (deepCopy $v.loadTest) (dict "devicesPerPod" 20000 "seconds" 600) -}}
{{- $args := default list $test.args -}}
{{- $offline := has "--offline" $args -}}
{{- $pods := divf $test.devices $test.devicesPerPod | ceil | int64 -}}
{{- $share := divf $test.devices $pods | ceil -}}
{{- if and (gt $share 30000.0) (not $offline) -}}
  {{- fail "loadTest.devicesPerPod: a pod has ports for 30000 connected devices at most" -}}
{{- end -}}

{{- /* The generator has a password, but no WebSocket, client certificate or PROXY header. */ -}}
{{- $usable := dict -}}
{{- range $name, $_ := $mq.listeners -}}
  {{- $open := include "skeinmq.admitsTest" (dict "root" $ "config" .config "ownLogin" $test.loginSecret) -}}
  {{- if and $open (dig "service" "enabled" true .) (eq $name (default $name $test.listener)) -}}
    {{- $_ = merge $usable (dict .scheme $name) -}}
  {{- end -}}
{{- end -}}
{{- $name := or $usable.tls $usable.tcp | required (print "loadTest.listener: needs an enabled tcp or tls listener with its own Service, "
  "which admits the chart's user or loadTest.loginSecret without a client certificate or a PROXY header") -}}
{{- $listener := get $mq.listeners $name -}}

{{- /* The Secret of a certificate from a public authority has no ca.crt. */ -}}
{{- $caSecret := "" -}}
{{- with $listener.certificates -}}
  {{- $own := default $mq.clientTlsSecret .existingSecret -}}
  {{- $data := (lookup "v1" "Secret" $mq.namespace $own).data -}}
  {{- $caSecret = or $test.caSecret (and (or (not $data) (get $data "ca.crt")) $own) -}}
{{- end -}}

{{- /* A device needs most memory during its TLS handshake. The generator has one thread. */ -}}
{{- $kibibytes := ternary 0.25 (ternary 80 4 (eq $listener.scheme "tls")) $offline -}}
{{- $memory := printf "%dMi" (divf (mulf $share $kibibytes) 1024 | ceil | add 128) -}}
{{- $cpu := printf "%dm" (divf $share 40 | int64 | max 50 | min 1000) -}}
{{- $resources := dict "requests" (dict "cpu" $cpu "memory" $memory) "limits" (dict "cpu" "1" "memory" $memory) -}}

{{- /* The default range has 28,000 ports, and a closed connection can hold its port for a minute. Every pod may set this sysctl. */ -}}
{{- $ports := dict "name" "net.ipv4.ip_local_port_range" "value" "1024 65535" -}}
{{- $security := set (deepCopy $v.podSecurityContext) "sysctls" (list $ports) -}}
{{- $fields := include "skeinmq.scheduling" . | fromJson -}}
{{- with $test.nodeSelector }}{{ $_ := set (unset $fields "affinity") "nodeSelector" . }}{{ end -}}
{{- with $test.tolerations }}{{ $_ := set $fields "tolerations" . }}{{ end -}}
apiVersion: batch/v1
kind: Job
{{ include "skeinmq.metadata" (dict "root" $ "name" (print $mq.name "-load") "component" "test"
  "annotations" (dict "helm.sh/hook" "test" "helm.sh/hook-weight" "1" "helm.sh/hook-delete-policy" "before-hook-creation")) }}
spec:
  completionMode: Indexed
  completions: {{ $pods }}
  parallelism: {{ $pods }}
  backoffLimit: 0 # a second attempt would hide a loss
  template:
    metadata:
      # The NetworkPolicy admits the component `test`. A sidecar would keep the pod from ending.
      {{- $labels := merge (dict "sidecar.istio.io/inject" "false") $mq.selectors.test $v.commonLabels $mq.labels }}
      labels: {{ toJson $labels }}
      annotations:
        linkerd.io/inject: disabled
        cluster-autoscaler.kubernetes.io/safe-to-evict: "false"
        karpenter.sh/do-not-disrupt: "true"
    spec:
      restartPolicy: Never
      terminationGracePeriodSeconds: 300 # after SIGTERM the generator removes its sessions
      serviceAccountName: {{ quote $mq.account }}
      automountServiceAccountToken: false
      {{- include "skeinmq.podSpec" (dict "root" $ "security" $security "fields" $fields) | nindent 6 }}
      containers:
        - name: devices
          image: {{ $mq.image }}
          imagePullPolicy: {{ $v.image.pullPolicy }}
          securityContext: {{ toJson $v.securityContext }}
          resources: {{ default $resources $test.resources | toJson }}
          {{- $login := include "skeinmq.testLogin" (dict "root" $ "secret" $test.loginSecret "password" "SKEINMQ_BENCH_PASSWORD") }}
          {{- if not $listener.config.authentication }}{{ $login = "" }}{{ end }}
          env:
            - {name: INDEX, valueFrom: {fieldRef: {fieldPath: "metadata.annotations['batch.kubernetes.io/job-completion-index']"}}}
            {{- indent 12 $login }}
          command: [skeinmq-bench, devices]
          args:
            - --host={{ $mq.name }}-{{ $name }}.{{ $mq.namespace }}.svc
            - --port={{ dig "service" "port" $listener.port $listener }}
            - --allow-remote
            {{- if $listener.certificates }}
            - --tls={{ if $caSecret }}/tls/ca.crt{{ else }}/etc/ssl/certs/ca-certificates.crt{{ end }}
            {{- end }}
            {{- if $login }}
            - --username=$(USERNAME)
            {{- end }}
            - --id=load-test-
            - --topic=skeinmq/load-test
            - --devices={{ int64 $test.devices }}
            - --generators={{ $pods }}
            - --generator-index=$(INDEX)
            - --seconds={{ int64 $test.seconds }}
            {{- if and (dig "storm" true $test) (not $offline) }}
            - --storm-at={{ div $test.seconds 2 }}
            {{- end }}
            - --clean-up
            {{- range $args }}
            - {{ quote . }}
            {{- end }}
      {{- with $caSecret }}
          volumeMounts: [{name: tls, mountPath: /tls, readOnly: true}]
      # Optional, so that a pod without the file fails instead of waiting.
      volumes: [{name: tls, secret: {secretName: {{ quote . }}, optional: true, items: [{key: ca.crt, path: ca.crt}]}}]
      {{- end }}
{{- end }}
{{- end }}
