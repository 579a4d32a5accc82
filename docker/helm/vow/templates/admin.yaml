{{- if .Values.adminPod.enabled }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "vow.metadata" (list . "-admin" "admin") | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "vow.selector" (list . "admin") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "vow.labels" (list . "admin") | nindent 8 }}
    spec:
      {{- include "vow.pod" (list . .Values.tools) | nindent 6 }}
      terminationGracePeriodSeconds: 1
      containers:
        - name: admin
          command: [sleep, infinity]
          {{- /* The pods' own names also reach unready nodes. At most three are listed, so that scaling keeps this pod. */}}
          {{- $endpoints := include "vow.addresses" (list . "" (min .Values.voters 3) 7480) }}
          {{- include "vow.adminContainer" (list . $endpoints .Values.adminPod.extraEnv) | nindent 10 }}
            {{- with .Values.adminPod.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- include "vow.adminVolumes" (list . false) | nindent 8 }}
        {{- with .Values.adminPod.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
