{{- $name := include "changewell.fullname" . -}}
{{- $health := ternary "health" "api" .Values.tls.api.enabled -}}
{{- $files := pick .Values.auth "htpasswd" "tokens" "policy" -}}
{{- if ne (empty .Values.auth.secretName) (empty (compact (values $files))) -}}
{{- fail "incomplete auth values: set auth.secretName and at least one of auth.htpasswd, auth.tokens or auth.policy" -}}
{{- end -}}
{{- if and (hasKey .Values "enabled") (not .Values.enabled) -}}
{{- fail (printf `enabled is false, but only a parent chart can disable this chart. Add "condition: %s.enabled" to the dependency in its Chart.yaml` .Chart.Name) -}}
{{- end -}}
{{- include "changewell.checkStorageSize" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels:
    {{- include "changewell.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-peers
  # OrderedReady would deadlock: the first pod becomes ready only when a majority of the nodes runs.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      {{- include "changewell.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "changewell.selector" . | fromYaml | mergeOverwrite (dict) .Values.podLabels | include "changewell.stringMap" | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- include "changewell.stringMap" . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      {{- include "changewell.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "hard" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  {{- include "changewell.selector" . | nindent 18 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "changewell.selector" . | nindent 20 }}
          {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "changewell.selector" . | nindent 14 }}
      containers:
        - name: changewell
          image: {{ include "changewell.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: ["serve"]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: CHANGEWELL_DATA_DIR
              value: /data
            # All IPv4 and IPv6 addresses. Also works on machines without IPv6.
            - name: CHANGEWELL_HOST
              value: "::"
            - name: CHANGEWELL_PORT
              value: {{ .Values.ports.api | quote }}
            - name: CHANGEWELL_PEER_HOST
              value: "::"
            - name: CHANGEWELL_PEER_PORT
              value: {{ .Values.ports.peers | quote }}
            - name: CHANGEWELL_DISCOVERY
              value: kubernetes
            - name: CHANGEWELL_KUBERNETES_POD
              value: $(POD_NAME)
            - name: CHANGEWELL_KUBERNETES_SELECTOR
              value: app.kubernetes.io/name={{ include "changewell.name" . }},app.kubernetes.io/instance={{ .Release.Name }}
            - name: CHANGEWELL_KUBERNETES_LEASE
              value: {{ $name }}
            # Advertises the pod IP address to other nodes and a DNS name to clients. The name is stable and can be in a
            # certificate.
            - name: CHANGEWELL_ADVERTISE
              value: ",$(POD_NAME).{{ $name }}-peers.$(POD_NAMESPACE).svc:{{ .Values.ports.api }}"
            {{- if .Values.tls.peers.enabled }}
            - name: CHANGEWELL_PEER_TLS_CERT
              value: /tls/peers/tls.crt
            - name: CHANGEWELL_PEER_TLS_KEY
              value: /tls/peers/tls.key
            - name: CHANGEWELL_PEER_TLS_CA
              value: /tls/peers/ca.crt
            {{- else }}
            - name: CHANGEWELL_INSECURE_PEERS
              value: "true"
            {{- end }}
            {{- if .Values.tls.api.enabled }}
            - name: CHANGEWELL_TLS_CERT
              value: /tls/api/tls.crt
            - name: CHANGEWELL_TLS_KEY
              value: /tls/api/tls.key
            # Commands such as "changewell member" use this CA bundle when they run in the pod.
            - name: CHANGEWELL_CALL_CA
              value: /tls/api/ca.crt
            - name: CHANGEWELL_HEALTH_PORT
              value: {{ .Values.tls.api.healthPort | quote }}
            {{- end }}
            {{- if .Values.tls.api.clientCaSecretName }}
            - name: CHANGEWELL_CLIENT_CA
              value: /tls/clients/ca.crt
            - name: CHANGEWELL_CLIENT_AUTH
              value: {{ .Values.tls.api.clientAuth }}
            {{- end }}
            {{- range $file, $key := $files }}
            {{- if $key }}
            - name: CHANGEWELL_AUTH_{{ upper $file }}
              value: /auth/{{ $key }}
            {{- end }}
            {{- end }}
            {{- if dig "serviceAccounts" "enabled" false .Values.auth }}
            - name: CHANGEWELL_AUTH_SERVICE_ACCOUNTS
              value: "true"
            {{- end }}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - name: api
              containerPort: {{ .Values.ports.api }}
            - name: peers
              containerPort: {{ .Values.ports.peers }}
            {{- if .Values.tls.api.enabled }}
            - name: health
              containerPort: {{ .Values.tls.api.healthPort }}
            {{- end }}
          # A node replays its Raft log before it listens. 360 probes, one every 5 seconds, allow half an hour.
          startupProbe:
            httpGet:
              path: /livez
              port: {{ $health }}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 360
          livenessProbe:
            httpGet:
              path: /livez
              port: {{ $health }}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # With the header, the Service still answers local reads while the cluster has no majority.
          readinessProbe:
            httpGet:
              path: /readyz
              httpHeaders: [{ name: Changewell-Fallback, value: "true" }]
              port: {{ $health }}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          lifecycle:
            preStop:
              exec:
                # Transfers leadership while the pod still receives requests. If this fails, the node transfers leadership on
                # SIGTERM. The pause gives the Service time to stop sending requests to the pod.
                {{- if .Values.tls.api.enabled }}
                command: ["/bin/sh", "-c", "sleep 5"]
                {{- else }}
                command: ["/bin/sh", "-c", "node /changewell/dist/app/main.js member lead --if-leader --url http://127.0.0.1:{{ .Values.ports.api }} > /dev/null 2>&1; sleep 5"]
                {{- end }}
          {{- with .Values.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ["ALL"]
          volumeMounts:
            - name: data
              mountPath: /data
            {{- if .Values.tls.peers.enabled }}
            - name: peer-tls
              mountPath: /tls/peers
              readOnly: true
            {{- end }}
            {{- if .Values.tls.api.enabled }}
            - name: api-tls
              mountPath: /tls/api
              readOnly: true
            {{- end }}
            {{- if .Values.tls.api.clientCaSecretName }}
            - name: client-ca
              mountPath: /tls/clients
              readOnly: true
            {{- end }}
            {{- if .Values.auth.secretName }}
            # No subPath: Kubernetes does not update files that are mounted with subPath.
            - name: auth
              mountPath: /auth
              readOnly: true
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      {{- if or .Values.tls.peers.enabled .Values.tls.api.enabled .Values.tls.api.clientCaSecretName .Values.auth.secretName .Values.extraVolumes }}
      volumes:
        {{- if .Values.tls.peers.enabled }}
        - name: peer-tls
          secret:
            secretName: {{ include "changewell.peerSecret" . | quote }}
            defaultMode: 0440
        {{- end }}
        {{- if .Values.tls.api.enabled }}
        - name: api-tls
          secret:
            secretName: {{ include "changewell.apiSecret" . | quote }}
            defaultMode: 0440
        {{- end }}
        {{- with .Values.tls.api.clientCaSecretName }}
        - name: client-ca
          secret:
            secretName: {{ . | quote }}
            defaultMode: 0440
        {{- end }}
        {{- with .Values.auth.secretName }}
        - name: auth
          secret:
            secretName: {{ . | quote }}
            defaultMode: 0440
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels:
          {{- include "changewell.selector" . | nindent 10 }}
      spec:
        accessModes: ["ReadWriteOnce"]
        {{- with .Values.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size | quote }}
