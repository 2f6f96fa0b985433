{{/* What cannot be, beyond values.schema.json. */}}

{{- define "skeinmq.checkValues" -}}
{{- $v := .Values -}}
{{- $existing := eq $v.internalTls.mode "existing" -}}
{{- $memory := dig "limits" "memory" "256Mi" $v.resources -}}
{{- /* On EKS, an annotation of the service account can bring the web identity. */ -}}
{{- $accountRole := or (not $v.serviceAccount.create) (get (default dict $v.serviceAccount.annotations) "eks.amazonaws.com/role-arn") -}}
{{- if eq (toString $v.enabled) "false" -}}
  {{- fail (printf "enabled: false needs a parent chart whose dependency has `condition: %s.enabled`" .Chart.Name) -}}
{{- else if gt (int $v.replicaCount) (int $v.cluster.maxReplicas) -}}
  {{- fail (printf "replicaCount %v is more than cluster.maxReplicas %v" $v.replicaCount $v.cluster.maxReplicas) -}}
{{- else if and (not $v.cluster.enabled) (gt (int $v.replicaCount) 1) -}}
  {{- fail "replicaCount: without a cluster (cluster.enabled: false) there is one node" -}}
{{- else if and (not $v.cluster.enabled) $v.autoscaled -}}
  {{- fail "autoscaled: without a cluster (cluster.enabled: false) there is one node" -}}
{{- else if and $v.cluster.enabled (gt (int $v.cluster.minCopies) (default 3 $v.cluster.copies | int)) -}}
  {{- fail "cluster.minCopies: at most cluster.copies" -}}
{{- else if and $v.cluster.enabled (gt (int $v.replicaCount) 0) (lt (int $v.replicaCount) (int $v.cluster.minCopies)) -}}
  {{- $why := "no durable session would be served; add pods, or lower cluster.minCopies" -}}
  {{- fail (printf "replicaCount %v is less than cluster.minCopies %v: %s" $v.replicaCount $v.cluster.minCopies $why) -}}
{{- else if and $v.cluster.enabled (not (or .mq.lease .mq.etcd $v.etcd.external.endpoints)) -}}
  {{- fail "etcd.external.endpoints: name an etcd, or let the chart bring one (etcd.enabled: true)" -}}
{{- else if and .mq.lease $v.etcd.external.endpoints -}}
  {{- fail "etcd.external.endpoints: needs coordinator: etcd" -}}
{{- else if and .mq.zoneLookup (or (not $v.cluster.zoneLabel) ($v.config.node).zone (get $v.config "node.zone")) -}}
  {{- fail "cluster.zoneLookup: needs cluster.zoneLabel, and no config.node.zone" -}}
{{- else if and $existing (not $v.internalTls.nodeSecret) -}}
  {{- fail "internalTls.nodeSecret: needed with internalTls.mode: existing" -}}
{{- else if and $existing .mq.etcd (not $v.internalTls.etcdSecret) -}}
  {{- fail "internalTls.etcdSecret: needed with internalTls.mode: existing" -}}
{{- else if lt (int $v.drain.terminationGracePeriodSeconds) (add $v.drain.seconds 45) -}}
  {{- fail "drain.terminationGracePeriodSeconds: at least 45 more than drain.seconds" -}}
{{- else if and (hasKey .mq.folders "client-tls") (not (or $v.clientTls.existingSecret $v.clientTls.certManager.enabled)) -}}
  {{- fail "clientTls: tls and wss listeners need existingSecret or certManager" -}}
{{- else if hasKey $v.config "listeners" -}}
  {{- fail "config.listeners: use the value listeners" -}}
{{- else if hasKey $v.config "authentication" -}}
  {{- fail "config.authentication: use the value auth.authenticators" -}}
{{- else if and $v.admin.usersSecret (dig "admin" "tokens" "" $v.config) -}}
  {{- fail "admin.usersSecret: config.admin.tokens would replace it; add the token there, with users: true" -}}
{{- else if and $v.auth.builtin (not $v.persistence.enabled) -}}
  {{- fail "auth.builtin: built-in users are kept on the volumes; it needs persistence.enabled" -}}
{{- else if lt (include "skeinmq.mebibytes" $memory | float64) 256.0 -}}
  {{- fail (printf "resources.limits.memory: got %v; at least 256Mi" $memory) -}}
{{- else if and (or $v.backup.schedule $v.backup.restore) (eq (empty $v.backup.s3.url) (empty $v.backup.claim)) -}}
  {{- fail "backup: give either s3.url or claim" -}}
{{- else if and $v.backup.s3.url (not (or $v.backup.s3.secret $v.backup.s3.roleArn $accountRole)) -}}
  {{- fail "backup.s3.url: needs backup.s3.secret or backup.s3.roleArn" -}}
{{- else if and $v.backup.s3.secret $v.backup.s3.roleArn -}}
  {{- fail "backup.s3: give either secret or roleArn" -}}
{{- else if and $v.backup.schedule (not (dig "enabled" true $v.admin.service)) -}}
  {{- fail "backup.schedule: needs admin.service" -}}
{{- end -}}
{{- range $v.auth.authenticators }}{{ if and .headers .headers_file -}}
  {{- fail (printf "auth.authenticators: %s: give either headers or headers_file" .name) -}}
{{- end }}{{ end -}}

