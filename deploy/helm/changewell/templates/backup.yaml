{{- $backup := .Values.backup | default dict }}
{{- if $backup.enabled }}
{{- if not $backup.schedule }}
{{- /* The defaults of values.yaml, for reused values of a chart without backups. */}}
{{- $resources := dict "requests" (dict "cpu" "100m" "memory" "256Mi") "limits" (dict "memory" "1Gi") }}
{{- $backup = mergeOverwrite (dict "schedule" "0 * * * *" "keepDays" 7 "storage" (dict "size" "10Gi") "resources" $resources) $backup }}
{{- end }}
{{- $api := .Values.tls.api }}
{{- $credentials := $backup.credentialsSecretName }}
{{- $certificate := $backup.clientCertificateSecretName }}
{{- if and $api.clientCaSecretName (eq $api.clientAuth "required") (not $certificate) }}
{{- fail "backups need a client certificate: set backup.clientCertificateSecretName" }}
{{- end }}
{{- if and (or .Values.auth.htpasswd .Values.auth.tokens) (not $credentials) }}
{{- fail "backups need credentials: set backup.credentialsSecretName" }}
{{- end }}
{{- /* Kubernetes limits the names of CronJobs to 52 characters. */}}
{{- $name := printf "%s-backup" (include "changewell.fullname" . | trunc 45 | trimSuffix "-") }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}
  labels:
    {{- include "changewell.labels" . | nindent 4 }}
spec:
  schedule: {{ $backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # Ends a backup that hangs. No other backup can start while it runs.
      activeDeadlineSeconds: 21600
      template:
        metadata:
          # These labels must not match the selector of the nodes. Otherwise, Services would send requests to this pod.
          labels:
            app.kubernetes.io/name: {{ $name }}
            app.kubernetes.io/instance: {{ .Release.Name | quote }}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          {{- include "changewell.pod" . | nindent 10 }}
          containers:
            - name: backup
              image: {{ include "changewell.image" . | quote }}
              imagePullPolicy: {{ .Values.image.pullPolicy }}
              args:
                - backup
                - --dir=/backups
                - --keep-days={{ $backup.keepDays }}
                - --url={{ ternary "https" "http" $api.enabled }}://{{ include "changewell.fullname" . }}.{{ .Release.Namespace }}.svc:{{ .Values.ports.api }}
              {{- with $credentials }}
              envFrom:
                - secretRef:
                    name: {{ . | quote }}
              {{- end }}
              {{- if $api.enabled }}
              env:
                - name: CHANGEWELL_CALL_CA
                  value: /tls/api/ca.crt
                {{- if $certificate }}
                - name: CHANGEWELL_CALL_CERT
                  value: /tls/client/tls.crt
                - name: CHANGEWELL_CALL_KEY
                  value: /tls/client/tls.key
                {{- end }}
              {{- end }}
              {{- with $backup.resources }}
              resources:
                {{- toYaml . | nindent 16 }}
              {{- end }}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: ["ALL"]
              volumeMounts:
                - name: backups
                  mountPath: /backups
                {{- if $api.enabled }}
                - name: api-ca
                  mountPath: /tls/api
                  readOnly: true
                {{- if $certificate }}
                - name: client-certificate
                  mountPath: /tls/client
                  readOnly: true
                {{- end }}
                {{- end }}
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: {{ default $name $backup.storage.existingClaim | quote }}
            {{- if $api.enabled }}
            - name: api-ca
              secret:
                secretName: {{ include "changewell.apiSecret" . | quote }}
                defaultMode: 0440
                items:
                  - key: ca.crt
                    path: ca.crt
            {{- if $certificate }}
            - name: client-certificate
              secret:
                secretName: {{ $certificate | quote }}
                defaultMode: 0440
            {{- end }}
            {{- end }}
{{- if not $backup.storage.existingClaim }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}
  labels:
    # Without the labels of the nodes, a command that deletes the volume claims of the nodes does not delete this claim.
    app.kubernetes.io/name: {{ $name }}
  annotations:
    # `helm uninstall` does not delete the backups.
    helm.sh/resource-policy: keep
spec:
  accessModes: ["ReadWriteOnce"]
  {{- with $backup.storage.className }}
  storageClassName: {{ . | quote }}
  {{- end }}
  resources:
    requests:
      storage: {{ $backup.storage.size | quote }}
{{- $claim := lookup "v1" "PersistentVolumeClaim" .Release.Namespace $name }}
{{- if ne (dig "status" "phase" "" $claim) "Bound" }}
{{- $pod := include "changewell.bindingPod" (dict "root" . "claim" $name "resources" $backup.resources) }}
---
# Many storage classes bind a claim only when a pod uses it, and `helm install --wait` waits for each claim. A hook would run
# too late, after this wait.
apiVersion: batch/v1
kind: Job
metadata:
  # The pod of a Job is immutable, so each pod gets a Job with its own name.
  name: {{ $name }}-bind-{{ sha256sum $pod | trunc 5 }}
  labels:
    {{- include "changewell.labels" . | nindent 4 }}
spec:
  template:
    {{- $pod | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}

{{- /* A pod that mounts the claim and ends. */}}
{{- define "changewell.bindingPod" -}}
metadata:
  labels:
    app.kubernetes.io/name: {{ .claim }}
    app.kubernetes.io/instance: {{ .root.Release.Name | quote }}
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  {{- include "changewell.pod" .root | nindent 2 }}
  containers:
    - name: bind
      image: {{ include "changewell.image" .root | quote }}
      imagePullPolicy: {{ .root.Values.image.pullPolicy }}
      command: ["true"]
      {{- with .resources }}
      resources:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: ["ALL"]
      volumeMounts:
        - name: backups
          mountPath: /backups
  volumes:
    - name: backups
      persistentVolumeClaim:
        claimName: {{ .claim | quote }}
{{- end }}
