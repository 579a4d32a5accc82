{{- define "vow.setupSpec" -}}
{{- $variables := include "vow.memberVariables" . | fromYaml | merge (dict
  "initialize_before" (ternary .Values.initializeBefore "" .Release.IsInstall)
  "grants" (dict "grants" .Values.grants | toJson)
  "takes_backups" .Values.backup.enabled
  "reason" (print "setup of the Helm release " .Release.Name)) -}}
backoffLimit: 3
podFailurePolicy:
  rules: [{action: FailJob, onExitCodes: {operator: In, values: [3]}}]
{{ include "vow.jobSpec" (list . "setup" .Values.tools) }}
    containers:
      - name: setup
        {{- include "vow.script" (list . "setup" $variables) | nindent 8 }}
        {{- include "vow.adminContainer" (list . (include "vow.addresses" (list . "" .Values.voters 7480)) (list)) | nindent 8 }}
          - {name: backups, mountPath: /backups}
    volumes:
      {{- include "vow.adminVolumes" (list . false) | nindent 6 }}
      {{- include "vow.backupVolume" . | nindent 6 }}
{{- end -}}

{{- /* A distant time would permit a new cluster after every loss of the volumes. */}}
{{- with .Values.initializeBefore }}
{{- if (mustToDate "2006-01-02T15:04:05Z07:00" .).After (now | dateModify "24h") }}
{{- fail "initializeBefore must be at most a day ahead" }}
{{- end }}
{{- end }}

{{- if not (include "vow.isStopped" .) }}
{{- $spec := include "vow.setupSpec" . }}
# Initializes the cluster, declares its members, applies the grants and takes the first backup. This is not a hook, because
# Helm runs the hooks of an installation only before the nodes exist or after they are ready.
{{ include "vow.jobHeader" (list . "setup" "setup" $spec) }}
spec:
  {{- $spec | nindent 2 }}
{{- end }}
