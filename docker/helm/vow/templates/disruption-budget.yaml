{{- if .Values.podDisruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "vow.metadata" (list . "" "node") | nindent 2 }}
spec:
  # A percentage or maxUnavailable would follow the number of pods, which `kubectl scale` can lower below the number of voters.
  minAvailable: {{ sub .Values.voters 1 }}
  selector:
    matchLabels:
      {{- include "vow.selector" (list . "node") | nindent 6 }}
      vow/role: voter
{{- end }}
