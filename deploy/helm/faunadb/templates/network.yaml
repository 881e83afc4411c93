{{- $name := include "faunadb.name" . }}
# Each pod needs its name before it is ready, because it becomes ready only together with others.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-pods
  labels: {{- include "faunadb.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "faunadb.labels" . | nindent 4 }}
  ports:
    - {name: https, port: 8443}
{{- if .Values.networkPolicy }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  labels: {{- include "faunadb.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "faunadb.labels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "faunadb.labels" . | nindent 14 }}
    # Clients and Prometheus
    - ports: [{port: 3306}, {port: 8443}]
{{- end }}
