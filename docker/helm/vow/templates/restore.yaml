{{- if .Values.backup.enabled }}
{{- $pod := printf "%s-0" (include "vow.fullname" .) }}
# The template of the restore Job, which an admin creates from it; see README.md. It is never scheduled.
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "vow.metadata" (list . "-restore" "restore") | nindent 2 }}
spec:
  schedule: "0 0 31 2 *"
  suspend: true
  jobTemplate:
    spec:
      backoffLimit: 0
      template:
        metadata:
          labels:
            {{- include "vow.labels" (list . "restore") | nindent 12 }}
        spec:
          {{- include "vow.pod" (list . .Values) | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: restore
              command:
                - bash
                - -euc
                - |
                  if [ -z "${BACKUP:-}" ] || [ -z "${REASON:-}" ]; then
                    echo "Set REASON, and set BACKUP to one of these files:"
                    ls -l /backups
                    exit 1
                  fi
                  {{- include "vow.hasNodesFunction" . | nindent 18 }}
                  # DNS may still list pods that have just stopped.
                  while has_nodes; do
                    ((SECONDS < 90)) || { echo "Nodes are still running. Set stopped=true first."; exit 1; }
                    sleep 2
                  done
                  data=$VOW_NODE_DATA
                  time=$(date --utc +%Y%m%dT%H%M%SZ)
                  cd /backups
                  VOW_NODE_DATA=$data.restored-$time vow backup restore --from "$BACKUP" --reason "$REASON" ${FLAGS:-}
                  [ ! -e "$data" ] || mv --verbose "$data" "$data.replaced-$time"
                  mv "$data.restored-$time" "$data"
                  sync "$(dirname "$data")"
              {{- include "vow.nodeContainer" (list . $pod) | nindent 14 }}
                - {name: backups, mountPath: /backups, readOnly: true}
          volumes:
            {{- include "vow.nodeVolumes" . | nindent 12 }}
            - name: data
              persistentVolumeClaim: {claimName: data-{{ $pod }}}
            - name: backups
              persistentVolumeClaim: {claimName: {{ include "vow.backupClaim" . }}}
{{- end }}
