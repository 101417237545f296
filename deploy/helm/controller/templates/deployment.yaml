{{- $url := required "Set url to the address of your Changewell cluster: --set url=http://changewell.config.svc:9000" .Values.url -}}
{{- $auth := .Values.auth -}}
{{- $tls := .Values.tls -}}
{{- $keySecret := .Values.secrets.keySecret -}}
{{- $hasToken := or $auth.tokenSecretName $auth.serviceAccountToken -}}
{{- $tag := default .Chart.AppVersion .Values.image.tag -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "changewell-controller.fullname" . }}
  labels:
    {{- include "changewell-controller.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels:
      {{- include "changewell-controller.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "changewell-controller.labels" . | nindent 8 }}
    spec:
      serviceAccountName: {{ include "changewell-controller.fullname" . }}
      # A Service named changewell would add variables that look like settings, such as CHANGEWELL_PORT.
      enableServiceLinks: false
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        {{- if not .Values.runAs.assignedByPlatform }}
        runAsUser: {{ .Values.runAs.user | int64 }}
        runAsGroup: {{ .Values.runAs.group | int64 }}
        fsGroup: {{ .Values.runAs.group | int64 }}
        {{- end }}
        seccompProfile:
          type: RuntimeDefault
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: controller
          {{- /* Helm parses a tag of digits as a number. */}}
          image: {{ printf "%s:%s" .Values.image.repository (ternary $tag (toJson $tag) (kindIs "string" $tag)) | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          # With these options, V8 collects garbage before the heap has grown much.
          command: [node, --max-semi-space-size=4, --heap-growing-percent=50, /changewell/dist/app/main.js]
          args:
            - controller
            - --namespace={{ .Release.Namespace }}
            - --instance=$(POD_NAME)
            - --ready-port=8080
            {{- if $keySecret }}
            - --secrets
            - --unseal=/credentials/private.key
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: CHANGEWELL_URL
              value: {{ $url | quote }}
            {{- if $hasToken }}
            - name: CHANGEWELL_TOKEN_FILE
              value: /credentials/token
            {{- end }}
            {{- if $tls.caSecretName }}
            - name: CHANGEWELL_CALL_CA
              value: /credentials/ca.crt
            {{- end }}
            {{- if $tls.clientCertificateSecretName }}
            - name: CHANGEWELL_CALL_CERT
              value: /credentials/tls.crt
            - name: CHANGEWELL_CALL_KEY
              value: /credentials/tls.key
            {{- end }}
          # helm --wait ends when rollouts find the annotated workloads.
          readinessProbe:
            tcpSocket: { port: 8080 }
            periodSeconds: 2
          {{- with .Values.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ["ALL"]
          terminationMessagePolicy: FallbackToLogsOnError
      {{- if or $hasToken $tls.caSecretName $tls.clientCertificateSecretName $keySecret }}
          volumeMounts:
            - name: credentials
              mountPath: /credentials
              readOnly: true
      volumes:
        - name: credentials
          projected:
            defaultMode: 0440
            sources:
              {{- if $auth.tokenSecretName }}
              - secret:
                  name: {{ $auth.tokenSecretName | quote }}
                  items: [{ key: CHANGEWELL_TOKEN, path: token }]
              {{- else if $auth.serviceAccountToken }}
              - serviceAccountToken: { path: token, audience: changewell, expirationSeconds: 3600 }
              {{- end }}
              {{- with $tls.caSecretName }}
              - secret:
                  name: {{ . | quote }}
                  items: [{ key: ca.crt, path: ca.crt }]
              {{- end }}
              {{- with $tls.clientCertificateSecretName }}
              - secret:
                  name: {{ . | quote }}
                  items: [{ key: tls.crt, path: tls.crt }, { key: tls.key, path: tls.key }]
              {{- end }}
              {{- with $keySecret }}
              - secret:
                  name: {{ . | quote }}
                  items: [{ key: private.key, path: private.key }]
              {{- end }}
      {{- end }}
