{{/* The prefix of all names. It leaves room for "-shard255" within the 52 characters of a StatefulSet's name. */}}
{{- define "faunadb.name" -}}
{{- $name := contains "faunadb" .Release.Name | ternary .Release.Name (printf "%s-faunadb" .Release.Name) | replace "." "-" -}}
{{- $name = regexReplaceAll "^([0-9])" $name "r${1}" -}}{{/* a Service's name starts with a letter */}}
{{- if gt (len $name) 40 -}}
{{- printf "%s-%s" (trunc 31 $name) (sha256sum $name | trunc 8) -}}
{{- else -}}
{{- $name -}}
{{- end -}}
{{- end }}

{{- define "faunadb.labels" -}}
app.kubernetes.io/name: faunadb
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The labels of one StatefulSet's pods. Takes a part: root, component and, for data nodes, shard. */}}
{{- define "faunadb.selector" -}}
{{ include "faunadb.labels" .root }}
app.kubernetes.io/component: {{ .component }}
{{- if hasKey . "shard" }}
faunadb/shard: {{ .shard | quote }}
{{- end }}
{{- end }}

{{/* The domain in which each pod has its name. */}}
{{- define "faunadb.domain" -}}
{{ include "faunadb.name" . }}-pods.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "faunadb.coordinator" -}}
{{- if and .Values.coordinator.secret (not .Values.coordinator.address) -}}
{{- fail "coordinator.secret applies only to your own coordinator: remove it or set coordinator.address" -}}
{{- end -}}
{{- $members := list -}}
{{- range until 3 -}}
{{- $members = append $members (printf "%s-etcd-%d.%s" (include "faunadb.name" $) . (include "faunadb.domain" $)) -}}
{{- end -}}
{{- .Values.coordinator.address | default (printf "etcd://%s/faunadb" (join "," $members)) -}}
{{- end }}

{{- define "faunadb.certificates" -}}
{{ .Values.certificates.secret | default (printf "%s-certificates" (include "faunadb.name" .)) }}
{{- end }}

{{/* A value as text. Helm reads numbers as floats, and would write a large one with an exponent. It reads ON as true. */}}
{{- define "faunadb.text" -}}
{{- if kindIs "string" . }}{{ . }}{{ else if kindIs "bool" . }}{{ ternary "ON" "OFF" . }}{{ else }}{{ toJson . }}{{ end -}}
{{- end }}

{{/* The start of a part's StatefulSet, up to its containers. The part also has name, replicas and values. */}}
{{- define "faunadb.statefulSet" -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .name }}
  labels: {{- include "faunadb.selector" . | nindent 4 }}
spec:
  serviceName: {{ include "faunadb.name" .root }}-pods
  replicas: {{ .replicas }}
  # A data node or etcd member is ready only together with a second one.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "faunadb.selector" . | nindent 6 }}
  {{- if .values.storage }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .values.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ quote .values.storage }}
  {{- end }}
  template:
    metadata:
      labels: {{- include "faunadb.selector" . | nindent 8 }}
      {{- with .checksum }}
      annotations:
        faunadb/settings: {{ quote . }}
      {{- end }}
    spec:
      # FaunaDB would read the variables of a service called faunadb as its settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 120
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      {{- with .root.Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      {{- with .values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      affinity:
        podAntiAffinity:
          {{- if eq .root.Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: {{ quote .root.Values.topologyKey }}
              labelSelector:
                matchLabels: {{- include "faunadb.selector" . | nindent 18 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: {{ quote .root.Values.topologyKey }}
                labelSelector:
                  matchLabels: {{- include "faunadb.selector" . | nindent 20 }}
          {{- end }}
{{- end }}

{{/* The fields that all containers have. The part also has image. */}}
{{- define "faunadb.container" -}}
name: {{ .component }}
image: "{{ .image }}:{{ .root.Values.image.tag | default .root.Chart.AppVersion }}"
imagePullPolicy: {{ .root.Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
resources: {{- toYaml .values.resources | nindent 2 }}
{{- end }}

{{- define "faunadb.podName" -}}
- name: POD_NAME
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- name: TZ
  value: {{ quote .Values.timeZone }}
{{- end }}

{{/* The probes of a query node or data node. A query node opens its port only after the initial SQL. */}}
{{- define "faunadb.probes" -}}
startupProbe:
  httpGet: {path: /healthz, port: https, scheme: HTTPS}
  periodSeconds: 5
  timeoutSeconds: 5
  failureThreshold: 360
livenessProbe:
  httpGet: {path: /healthz, port: https, scheme: HTTPS}
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
readinessProbe:
  httpGet: {path: /readyz, port: https, scheme: HTTPS}
  periodSeconds: 5
  timeoutSeconds: 5
  failureThreshold: 3
{{- end }}

{{- define "faunadb.disruptionBudget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .name }}
  labels: {{- include "faunadb.selector" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "faunadb.selector" . | nindent 6 }}
{{- end }}
