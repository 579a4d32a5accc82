{{- if .Values.tls.certManager.enabled }}
{{- $name := include "vow.fullname" . }}
{{- if not .Values.tls.certManager.issuerRef }}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "vow.metadata" (list . "-self-signed" "tls") | nindent 2 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "vow.metadata" (list . "-ca" "tls") | nindent 2 }}
spec:
  isCA: true
  commonName: {{ include "vow.issuedName" (list . "ca") }}
  secretName: {{ $name }}-ca
  duration: 87600h
  # A new key would invalidate all issued certificates.
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
  issuerRef: {kind: Issuer, name: {{ $name }}-self-signed}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "vow.metadata" (list . "-ca" "tls") | nindent 2 }}
spec:
  ca: {secretName: {{ $name }}-ca}
{{- end }}
{{- $hosts := prepend (include "vow.sharedHosts" . | splitList ",") (print "*." (include "vow.domain" .)) }}
{{- $node := dict "secretName" (include "vow.nodeSecret" .) "dnsNames" $hosts "usages" (list "digital signature" "server auth" "client auth") }}
{{- $client := dict "usages" (list "digital signature" "client auth") }}
{{- $admin := merge (dict "secretName" (include "vow.adminSecret" .) "commonName" (include "vow.adminName" .)) $client }}
{{- $certificates := dict "node" $node "admin" $admin }}
{{- if and .Values.metrics.serviceMonitor.enabled (not .Values.metrics.serviceMonitor.tlsSecret) }}
{{- $metrics := dict "secretName" (include "vow.metricsSecret" .) "commonName" (include "vow.issuedName" (list . "metrics")) }}
{{- $_ := set $certificates "metrics" (merge $metrics $client) }}
{{- end }}
{{- if and .Values.agent.enabled (not .Values.agent.tlsSecret) }}
{{- $agent := dict "secretName" (include "vow.agentSecret" .) "commonName" (include "vow.issuedName" (list . "agent")) }}
{{- $_ := set $certificates "agent" (merge $agent $client) }}
{{- end }}
{{- range $holder, $spec := $certificates }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "vow.metadata" (list $ (print "-" $holder) "tls") | nindent 2 }}
spec:
  {{- toYaml $spec | nindent 2 }}
  duration: {{ $.Values.tls.certManager.duration }}
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  issuerRef: {{- $.Values.tls.certManager.issuerRef | default (dict "kind" "Issuer" "name" (print $name "-ca")) | toYaml | nindent 4 }}
{{- end }}
{{- end }}
