{{- if .Values.agent.enabled }}
{{- $name := include "vow.fullname" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "vow.metadata" (list . "-agent" "agent") | nindent 2 }}
data:
  agent.toml: |
    {{- include "vow.agentConfig" . | nindent 4 }}
---
# All pods finish branches. For each database, the holder of its lock delivers the messages, and the others stand by.
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "vow.metadata" (list . "-agent" "agent") | nindent 2 }}
spec:
  # A restore requires that all holders of locks restart.
  replicas: {{ ternary (int .Values.agent.replicas) 0 (empty .Values.restore.from) }}
  selector:
    matchLabels:
      {{- include "vow.selector" (list . "agent") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "vow.labels" (list . "agent") | nindent 8 }}
      annotations:
        checksum/config: {{ include "vow.agentConfig" . | sha256sum }}
    spec:
      {{- include "vow.pod" (list . .Values.agent) | nindent 6 }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "vow.selector" (list . "agent") | nindent 14 }}
      containers:
        - name: agent
          args: [agent, --config, /etc/vow/config/agent.toml]
          {{- include "vow.container" . | nindent 10 }}
          resources: {{- toYaml .Values.agent.resources | nindent 12 }}
          ports:
            - {name: http, containerPort: 7490}
          {{- range $probe, $path := dict "livenessProbe" "/livez" "readinessProbe" "/readyz" }}
          {{ $probe }}:
            httpGet: {path: {{ $path }}, port: http}
            {{- get $.Values $probe | toYaml | nindent 12 }}
          {{- end }}
          env:
            - {name: VOW_ENDPOINTS, value: {{ .Values.agent.endpoints | default $name | quote }}}
            - {name: VOW_CA_FILE, value: /etc/vow/tls/ca.crt}
            - {name: VOW_CERT_FILE, value: /etc/vow/tls/tls.crt}
            - {name: VOW_KEY_FILE, value: /etc/vow/tls/tls.key}
            {{- with .Values.agent.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          volumeMounts:
            - {name: config, mountPath: /etc/vow/config, readOnly: true}
            - {name: tls, mountPath: /etc/vow/tls, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- range $index, $secret := .Values.agent.secrets }}
            - {name: secret-{{ $index }}, mountPath: /etc/vow/secrets/{{ $secret }}, readOnly: true}
            {{- end }}
      volumes:
        - name: config
          configMap: {name: {{ $name }}-agent}
        - name: tls
          secret: {secretName: {{ include "vow.agentSecret" . }}, defaultMode: 288}  # 0440
        - name: tmp
          emptyDir: {}
        {{- range $index, $secret := .Values.agent.secrets }}
        - name: secret-{{ $index }}
          secret: {secretName: {{ $secret | quote }}, defaultMode: 288}  # 0440
        {{- end }}
{{- with .Values.metrics.serviceMonitor }}
{{- if .enabled }}
---
# Only the ServiceMonitor uses this Service. The agent serves no requests.
apiVersion: v1
kind: Service
metadata:
  {{- include "vow.metadata" (list $ "-agent" "agent") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "vow.selector" (list $ "agent") | nindent 4 }}
  ports:
    - {name: http, port: 7490, targetPort: http}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "vow.metadata" (list $ "-agent" "metrics") | nindent 2 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "vow.selector" (list $ "agent") | nindent 6 }}
  endpoints:
    - port: http
      interval: {{ .interval }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: vow-agent}  # the alerts would count the job vow as nodes
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
        - {action: replace, targetLabel: cluster, replacement: {{ include "vow.clusterLabel" $ | quote }}}
{{- end }}
{{- end }}
{{- end }}
