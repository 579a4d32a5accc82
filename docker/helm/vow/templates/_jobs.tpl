{{/* Parts of the Jobs. Unless stated otherwise, a template takes the root context. */}}

{{/*
Takes (list ROOT NAME COMPONENT SPEC), and returns a Job up to its labels. The specification of a Job is immutable, so its
hash is part of the name.
*/}}
{{- define "vow.jobHeader" -}}
{{- $suffix := printf "-%s-%s" (index . 1) (last . | sha256sum | trunc 8) -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "vow.metadata" (list (first .) $suffix (index . 2)) | nindent 2 }}
{{- end -}}

{{/* Takes (list ROOT COMPONENT PLACEMENT), and returns the specification of a Job up to its containers. */}}
{{- define "vow.jobSpec" -}}
{{- $ := first . -}}
# `kubectl apply` does not run a Job again while a finished one has its name. An operator needs the result of a restore for longer.
ttlSecondsAfterFinished: {{ ternary 3600 600 (eq (index . 1) "restore") }}
template:
  metadata:
    labels:
      {{- include "vow.labels" (list $ (index . 1)) | nindent 6 }}
    annotations:
      vow/revision: {{ $.Release.Revision | quote }}  # gives each upgrade a new Job
  spec:
    {{- include "vow.pod" (list $ (last .)) | nindent 4 }}
    restartPolicy: Never
    terminationGracePeriodSeconds: 1
{{- end -}}

{{/* Takes (list ROOT NAME VARIABLES), and returns the command that runs files/NAME.sh with these shell variables. */}}
{{- define "vow.script" -}}
{{- $ := first . -}}
{{- $shared := dict "peers_domain" (include "vow.domain" $) "cluster_domain" $.Values.clusterDomain "backup_claim" (include "vow.backupClaim" $) -}}
command:
  - bash
  - -euc
  - |
    {{- range $name, $value := merge $shared (last .) }}
    {{ $name }}={{ toString $value | replace "\n" " " | replace "'" "'\\''" | squote }}
    {{- end }}
    {{- $.Files.Get "files/functions.sh" | nindent 4 }}
    {{- $.Files.Get (printf "files/%s.sh" (index . 1)) | trim | nindent 4 }}
{{- end -}}

{{/* The variables `voters` and `standbys` of a script, as YAML. */}}
{{- define "vow.memberVariables" -}}
voters: {{ include "vow.addresses" (list . "" .Values.voters 7401) | quote }}
standbys: {{ include "vow.addresses" (list . "-standby" .Values.standbys 7401) | quote }}
{{- end -}}

{{- define "vow.backupVolume" -}}
- name: backups
  persistentVolumeClaim: {claimName: {{ include "vow.backupClaim" . }}}
{{- end -}}
