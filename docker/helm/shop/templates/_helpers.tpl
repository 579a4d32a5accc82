{{/* Unless stated otherwise, a template takes a list that starts with the root context and ends with a name. */}}

{{- define "shop.labels" -}}
{app.kubernetes.io/name: shop, app.kubernetes.io/component: {{ last . }}}
{{- end -}}

{{/* A Deployment up to its pod's containers and volumes. The second element is the user id. */}}
{{- define "shop.deployment" -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ last . }}
  labels: {{ include "shop.labels" . }}
spec:
  strategy: {type: Recreate}  # two pods must not use one volume
  selector:
    matchLabels: {{ include "shop.labels" . }}
  template:
    metadata:
      labels: {{ include "shop.labels" . }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: {{ index . 1 }}
        runAsGroup: {{ index . 1 }}
        fsGroup: {{ index . 1 }}
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
{{- end -}}

{{/* The start of a container. NAME selects the image. */}}
{{- define "shop.container" -}}
name: {{ last . }}
image: {{ get (first .).Values.images (last .) | quote }}
imagePullPolicy: {{ (first .).Values.images.pullPolicy }}
securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
{{- end -}}

{{/* The second element is the port. */}}
{{- define "shop.service" -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ last . }}
  labels: {{ include "shop.labels" . }}
spec:
  selector: {{ include "shop.labels" . }}
  ports: [{port: {{ index . 1 }}}]
{{- end -}}

{{- define "shop.claim" -}}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ last . }}
  labels: {{ include "shop.labels" . }}
spec:
  accessModes: [ReadWriteOnce]
  {{- with (first .).Values.storageClass }}
  storageClassName: {{ . | quote }}
  {{- end }}
  resources: {requests: {storage: 2Gi}}
{{- end -}}

{{/* Takes the name of a variable, and sets it to the password. */}}
{{- define "shop.password" -}}
{name: {{ . }}, valueFrom: {secretKeyRef: {name: shop, key: password}}}
{{- end -}}

{{/* Takes the root context, and returns the variables of a Vow client. */}}
{{- define "shop.clientEnv" -}}
- {name: VOW_ENDPOINTS, value: {{ .Values.endpoints | quote }}}
- {name: VOW_CA_FILE, value: /etc/vow/tls/ca.crt}
- {name: VOW_CERT_FILE, value: /etc/vow/tls/tls.crt}
- {name: VOW_KEY_FILE, value: /etc/vow/tls/tls.key}
{{- end -}}
