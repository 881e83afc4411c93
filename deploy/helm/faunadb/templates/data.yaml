{{- $name := include "faunadb.name" . }}
{{- $settings := "[mariadb]" }}
{{- range $setting, $value := .Values.data.mariadb }}
{{- $settings = printf "%s\n%s=%s" $settings $setting (include "faunadb.text" $value) }}
{{- end }}
{{- with lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-data" $name) }}
{{- if ne .data.shards (toString $.Values.shards) }}
{{- fail (printf "this cluster has %s shards, and the chart cannot change their number" .data.shards) }}
{{- end }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-data
  labels: {{- include "faunadb.labels" . | nindent 4 }}
data:
  shards: {{ quote .Values.shards }}
  mariadb.cnf: | {{- nindent 4 $settings }}
{{- range $shard := until (int .Values.shards) }}
{{- $part := dict "root" $ "component" "data" "shard" $shard "name" (printf "%s-shard%d" $name $shard) "values" $.Values.data }}
{{- $part = merge $part (dict "replicas" $.Values.data.replicas "image" $.Values.image.node "checksum" (sha256sum $settings)) }}
---
{{ include "faunadb.statefulSet" $part }}
      containers:
        - {{ include "faunadb.container" $part | indent 10 | trim }}
          args:
            - node
            - --name=$(POD_NAME)
            - --shard={{ $shard }}
            - --shards={{ $.Values.shards }}
            - {{ printf "--cluster=%s" (include "faunadb.coordinator" $) | quote }}
            - --certificates=/etc/faunadb/tls
            - --data=/var/lib/faunadb
            - --host=0.0.0.0
            - --advertise-address=$(POD_NAME).{{ include "faunadb.domain" $ }}
            - --http-port=8443
            - --chain={{ ternary "on" "off" $.Values.chain }}
            - --log-format={{ $.Values.logFormat }}
          env: {{- include "faunadb.podName" $ | nindent 12 }}
          ports:
            - {name: proxy, containerPort: 4306}
            - {name: replication, containerPort: 4307}
            - {name: https, containerPort: 8443}
          {{- include "faunadb.probes" $ | nindent 10 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/faunadb}
            - {name: settings, mountPath: /var/lib/faunadb/mariadb.cnf, subPath: mariadb.cnf, readOnly: true}
            - {name: certificates, mountPath: /etc/faunadb/tls, readOnly: true}
            {{- if $.Values.coordinator.secret }}
            - {name: coordinator, mountPath: /run/secrets/coordinator, readOnly: true}
            {{- end }}
            - {name: tmp, mountPath: /tmp}
      volumes:
        {{- with $.Values.coordinator.secret }}
        - name: coordinator
          secret: {secretName: {{ quote . }}, defaultMode: 288}
        {{- end }}
        - name: tmp
          emptyDir: {}
        - name: settings
          configMap: {name: {{ $name }}-data}
        - name: certificates
          secret:
            secretName: {{ include "faunadb.certificates" $ | quote }}
            defaultMode: 288  # 0440
            items:
              - {key: ca.pem, path: ca.pem}
              - {key: data.pem, path: cert.pem}
              - {key: data-key.pem, path: key.pem}
---
{{ include "faunadb.disruptionBudget" $part }}
{{- end }}
