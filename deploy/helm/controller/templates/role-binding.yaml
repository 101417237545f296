apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "changewell-controller.fullname" . }}
  labels:
    {{- include "changewell-controller.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "changewell-controller.fullname" . }}
subjects:
  - kind: ServiceAccount
    name: {{ include "changewell-controller.fullname" . }}
    namespace: {{ .Release.Namespace | quote }}
