# Gives each node a stable name.
apiVersion: v1
kind: Service
metadata:
  {{- include "vow.metadata" (list . "-peers" "peers") | nindent 2 }}
spec:
  clusterIP: None
  # The nodes must find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "vow.selector" (list . "node") | nindent 4 }}
  ports:
    - {name: client, port: 7400, targetPort: client}
    - {name: peer, port: 7401, targetPort: peer}
    - {name: https, port: 7480, targetPort: https}
    {{- if .Values.seata.enabled }}
    - {name: seata, port: 8091, targetPort: seata}
    - {name: seata-metadata, port: 7091, targetPort: seata-metadata}
    {{- end }}
---
# The address for clients. It leads to the ready voters.
apiVersion: v1
kind: Service
metadata:
  {{- include "vow.metadata" (list . "" "node") | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "vow.selector" (list . "node") | nindent 4 }}
    vow/role: voter
  ports:
    - {name: client, port: 7400, targetPort: client}
    - {name: https, port: 7480, targetPort: https, appProtocol: https}
    {{- if .Values.seata.enabled }}
    - {name: seata, port: 8091, targetPort: seata}
    - {name: seata-metadata, port: 7091, targetPort: seata-metadata}
    {{- end }}
