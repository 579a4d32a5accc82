{{- if and .Values.upgradeHook.enabled (not .Values.stopped) }}
{{- range $event := list "upgrade" "rollback" }}
---
# Removes members before their pods, because an absent voter still counts toward the quorum.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "vow.metadata" (list $ (print "-pre-" $event) "hook") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-{{ $event }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: {{ add $.Values.upgradeHook.timeoutSeconds 50 }}
  template:
    metadata:
      labels:
        {{- include "vow.labels" (list $ "hook") | nindent 8 }}
    spec:
      {{- include "vow.pod" (list $ $.Values.tools) | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: members
          command:
            - bash
            - -euc
            - |
              {{- include "vow.hasNodesFunction" $ | nindent 14 }}
              if ! has_nodes; then
                echo "No node is running, so the members are unchanged."
                exit
              fi
              {{- /* A rollback must work when a failed upgrade has left a voter down. */}}
              {{- if and $.Values.upgradeHook.requireHealthy (eq $event "upgrade") }}
              until health=$(vow cluster status 2>&1); do
                if ((SECONDS >= 30)); then
                  echo "$health"
                  echo "The upgrade was not started, because restarting a voter could cost the cluster its quorum."
                  echo "Repair the cluster, or set upgradeHook.requireHealthy=false. Before the cluster is initialized, add --no-hooks."
                  exit 1
                fi
                sleep 2
              done
              {{- end }}
              {{ include "vow.membersCommand" $ }} \
                --wait {{ $.Values.upgradeHook.timeoutSeconds }}s --reason "helm {{ $event }} of {{ $.Release.Name }}"
          {{- $endpoints := include "vow.addresses" (list $ "" $.Values.voters 7480) }}
          {{- include "vow.adminContainer" (list $ $endpoints) | nindent 10 }}
      volumes:
        {{- /* Some GitOps tools also run this hook before the installation, when cert-manager has not created the Secret. */}}
        {{- include "vow.adminVolumes" (list $ true) | nindent 8 }}
{{- end }}
{{- end }}
