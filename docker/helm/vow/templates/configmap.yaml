apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "vow.metadata" (list . "" "node") | nindent 2 }}
data:
  vow.toml: |
    {{- include "vow.config" . | nindent 4 }}
  # Only a node with an empty volume uses this list. It is not part of the pods' checksum, so scaling restarts no node.
  initial: {{ include "vow.addresses" (list . "" .Values.voters 7401) | quote }}
