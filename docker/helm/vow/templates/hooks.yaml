{{- /* Takes (list ROOT EVENT). A rollback must work when a failed upgrade has left a voter down. */}}
{{- define "vow.hookSpec" -}}
{{- $ := first . }}
{{- $isUpgrade := eq (last .) "upgrade" }}
{{- $variables := include "vow.memberVariables" $ | fromYaml | merge (dict
  "is_restore" (not (empty $.Values.restore.from))
  "requires_cluster" (and $isUpgrade $.Release.IsUpgrade)
  "requires_health" (and $isUpgrade $.Values.upgradeHook.requireHealthy)
  "timeout" (printf "%ds" (int $.Values.upgradeHook.timeoutSeconds))
  "reason" (printf "helm %s of %s" (last .) $.Release.Name)) -}}
backoffLimit: 0
activeDeadlineSeconds: {{ add $.Values.upgradeHook.timeoutSeconds 60 }}
{{ include "vow.jobSpec" (list $ "hook" $.Values.tools) }}
    containers:
      - name: members
        {{- include "vow.script" (list $ "hook" $variables) | nindent 8 }}
        {{- include "vow.adminContainer" (list $ (include "vow.addresses" (list $ "" $.Values.voters 7480)) (list)) | nindent 8 }}
    volumes:
      {{- /* Some GitOps tools also run this hook before the installation, when cert-manager has not created the Secret. */}}
      {{- include "vow.adminVolumes" (list $ true) | nindent 6 }}
{{- end -}}

{{- define "vow.noticeSpec" -}}
backoffLimit: 0
{{ include "vow.jobSpec" (list . "hook" .Values.tools) }}
    containers:
      - name: notice
        {{- include "vow.script" (list . "notice" (dict)) | nindent 8 }}
        {{- include "vow.container" . | nindent 8 }}
        resources: {{- toYaml .Values.tools.resources | nindent 10 }}
        volumeMounts:
          - {name: backups, mountPath: /backups, readOnly: true}
    volumes:
      {{- include "vow.backupVolume" . | nindent 6 }}
{{- end -}}

{{- if and .Values.upgradeHook.enabled (not .Values.stopped) }}
{{- range $event := list "upgrade" "rollback" }}
{{- $spec := include "vow.hookSpec" (list $ $event) }}
---
# Removes members before their pods, because an absent voter still counts toward the quorum.
{{ include "vow.jobHeader" (list $ (print "pre-" $event) "hook" $spec) }}
  annotations:
    helm.sh/hook: pre-{{ $event }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  {{- $spec | nindent 2 }}
{{- end }}
{{- end }}

{{- if and .Release.IsInstall (not (include "vow.isStopped" .)) }}
{{- if lookup "v1" "PersistentVolumeClaim" .Release.Namespace (include "vow.backupClaim" .) }}
{{- $spec := include "vow.noticeSpec" . }}
---
# Prints a notice if the backup volume belongs to an earlier cluster.
{{ include "vow.jobHeader" (list . "pre-install" "hook" $spec) }}
  annotations:
    helm.sh/hook: pre-install
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-succeeded,hook-failed
spec:
  {{- $spec | nindent 2 }}
{{- end }}
{{- end }}
