{{/* Name of the objects: the release name and the chart name. If the release name contains the chart name, only the release
name. */}}
{{- define "changewell-controller.fullname" -}}
{{- $name := "changewell-controller" -}}
{{- ternary .Release.Name (printf "%s-%s" .Release.Name $name) (contains $name .Release.Name) | trunc 63 | trimSuffix "-" -}}
{{- end -}}

{{/* Labels that identify the controller's pods. They must not change after the first installation. */}}
{{- define "changewell-controller.selector" -}}
app.kubernetes.io/name: changewell-controller
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "changewell-controller.labels" -}}
{{ include "changewell-controller.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}
