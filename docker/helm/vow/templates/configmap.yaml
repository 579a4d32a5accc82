apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "vow.metadata" (list . "" "node") | nindent 2 }}
data:
  vow.toml: |
    {{- include "vow.config" . | nindent 4 }}
  # Only a node with an empty volume uses these lists. They are not part of the pods' checksum, so scaling restarts no node.
  initial: {{ include "vow.addresses" (list . "" .Values.voters 7401) | quote }}
  {{- if .Values.standbys }}
  standbys: {{ include "vow.addresses" (list . "-standby" .Values.standbys 7401) | quote }}
  {{- end }}
