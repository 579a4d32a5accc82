{{/* Names, labels and addresses. Unless stated otherwise, a template takes the root context. */}}

{{/* The limit leaves space for the suffixes of StatefulSets and CronJobs, whose names have at most 52 characters. */}}
{{- define "vow.fullname" -}}
{{- $default := ternary .Release.Name (printf "%s-vow" .Release.Name) (contains "vow" .Release.Name) -}}
{{- .Values.fullnameOverride | default $default | trunc 40 | trimSuffix "-" -}}
{{- end -}}

{{/* Takes (list ROOT COMPONENT). */}}
{{- define "vow.selector" -}}
app.kubernetes.io/name: vow
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end -}}

{{/* Takes (list ROOT COMPONENT). */}}
{{- define "vow.labels" -}}
{{- $ := first . -}}
{{ include "vow.selector" . }}
app.kubernetes.io/version: {{ $.Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ $.Release.Service }}
helm.sh/chart: {{ printf "%s-%s" $.Chart.Name $.Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* Takes (list ROOT NAME_SUFFIX COMPONENT). The labels come last, so that the caller can add more. */}}
{{- define "vow.metadata" -}}
{{- $ := first . -}}
name: {{ include "vow.fullname" $ }}{{ index . 1 }}
namespace: {{ $.Release.Namespace | quote }}
labels:
  {{- include "vow.labels" (list $ (last .)) | nindent 2 }}
{{- end -}}

{{- define "vow.image" -}}
{{- with .Values.image -}}
{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}
{{- end -}}
{{- end -}}

{{/* The full name of the headless Service. Each node is a host in this domain. */}}
{{- define "vow.domain" -}}
{{ include "vow.fullname" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* Takes (list ROOT NAME_SUFFIX COUNT PORT), and returns the comma-separated addresses of a StatefulSet's pods. */}}
{{- define "vow.addresses" -}}
{{- $root := first . -}}
{{- range $i := until (int (index . 2)) -}}
{{ if $i }},{{ end }}{{ include "vow.fullname" $root }}{{ index $ 1 }}-{{ $i }}.{{ include "vow.domain" $root }}:{{ last $ }}
{{- end -}}
{{- end -}}

{{/* The comma-separated names under which clients reach any node. */}}
{{- define "vow.sharedHosts" -}}
{{- $name := include "vow.fullname" . -}}
{{- $service := printf "%s.%s.svc" $name .Release.Namespace -}}
{{- $hosts := list $name (trimSuffix ".svc" $service) $service (printf "%s.%s" $service .Values.clusterDomain) -}}
{{- concat $hosts (list (include "vow.domain" .)) .Values.tls.extraHosts | join "," -}}
{{- end -}}

{{- define "vow.nodeSecret" -}}
{{ .Values.tls.nodeSecret | default (printf "%s-node-tls" (include "vow.fullname" .)) }}
{{- end -}}

{{- define "vow.adminSecret" -}}
{{ .Values.tls.adminSecret | default (printf "%s-admin-tls" (include "vow.fullname" .)) }}
{{- end -}}

{{- define "vow.metricsSecret" -}}
{{ .Values.metrics.serviceMonitor.tlsSecret | default (printf "%s-metrics-tls" (include "vow.fullname" .)) }}
{{- end -}}

{{- define "vow.agentSecret" -}}
{{ .Values.agent.tlsSecret | default (printf "%s-agent-tls" (include "vow.fullname" .)) }}
{{- end -}}

{{/* The label `cluster` of the metrics. */}}
{{- define "vow.clusterLabel" -}}
{{ .Values.metrics.serviceMonitor.cluster | default (printf "%s/%s" .Release.Namespace (include "vow.fullname" .)) }}
{{- end -}}

{{- define "vow.backupClaim" -}}
{{ .Values.backup.existingClaim | default (printf "%s-backups" (include "vow.fullname" .)) }}
{{- end -}}

{{/* Takes (list ROOT CLIENT). The namespace keeps the clients of two clusters apart if they share an issuer. */}}
{{- define "vow.issuedName" -}}
{{- $ := first . -}}
{{ printf "%s-%s.%s" (include "vow.fullname" $) (last .) $.Release.Namespace | trunc 64 }}
{{- end -}}

{{- define "vow.adminName" -}}
{{ .Values.tls.adminName | default (ternary (include "vow.issuedName" (list . "admin")) "admin" .Values.tls.certManager.enabled) }}
{{- end -}}
