{{- if and .Values.seata.enabled .Values.seata.from }}
# Restricts Seata's ports, whose participants send no credentials. The other ports authenticate their clients.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "vow.metadata" (list . "" "node") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "vow.selector" (list . "node") | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: client}, {port: peer}, {port: https}]
    - ports: [{port: seata}, {port: seata-metadata}]
      from: {{- toYaml .Values.seata.from | nindent 8 }}
{{- end }}
