{{- if (.Values.prometheusRule).enabled }}
{{- $name := include "changewell.fullname" . }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels:
    {{- include "changewell.labels" . | fromYaml | mergeOverwrite (dict) (.Values.prometheusRule.labels | default dict) | include "changewell.stringMap" | nindent 4 }}
spec:
  {{- /* The Prometheus operator names a job after the Service that the ServiceMonitor selects. */}}
  {{- $matchers := printf `job="%s-peers", namespace="%s"` $name .Release.Namespace }}
  {{- .Files.Get "files/alerts.yaml" | replace `job=~".*changewell.*"` $matchers | fromYaml | toYaml | nindent 2 }}
{{- end }}
