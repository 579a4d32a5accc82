{{- if not .Values.backup.existingClaim }}
# This claim also exists without backups, because it records the cluster's ID.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "vow.metadata" (list . "-backups" "backup") | nindent 2 }}
  annotations:
    {{- include "vow.keepAnnotations" . | nindent 4 }}
spec:
  accessModes: [{{ .Values.backup.accessMode }}]
  {{- with .Values.backup.storageClass }}
  storageClassName: {{ . | quote }}
  {{- end }}
  resources:
    requests: {storage: {{ .Values.backup.size }}}
{{- end }}
{{- if .Values.backup.enabled }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "vow.metadata" (list . "-backup" "backup") | nindent 2 }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  suspend: {{ or .Values.backup.suspend (not (empty (include "vow.isStopped" .))) }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: 1800
      template:
        metadata:
          labels:
            {{- include "vow.labels" (list . "backup") | nindent 12 }}
        spec:
          {{- include "vow.pod" (list . .Values.tools) | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: backup
              command:
                - bash
                - -euc
                - |
                  [ -n "${SURVIVOR:-}" ] || exec vow backup save /backups --keep {{ int .Values.backup.keep }}
                  # The status 2 means that the state is stale, which is expected without a leader.
                  vow backup save /backups --local --endpoints "$SURVIVOR.{{ include "vow.domain" . }}" || [ $? = 2 ]
              {{- /* The Service leads to nodes that have caught up. Without a leader, only the pods' own names work. */}}
              {{- $endpoints := print (include "vow.fullname" .) "," (include "vow.addresses" (list . "" .Values.voters 7480)) }}
              {{- include "vow.adminContainer" (list . $endpoints (list)) | nindent 14 }}
                - {name: backups, mountPath: /backups}
          volumes:
            {{- include "vow.adminVolumes" (list . false) | nindent 12 }}
            {{- include "vow.backupVolume" . | nindent 12 }}
{{- end }}
