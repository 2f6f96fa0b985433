{{- /* The new program reads the new configuration. If it refuses it, Helm ends before anything has changed. */ -}}
{{- include "skeinmq.objects" (list . "skeinmq.config-check.yaml") -}}
{{- define "skeinmq.config-check.yaml" -}}
{{- $v := .Values -}}
{{- $mq := .mq -}}
{{- if ne (toString ($v.configCheck).enabled) "false" -}}

{{- /* The pod runs before anything of the new revision exists. It skips absent files unless it has all that a broker will have. */ -}}
{{- $secrets := include "skeinmq.checkedSecrets" . | fromYaml -}}
{{- $whole := and $secrets.complete (not (or $v.extraVolumeMounts $v.initContainers $v.extraContainers $v.extraObjects
  $v.podAnnotations (contains "/var/lib/skeinmq/" (toYaml $mq.config)) (contains `"volumeMounts"` (toJson $v.patches)))) -}}
{{- $files := dict "skeinmq.yaml" (toYaml $mq.fixed) "acl.yaml" $mq.rules -}}
{{- $arguments := list "--check-config" "--config=/etc/skeinmq/config/skeinmq.yaml" -}}
{{- if not $whole }}{{ $arguments = append $arguments "--skip-absent-files" }}{{ end -}}
{{- $definitions := include "skeinmq.definitionsName" . -}}
{{- if $mq.reloads }}{{ $_ := set $files $definitions (toYaml $mq.definitions) }}{{ end -}}
{{- if dig "tenants" "file" "" $mq.config }}{{ $_ := set $files "tenants.yaml" $mq.tenants }}{{ end -}}
{{- if and $v.auth.users $mq.usersByApi }}{{ $arguments = append $arguments "--set=user_secrets.dir=/etc/skeinmq/users" }}{{ end -}}
{{- if $mq.reloads }}{{ $arguments = append $arguments (print "--set=definitions_file=/etc/skeinmq/config/" $definitions) }}{{ end -}}

{{- /* The brokers' variables. Objects that the new revision may make are optional. */ -}}
{{- $env := include "skeinmq.env" . | fromYamlArray -}}
{{- $envFrom := default list $v.envFrom | deepCopy -}}
{{- range concat $env $envFrom -}}
  {{- with dig "valueFrom" "secretKeyRef" "" . }}{{ if not .optional -}}
    {{- $_ := include "skeinmq.checkSecret" (dict "root" $ "name" .name "keys" (list .key)) -}}
  {{- end }}{{ end -}}
  {{- range pick (default . .valueFrom) "secretKeyRef" "configMapKeyRef" "secretRef" "configMapRef" -}}
    {{- $_ := set . "optional" true -}}
  {{- end -}}
  {{- with dig "valueFrom" "resourceFieldRef" "" . }}{{ $_ := unset . "containerName" }}{{ end -}}
{{- end -}}
{{- $env = prepend (rest $env) (dict "name" "SKEINMQ_NODE_ID" "value" (print $mq.name "-0")) -}}

{{- /* Before an install, a pull Secret or an account of extraObjects does not exist. A rollback is not checked:
after a failed hook, Helm would leave the release locked as pending-rollback. */ -}}
{{- $annotations := dict "linkerd.io/inject" "disabled"
  "helm.sh/hook" (print (ternary "pre-install," "" (empty $v.extraObjects)) "pre-upgrade")
  "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" "helm.sh/hook-output-log-policy" "hook-failed"
  "argocd.argoproj.io/hook" "PreSync" "argocd.argoproj.io/hook-delete-policy" "BeforeHookCreation,HookSucceeded" -}}
{{- range $name, $text := $files }}{{ $_ := set $annotations (print "skeinmq/" $name) (print $text "\n") }}{{ end -}}
apiVersion: v1
kind: Pod
{{ include "skeinmq.metadata" (dict "root" $ "name" (print $mq.name "-check" $mq.hookSuffix) "component" "check"
  "labels" (merge (dict "sidecar.istio.io/inject" "false") $v.podLabels) "annotations" $annotations) }}
spec:
  restartPolicy: Never
  activeDeadlineSeconds: 240
  terminationGracePeriodSeconds: 0 # Helm 4 does not wait until the pod of a failed check is gone
  automountServiceAccountToken: false
  {{- $fields := include "skeinmq.scheduling" . | fromJson }}
  {{- $_ := set $fields "serviceAccountName" (and (not $v.serviceAccount.create) $mq.account) }}
  {{- include "skeinmq.podSpec" (dict "root" $ "security" $v.podSecurityContext "fields" $fields) | nindent 2 }}
  containers:
    - name: config
      image: {{ $mq.image }}
      imagePullPolicy: {{ $v.image.pullPolicy }}
      securityContext: {{ toJson $v.securityContext }}
      args: {{ toJson $arguments }}
      env: {{- toYaml $env | nindent 8 }}
      envFrom: {{ toJson $envFrom }}
      terminationMessagePolicy: FallbackToLogsOnError
      resources: {{ default dict ($v.configCheck).resources | toJson }}
      volumeMounts:
        - {name: config, mountPath: /etc/skeinmq/config, readOnly: true}
        {{- if $mq.usersByApi }}
        - {name: users, mountPath: /etc/skeinmq/users, readOnly: true}
        {{- end }}
        {{- with $secrets.mounts }}{{ toYaml . | nindent 8 }}{{ end }}
  volumes:
    - name: config
      downwardAPI:
        items:
          {{- range $name, $_ := $files }}
          - {path: {{ $name }}, fieldRef: {fieldPath: "metadata.annotations['skeinmq/{{ $name }}']"}}
          {{- end }}
    {{- if $mq.usersByApi }}
    - {name: users, emptyDir: {}}
    {{- end }}
    {{- with $secrets.volumes }}{{ toYaml . | nindent 4 }}{{ end }}
{{- end }}
{{- end }}
