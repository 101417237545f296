# Headless Service: gives each pod a DNS name. It includes pods that are not ready, because a node becomes ready only
# after other nodes have found it.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "changewell.fullname" . }}-peers
  labels:
    {{- include "changewell.labels" . | nindent 4 }}
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "changewell.selector" . | nindent 4 }}
  ports:
    - name: peers
      port: {{ .Values.ports.peers }}
      targetPort: peers
      protocol: TCP
    - name: api
      port: {{ .Values.ports.api }}
      targetPort: api
      protocol: TCP
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "changewell.fullname" . }}
  labels:
    {{- include "changewell.labels" . | nindent 4 }}
    app.kubernetes.io/component: api
  {{- with .Values.service.annotations }}
  annotations:
    {{- include "changewell.stringMap" . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- with .Values.service.ipFamilyPolicy }}
  ipFamilyPolicy: {{ . }}
  {{- end }}
  selector:
    {{- include "changewell.selector" . | nindent 4 }}
  ports:
    - name: api
      port: {{ .Values.ports.api }}
      targetPort: api
      protocol: TCP
