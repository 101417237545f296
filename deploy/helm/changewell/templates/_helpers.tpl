{{/* `helm upgrade --reuse-values` does not read values.yaml. Templates must therefore work without the values that older
charts did not have, and must apply the same defaults. */}}

{{/* In a subchart with an alias, .Chart.Name is the alias. */}}
{{- define "changewell.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 63 | trimSuffix "-" -}}
{{- end -}}

{{/* Name of the objects: the release name and the chart name. If the release name contains the chart name, only the release
name. The limit of 52 characters leaves room for suffixes such as -peers. */}}
{{- define "changewell.fullname" -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride | trunc 52 | trimSuffix "-" -}}
{{- else if contains (include "changewell.name" .) .Release.Name -}}
{{- .Release.Name | trunc 52 | trimSuffix "-" -}}
{{- else -}}
{{- /* An alias can contain capital letters and underscores, but the name of an object cannot. */ -}}
{{- printf "%s-%s" .Release.Name (include "changewell.name" .) | lower | replace "_" "-" | trunc 52 | trimSuffix "-" -}}
{{- end -}}
{{- end -}}

{{/* Converts a value that Helm parsed as a number or boolean back to a string. */}}
{{- define "changewell.string" -}}
{{- ternary . (toJson .) (kindIs "string" .) -}}
{{- end -}}

{{/* Map of strings, for labels and annotations. */}}
{{- define "changewell.stringMap" -}}
{{- $strings := dict -}}
{{- range $name, $value := . -}}
{{- $_ := set $strings $name (include "changewell.string" $value) -}}
{{- end -}}
{{- toYaml $strings -}}
{{- end -}}

{{/* Labels that identify this cluster's pods. They must not change after the first installation. */}}
{{- define "changewell.selector" -}}
app.kubernetes.io/name: {{ include "changewell.name" . | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "changewell.peerSecret" -}}
{{- default (printf "%s-peer-tls" (include "changewell.fullname" .)) .Values.tls.peers.secretName -}}
{{- end -}}

{{- define "changewell.apiSecret" -}}
{{- default (printf "%s-api-tls" (include "changewell.fullname" .)) .Values.tls.api.secretName -}}
{{- end -}}

{{- define "changewell.labels" -}}
{{ include "changewell.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{- define "changewell.image" -}}
{{- printf "%s:%s" .Values.image.repository (include "changewell.string" (default .Chart.AppVersion .Values.image.tag)) -}}
{{- end -}}

{{/* Pod settings that nodes and backups share. */}}
{{- define "changewell.pod" -}}
# Images before 0.5 take the variables of a Service, such as CHANGEWELL_PORT, for settings.
enableServiceLinks: false
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
securityContext:
  runAsNonRoot: true
  {{- $runAs := .Values.runAs | default dict }}
  {{- if not $runAs.assignedByPlatform }}
  runAsUser: {{ dig "user" 10001 $runAs | int64 }}
  runAsGroup: {{ dig "group" 10001 $runAs | int64 }}
  fsGroup: {{ dig "group" 10001 $runAs | int64 }}
  {{- end }}
  # Only the owner can read new files. With OnRootMismatch, another user of the same group could not open them.
  fsGroupChangePolicy: Always
  seccompProfile:
    type: RuntimeDefault
{{- with .Values.nodeSelector }}
nodeSelector:
  {{- include "changewell.stringMap" . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}
