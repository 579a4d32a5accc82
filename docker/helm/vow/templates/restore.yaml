{{- define "vow.restoreSpec" -}}
{{- $pod := printf "%s-0" (include "vow.fullname" .) }}
{{- $variables := dict
  "from" .Values.restore.from
  "reason" .Values.restore.reason
  "cluster_id" (int64 .Values.restore.clusterId | default "")
  "min_token" (int64 .Values.restore.minToken | default "") -}}
backoffLimit: 0
activeDeadlineSeconds: 3600
{{ include "vow.jobSpec" (list . "restore" .Values) }}
    containers:
      - name: restore
        {{- include "vow.script" (list . "restore" $variables) | nindent 8 }}
        {{- include "vow.nodeContainer" (list . $pod) | nindent 8 }}
          - {name: backups, mountPath: /backups, readOnly: true}
    volumes:
      {{- include "vow.nodeVolumes" . | nindent 6 }}
      {{- include "vow.backupVolume" . | nindent 6 }}
      - name: data
        persistentVolumeClaim: {claimName: data-{{ $pod }}}
{{- end -}}

{{- /* After a restore, the other nodes must start empty. With their data, they would be a majority of the old cluster. */}}
{{- if not (include "vow.isStopped" .) }}
{{- $isRestored := false }}
{{- range (lookup "batch/v1" "Job" .Release.Namespace "").items }}
{{- $labels := .metadata.labels | default dict }}
{{- if and (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) (eq (get $labels "app.kubernetes.io/component") "restore") }}
{{- $isRestored = or $isRestored (dig "status" "succeeded" 0 .) }}
{{- end }}
{{- end }}
{{- if $isRestored }}
{{- range $index := untilStep 1 (int .Values.voters) 1 }}
{{- $name := printf "data-%s-%d" (include "vow.fullname" $) $index }}
{{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $name }}
{{- fail (printf "the claim %s is from before the restore; delete the claims of all nodes but the first, as \"Start the cluster\" in docs/operate/kubernetes.md describes" $name) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- if .Values.restore.from }}
{{- $claimName := printf "data-%s-0" (include "vow.fullname" .) }}
{{- $claim := lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claimName }}
{{- if dig "metadata" "deletionTimestamp" "" $claim }}
{{- fail (printf "the claim %s is being deleted; delete the pods that use it, and repeat the command" $claimName) }}
{{- end }}
{{- if not $claim }}
# A stopped StatefulSet does not replace a deleted claim. This one has no labels and must never be pruned, because the
# StatefulSet takes it over.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $claimName }}
  namespace: {{ .Release.Namespace | quote }}
  annotations:
    {{- include "vow.keepAnnotations" . | nindent 4 }}
spec:
  {{- include "vow.dataClaimSpec" . | nindent 2 }}
---
{{- end }}
{{- $spec := include "vow.restoreSpec" . }}
{{ include "vow.jobHeader" (list . "restore" "restore" $spec) }}
spec:
  {{- $spec | nindent 2 }}
{{- end }}