{{- $lacking := list
  (and $v.auth.enabled (not (or $v.auth.existingSecret $v.auth.password)) "auth.existingSecret")
  (and (not (or $v.admin.existingSecret $v.admin.token)) "admin.existingSecret")
  (and $v.cluster.enabled (eq $v.internalTls.mode "generate") "internalTls.mode (certManager or existing)") | compact -}}
{{- if and $lacking (not $v.secrets.generate) -}}
  {{- fail (print "secrets.generate is false: give " (join ", " $lacking)) -}}
{{- end -}}

{{- include "skeinmq.checkText" (list "config" $v.config) -}}
{{- include "skeinmq.checkText" (list "auth" (pick $v.auth "rules" "authenticators")) -}}
{{- range $name, $_ := $v.listeners -}}
  {{- include "skeinmq.checkText" (list (printf "listeners.%s.options" $name) .options) -}}
{{- end -}}
{{- end -}}

{{/* (list PATH VALUE). Helm reads 0123 as 83, 1e6 as 1000000 and yes as true before the chart sees them. */}}
{{- define "skeinmq.checkText" -}}
{{- $path := first . -}}
{{- $value := last . -}}
{{- $texts := print "([._](name|id|zone|users?|username|password|secret|clients|topics?|filter|from|group|key|payload"
  `|note|issuer|audience|claim|alpn)(\[[0-9]+\])?|\.headers\..*)$` -}}
{{- if has (kindOf $value) (list "map" "slice") -}}
  {{- $form := ternary "%s.%v" "%s[%v]" (kindIs "map" $value) -}}
  {{- range $key, $each := $value }}{{ include "skeinmq.checkText" (list (printf $form $path $key) $each) }}{{ end -}}
{{- else if has (kindOf $value) (list "string" "invalid") -}}
{{- else if and (regexMatch $texts $path) (not (regexMatch `^config\.(security|limits)\.` $path)) -}}
  {{- $read := ternary "true or false" "a number" (kindIs "bool" $value) -}}
  {{- $remedy := "put it in quotes, or use --set-string" -}}
  {{- fail (printf "%s: YAML has read this text as %s, which may have changed it; %s" $path $read $remedy) -}}
{{- else if and (kindIs "float64" $value) (ge (float64 $value) 9007199254740992.0) -}}
  {{- fail (printf "%s: Helm rounds a number as large as %v; put it in quotes" $path $value) -}}
{{- end -}}
{{- end -}}

{{- define "skeinmq.checkListeners" -}}
{{- range $name, $_ := .mq.listeners -}}
  {{- if not (or .config.authentication .config.allow_anonymous) -}}
    {{- $remedy := "give it users (auth), or options.allow_anonymous: true" -}}
    {{- fail (printf "listeners.%s would refuse every client: %s" $name $remedy) -}}
  {{- else if and .config.crl_file (not .config.client_ca_file) -}}
    {{- fail (printf "listeners.%s: a crl needs a clientCa" $name) -}}
  {{- else if and .tls (not .config.cert_file) -}}
    {{- fail (printf "listeners.%s.tls: needs the scheme tls, wss or https" $name) -}}
  {{- else if and (or .ingress .httpRoute) (not (and (has .scheme (list "ws" "http")) (dig "service" "enabled" true .))) -}}
    {{- fail (printf "listeners.%s: ingress and httpRoute need the scheme ws or http, and the listener's Service" $name) -}}
  {{- end -}}
{{- end -}}
{{- range $name, $_ := .Values.services -}}
  {{- if or (hasKey $.Values.listeners $name) (has $name (list "admin" "peers" "etcd")) -}}
    {{- fail (printf "services.%s: another Service has that name" $name) -}}
  {{- else if or .port .nodePort -}}
    {{- fail (printf "services.%s: port and nodePort are those of each listener's service" $name) -}}
  {{- end -}}
  {{- range .listeners -}}
    {{- $own := dig . "service" dict $.mq.listeners -}}
    {{- if not (hasKey $.mq.listeners .) -}}
      {{- fail (printf "services.%s: no listener %s is enabled" $name .) -}}
    {{- else if and $own.nodePort (dig "enabled" true $own) (ne (dig "type" "ClusterIP" $own) "ClusterIP") -}}
      {{- fail (printf "services.%s: the Service of listener %s has its nodePort already" $name .) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- with .Values.admin -}}
  {{- $outside := or .ingress.host .httpRoute.parentRefs (ne (dig "type" "ClusterIP" .service) "ClusterIP") -}}
  {{- if and $outside $.Values.networkPolicy.enabled (not $.Values.networkPolicy.admin) -}}
    {{- $who := "the gateway, the ingress controller or the addresses" -}}
    {{- fail (printf "networkPolicy.admin: name %s that are to reach the dashboard" $who) -}}
  {{- end -}}
{{- end -}}
{{- end -}}
