{{- $name := include "faunadb.name" . }}
{{- $part := dict "root" . "component" "query" "name" (printf "%s-query" $name) "values" .Values.query }}
{{- $part = merge $part (dict "replicas" .Values.query.replicas "image" .Values.image.server) }}
{{- $service := printf "%s.%s" $name .Release.Namespace }}
{{- $names := list $name $service (printf "%s.svc" $service) (printf "%s.svc.%s" $service .Values.clusterDomain) }}
{{- if and .Values.query.tlsSecret .Values.query.tlsNames }}
{{- fail "query.tlsNames applies only to self-signed certificates: remove it or query.tlsSecret" }}
{{- end }}
{{ include "faunadb.statefulSet" $part }}
      containers:
        - {{ include "faunadb.container" $part | indent 10 | trim }}
          args:
            - serve
            - {{ printf "--cluster=%s" (include "faunadb.coordinator" .) | quote }}
            - --certificates=/etc/faunadb/tls/$(POD_NAME)
            - --data=/var/lib/faunadb/query
            - --advertise-address=$(POD_NAME).{{ include "faunadb.domain" . }}
            - --root-password-file=/run/secrets/root/password
            - --log-format={{ .Values.logFormat }}
            {{- if .Values.masterKey.secret }}
            - --master-key-file=/run/secrets/master/key
            {{- end }}
            {{- if .Values.query.tlsSecret }}
            - --tls-cert=/run/secrets/tls/tls.crt
            - --tls-key=/run/secrets/tls/tls.key
            {{- else }}
            - {{ concat $names .Values.query.tlsNames | join "," | printf "--tls-names=%s" | quote }}
            {{- end }}
            {{- range $setting, $value := .Values.query.settings }}
            {{- if has (replace "-" "_" $setting) (list "host" "port" "http" "http_port") }}
            {{- fail (printf "query.settings.%s cannot be set, because the Service and the probes depend on it" $setting) }}
            {{- end }}
            {{- if has (replace "-" "_" $setting) (list "cluster" "certificates" "data" "root_password" "root_password_file" "tls_names") }}
            {{- fail (printf "query.settings.%s cannot be set, because the chart derives it from other values" $setting) }}
            {{- end }}
            {{- if regexMatch "^(archive|backup)_" (replace "-" "_" $setting) }}
            {{- fail (printf "query.settings.%s cannot be set, because the chart's query nodes have no persistent volume for a backup" $setting) }}
            {{- end }}
            {{- if regexMatch "^(shards|chain|encrypt.*|innodb_ft_m.._token_size|ngram_token_size)$" (replace "-" "_" $setting) }}
            {{- fail (printf "query.settings.%s has no effect on a query node, which stores no data" $setting) }}
            {{- end }}
            {{- if eq (replace "-" "_" $setting) "master_key" }}
            {{- fail "query.settings.master_key cannot be set, because a pod's arguments are not secret; use masterKey" }}
            {{- end }}
            - {{ printf "--%s=%s" (replace "_" "-" $setting) (include "faunadb.text" $value) | quote }}
            {{- end }}
          env: {{- include "faunadb.podName" . | nindent 12 }}
          ports:
            - {name: mysql, containerPort: 3306}
            - {name: https, containerPort: 8443}
          {{- include "faunadb.probes" . | nindent 10 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/faunadb}
            - {name: certificates, mountPath: /etc/faunadb/tls, readOnly: true}
            - {name: root-password, mountPath: /run/secrets/root, readOnly: true}
            {{- if .Values.masterKey.secret }}
            - {name: master-key, mountPath: /run/secrets/master, readOnly: true}
            {{- end }}
            {{- if .Values.query.tlsSecret }}
            - {name: tls, mountPath: /run/secrets/tls, readOnly: true}
            {{- end }}
            {{- if .Values.initSql.configMap }}
            - {name: init-sql, mountPath: /docker-entrypoint-initdb.d, readOnly: true}
            {{- end }}
            {{- if $.Values.coordinator.secret }}
            - {name: coordinator, mountPath: /run/secrets/coordinator, readOnly: true}
            {{- end }}
            - {name: tmp, mountPath: /tmp}
      volumes:
        {{- with $.Values.coordinator.secret }}
        - name: coordinator
          secret: {secretName: {{ quote . }}, defaultMode: 288}
        {{- end }}
        - name: data
          emptyDir: {}
        - name: tmp
          emptyDir: {}
        # A query node takes its name from its certificate, so each has its own.
        - name: certificates
          secret:
            secretName: {{ include "faunadb.certificates" . | quote }}
            defaultMode: 288  # 0440
            items:
              {{- range until (int .Values.query.replicas) }}
              - {key: ca.pem, path: {{ $part.name }}-{{ . }}/ca.pem}
              - {key: query-{{ . }}.pem, path: {{ $part.name }}-{{ . }}/cert.pem}
              - {key: query-{{ . }}-key.pem, path: {{ $part.name }}-{{ . }}/key.pem}
              {{- end }}
        - name: root-password
          secret:
            secretName: {{ quote .Values.rootPassword.secret }}
            defaultMode: 288
            items: [{key: {{ quote .Values.rootPassword.key }}, path: password}]
        {{- with .Values.masterKey.secret }}
        - name: master-key
          secret:
            secretName: {{ quote . }}
            defaultMode: 288
            items: [{key: {{ quote $.Values.masterKey.key }}, path: key}]
        {{- end }}
        {{- with .Values.query.tlsSecret }}
        - name: tls
          secret: {secretName: {{ quote . }}, defaultMode: 288}
        {{- end }}
        {{- with .Values.initSql.configMap }}
        - name: init-sql
          configMap:
            name: {{ quote . }}
        {{- end }}
---
{{ include "faunadb.disruptionBudget" $part }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "faunadb.selector" $part | nindent 4 }}
spec:
  type: {{ .Values.query.serviceType }}
  selector: {{- include "faunadb.selector" $part | nindent 4 }}
  ports:
    - {name: mysql, port: 3306, targetPort: mysql}
    - {name: https, port: 8443, targetPort: https}
