{{- with .Values.metrics.serviceMonitor }}
{{- if .enabled }}
{{- $secret := include "vow.metricsSecret" $ }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "vow.metadata" (list $ "" "metrics") | nindent 2 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  # The headless Service also lists standbys and unready nodes.
  selector:
    matchLabels:
      {{- include "vow.selector" (list $ "peers") | nindent 6 }}
  endpoints:
    - port: https
      scheme: https
      interval: {{ .interval }}
      tlsConfig:
        serverName: {{ include "vow.domain" $ }}
        ca: {secret: {name: {{ $secret }}, key: ca.crt}}
        cert: {secret: {name: {{ $secret }}, key: tls.crt}}
        keySecret: {name: {{ $secret }}, key: tls.key}
      relabelings:
        - {action: replace, targetLabel: job, replacement: vow}  # the alerts and the dashboard expect this name
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
        - action: replace
          targetLabel: cluster
          replacement: {{ include "vow.clusterLabel" $ | quote }}
{{- end }}
{{- end }}
{{- with .Values.metrics.prometheusRule }}
{{- if .enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "vow.metadata" (list $ "" "metrics") | nindent 2 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- $.Files.Get "files/alerts.yml" | required "files/alerts.yml is missing" | nindent 2 }}
{{- end }}
{{- end }}
