{{- $voters := dict "role" "voter" "suffix" "" "count" .Values.voters "placement" .Values }}
{{- $standbys := dict "role" "standby" "suffix" "-standby" "count" .Values.standbys "placement" .Values.standbyPlacement }}
{{- range $set := list $voters $standbys }}
{{- if $set.count }}
{{- $selector := include "vow.selector" (list $ "node") | fromYaml | merge (dict "vow/role" $set.role) }}
{{- $nodeTerm := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $selector) }}
{{- $affinity := deepCopy $set.placement.affinity }}
{{- if ne $.Values.spread.nodes "none" }}
{{- $key := printf "%sDuringSchedulingIgnoredDuringExecution" $.Values.spread.nodes }}
{{- $term := ternary $nodeTerm (dict "weight" 100 "podAffinityTerm" $nodeTerm) (eq $.Values.spread.nodes "required") }}
{{- $terms := append (dig "podAntiAffinity" $key (list) $affinity) $term }}
{{- $affinity = mergeOverwrite $affinity (dict "podAntiAffinity" (dict $key $terms)) }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "vow.metadata" (list $ $set.suffix "node") | nindent 2 }}
spec:
  replicas: {{ ternary 0 (int $set.count) (not (empty (include "vow.isStopped" $))) }}
  serviceName: {{ include "vow.fullname" $ }}-peers
  # No node is ready without a majority, so starting the pods in order would deadlock.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  updateStrategy: {type: RollingUpdate}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {{- toYaml $selector | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (dict) $selector (include "vow.labels" (list $ "node") | fromYaml) $.Values.podLabels | toYaml | nindent 8 }}
      annotations:
        checksum/config: {{ include "vow.config" $ | sha256sum }}
        {{- with $.Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "vow.pod" (list $ $set.placement) | nindent 6 }}
      terminationGracePeriodSeconds: 30
      {{- range $key := list "priorityClassName" "serviceAccountName" "shareProcessNamespace" }}
      {{- with get $.Values $key }}
      {{ $key }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      {{- with $affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if ne $.Values.spread.zones "none" }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ ternary "DoNotSchedule" "ScheduleAnyway" (eq $.Values.spread.zones "required") }}
          labelSelector:
            matchLabels: {{- toYaml $selector | nindent 14 }}
      {{- end }}
      containers:
        - name: vow
          args: [serve]
          ports:
            - {name: client, containerPort: 7400}
            - {name: peer, containerPort: 7401}
            - {name: https, containerPort: 7480}
            {{- if $.Values.seata.enabled }}
            - {name: seata, containerPort: 8091}
            - {name: seata-metadata, containerPort: 7091}
            {{- end }}
          {{- range $probe, $path := dict "startupProbe" "/livez" "livenessProbe" "/livez" "readinessProbe" "/readyz" }}
          {{ $probe }}:
            httpGet: {path: {{ $path }}, port: https, scheme: HTTPS}
            {{- get $.Values $probe | toYaml | nindent 12 }}
          {{- end }}
          {{- include "vow.nodeContainer" (list $ "") | nindent 10 }}
      volumes:
        {{- include "vow.nodeVolumes" $ | nindent 8 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        {{- include "vow.dataClaimSpec" $ | nindent 8 }}
{{- end }}
{{- end }}
