{{- if not .Values.certificates.secret }}
{{- $name := include "faunadb.certificates" . }}
{{- $files := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict }}
{{- if not (hasKey $files "ca.pem") }}
{{- $made := genCA "FaunaDB cluster" 3650 }}
{{- $files = dict "ca.pem" (b64enc $made.Cert) "ca-key.pem" (b64enc $made.Key) }}
{{- end }}
{{- $authority := buildCustomCert (get $files "ca.pem") (get $files "ca-key.pem") }}
{{- $nodes := list "data" }}
{{- range until (int .Values.query.replicas) }}
{{- $nodes = append $nodes (printf "query-%d" .) }}
{{- end }}
{{- range $node := $nodes }}
{{- if not (hasKey $files (printf "%s.pem" $node)) }}
{{- $made := genSignedCert $node nil (list $node (printf "*.%s" (include "faunadb.domain" $))) 3650 $authority }}
{{- $_ := set $files (printf "%s.pem" $node) (b64enc $made.Cert) }}
{{- $_ = set $files (printf "%s-key.pem" $node) (b64enc $made.Key) }}
{{- end }}
{{- end }}
# The pods mount only their own files, and never ca-key.pem.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "faunadb.labels" . | nindent 4 }}
data: {{- toYaml $files | nindent 2 }}
{{- end }}
