{{- if not .Values.coordinator.address }}
{{- $domain := include "faunadb.domain" . }}
{{- $part := dict "root" . "component" "etcd" "name" (printf "%s-etcd" (include "faunadb.name" .)) "values" .Values.coordinator }}
{{- $part = merge $part (dict "replicas" 3 "image" .Values.image.node) }}
{{- $members := list }}
{{- range until 3 }}
{{- $members = append $members (printf "%s-%d=http://%s-%d.%s:2380" $part.name . $part.name . $domain) }}
{{- end }}
{{ include "faunadb.statefulSet" $part }}
      containers:
        - {{ include "faunadb.container" $part | indent 10 | trim }}
          command: [tini, --, etcd]
          args:
            - --name=$(POD_NAME)
            - --data-dir=/var/lib/faunadb/etcd
            - --listen-client-urls=http://0.0.0.0:2379
            - --listen-peer-urls=http://0.0.0.0:2380
            - --advertise-client-urls=http://$(POD_NAME).{{ $domain }}:2379
            - --initial-advertise-peer-urls=http://$(POD_NAME).{{ $domain }}:2380
            - --initial-cluster={{ join "," $members }}
            - --auto-compaction-retention=1
            - --pre-vote
          env: {{- include "faunadb.podName" . | nindent 12 }}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
          # /health fails without a quorum, which a restart cannot repair.
          livenessProbe:
            tcpSocket: {port: client}
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health, port: client}
            periodSeconds: 5
            timeoutSeconds: 5
          volumeMounts:
            - {name: data, mountPath: /var/lib/faunadb}
---
{{ include "faunadb.disruptionBudget" $part }}
{{- end }}
