{{/* Parts of pod specifications. Unless stated otherwise, a template takes the root context. */}}

{{/* Takes (list ROOT PLACEMENT), where PLACEMENT has a nodeSelector and tolerations. */}}
{{- define "vow.pod" -}}
{{- $ := first . -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- toYaml $.Values.podSecurityContext | nindent 2 }}
{{- with $.Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . | quote }}
  {{- end }}
{{- end }}
{{- with (last .).nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with (last .).tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{- define "vow.container" -}}
image: {{ include "vow.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{- toYaml .Values.securityContext | nindent 2 }}
terminationMessagePolicy: FallbackToLogsOnError
{{- end -}}

{{/* The container of a node, without its command. Takes (list ROOT POD_NAME); an empty name selects the pod's own. */}}
{{- define "vow.nodeContainer" -}}
{{- $ := first . -}}
{{ include "vow.container" $ }}
resources: {{- toYaml $.Values.resources | nindent 2 }}
env:
  - name: VOW_NODE_NAME
    {{- with last . }}
    value: {{ . }}
    {{- else }}
    valueFrom: {fieldRef: {fieldPath: metadata.name}}
    {{- end }}
  {{- $seata := ternary (dict "SEATA" 8091 "SEATA_METADATA" 7091) (dict) $.Values.seata.enabled }}
  {{- range $listener, $port := merge (dict "CLIENT" 7400 "PEER" 7401 "HTTP" 7480) $seata }}
  - name: VOW_{{ $listener }}_ADVERTISE
    value: $(VOW_NODE_NAME).{{ include "vow.domain" $ }}:{{ $port }}
  {{- end }}
  - name: VOW_CLUSTER_INITIAL
    valueFrom: {configMapKeyRef: {name: {{ include "vow.fullname" $ }}, key: initial}}
  - name: VOW_CLUSTER_STANDBYS
    valueFrom: {configMapKeyRef: {name: {{ include "vow.fullname" $ }}, key: standbys, optional: true}}
  # A subdirectory, because the root of a volume may contain lost+found.
  - {name: VOW_NODE_DATA, value: /var/lib/vow/data}
  - {name: VOW_CONFIG, value: /etc/vow/config/vow.toml}
  {{- with $.Values.extraEnv }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
volumeMounts:
  - {name: data, mountPath: /var/lib/vow}
  - {name: config, mountPath: /etc/vow/config, readOnly: true}
  - {name: tls, mountPath: /etc/vow/tls, readOnly: true}
  - {name: tmp, mountPath: /tmp}
  {{- range $index, $secret := $.Values.serviceSecrets }}
  - {name: service-{{ $index }}, mountPath: /etc/vow/services/{{ $secret }}, readOnly: true}
  {{- end }}
  {{- if and $.Values.seata.enabled $.Values.seata.accessKeysSecret }}
  - {name: seata, mountPath: /etc/vow/seata, readOnly: true}
  {{- end }}
  {{- with $.Values.extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end -}}

{{- define "vow.nodeVolumes" -}}
- name: config
  configMap: {name: {{ include "vow.fullname" . }}}
- name: tls
  secret: {secretName: {{ include "vow.nodeSecret" . }}, defaultMode: 288}  # 0440
- name: tmp
  emptyDir: {}
{{- range $index, $secret := .Values.serviceSecrets }}
- name: service-{{ $index }}
  secret: {secretName: {{ $secret | quote }}, optional: true, defaultMode: 288}  # 0440
{{- end }}
{{- if and .Values.seata.enabled .Values.seata.accessKeysSecret }}
- name: seata
  secret: {secretName: {{ .Values.seata.accessKeysSecret | quote }}, defaultMode: 288}  # 0440
{{- end }}
{{- with .Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/* A container that runs the command line as the admin, without its command. Takes (list ROOT ENDPOINTS EXTRA_ENV). */}}
{{- define "vow.adminContainer" -}}
{{- $ := first . -}}
{{ include "vow.container" $ }}
resources: {{- toYaml $.Values.tools.resources | nindent 2 }}
workingDir: /tmp
env:
  - {name: VOW_ENDPOINTS, value: {{ index . 1 | quote }}}
  - {name: VOW_CA_FILE, value: /etc/vow/tls/ca.crt}
  - {name: VOW_CERT_FILE, value: /etc/vow/tls/tls.crt}
  - {name: VOW_KEY_FILE, value: /etc/vow/tls/tls.key}
  {{- with last . }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
volumeMounts:
  - {name: tls, mountPath: /etc/vow/tls, readOnly: true}
  - {name: tmp, mountPath: /tmp}
{{- end -}}

{{/* Takes (list ROOT IS_SECRET_OPTIONAL). */}}
{{- define "vow.adminVolumes" -}}
- name: tls
  secret: {secretName: {{ include "vow.adminSecret" (first .) }}, optional: {{ last . }}, defaultMode: 288}  # 0440
- name: tmp
  emptyDir: {}
{{- end -}}

{{- define "vow.dataClaimSpec" -}}
accessModes: [ReadWriteOnce]
{{- with .Values.persistence.storageClass }}
storageClassName: {{ . | quote }}
{{- end }}
resources:
  requests: {storage: {{ .Values.persistence.size }}}
{{- end -}}

{{/* Annotations that keep Helm, Argo CD and Flux from deleting an object. */}}
{{- define "vow.keepAnnotations" -}}
helm.sh/resource-policy: keep
argocd.argoproj.io/sync-options: Prune=false,Delete=false
kustomize.toolkit.fluxcd.io/prune: disabled
{{- end -}}

{{/* Returns a nonempty string if no node may run. */}}
{{- define "vow.isStopped" -}}
{{ if or .Values.stopped .Values.restore.from }}true{{ end }}
{{- end -}}

{{/* Takes (list KEY_PREFIX SETTINGS), and returns TOML with dotted keys. toToml would write 4 as 4.0. */}}
{{- define "vow.toml" -}}
{{- range $key, $value := last . }}
{{- $name := print (first $) (ternary $key (quote $key) (regexMatch "^[a-z_]+$" $key)) }}
{{- if kindIs "map" $value }}
{{- include "vow.toml" (list (print $name ".") $value) }}
{{- else if not (kindIs "invalid" $value) }}
{{ $name }} = {{ if kindIs "float64" $value }}{{ int64 $value }}{{ else }}{{ toRawJson $value }}{{ end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The configuration file. Lists in the user's settings are extended, not replaced. */}}
{{- define "vow.config" -}}
{{- $config := deepCopy .Values.config -}}
{{- $nodeNames := ternary (list) (list "vow-node") .Values.tls.certManager.enabled -}}
{{- $nodeNames = .Values.tls.nodeNames | default (append $nodeNames (include "vow.domain" .)) -}}
{{- $admins := list (include "vow.adminName" .) (dig "auth" "admins" "" $config) -}}
{{- $hosts := list (include "vow.sharedHosts" .) (dig "http" "allowed_hosts" "" $config) -}}
{{- $tls := dict "ca_file" "/etc/vow/tls/ca.crt" "cert_file" "/etc/vow/tls/tls.crt" "key_file" "/etc/vow/tls/tls.key" -}}
{{- $_ := set $tls "node_names" (join "," $nodeNames) -}}
{{- $auth := dict "admins" (compact $admins | join ",") -}}
{{- $http := dict "allowed_hosts" (compact $hosts | join ",") -}}
{{- $consoles := list -}}
{{- range $id, $url := .Values.consoles }}{{ $consoles = append $consoles (print $id "=" $url) }}{{ end -}}
{{- with $consoles }}{{ $_ := set $http "consoles" (join "," .) }}{{ end -}}
{{- with int64 .Values.home }}{{ $config = mergeOverwrite $config (dict "cluster" (dict "home" .)) }}{{ end -}}
{{- if .Values.backup.enabled }}{{ $config = mergeOverwrite $config (dict "backup" (dict "max_age" .Values.backup.maxAge)) }}{{ end -}}
{{- if .Values.seata.enabled -}}
{{- $seata := dict "listen" "0.0.0.0:8091" "metadata_listen" "0.0.0.0:7091" "tls" .Values.seata.tls -}}
{{- with .Values.seata.allow }}{{ $_ := set $seata "allow" (join "," .) }}{{ end -}}
{{- if .Values.seata.accessKeysSecret }}{{ $_ := set $seata "access_keys_file" "/etc/vow/seata/access-keys" }}{{ end -}}
{{- $config = mergeOverwrite $config (dict "seata" $seata) -}}
{{- end -}}
{{- include "vow.toml" (list "" (mergeOverwrite $config (dict "tls" $tls "auth" $auth "http" $http))) | trim -}}
{{- end -}}

{{/* The agent's configuration file. The routes come last, because each starts a table. */}}
{{- define "vow.agentConfig" -}}
listen = "0.0.0.0:7490"
{{- include "vow.toml" (list "" (omit .Values.agent.config "routes")) }}
{{- range .Values.agent.config.routes }}
[[routes]]
{{- include "vow.toml" (list "" .) }}
{{- end }}
{{- end -}}
