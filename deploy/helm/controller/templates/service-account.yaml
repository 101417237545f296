apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "changewell-controller.fullname" . }}
  labels:
    {{- include "changewell-controller.labels" . | nindent 4 }}
