# Permissions of the controller in its own namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "changewell-controller.fullname" . }}
  labels:
    {{- include "changewell-controller.labels" . | nindent 4 }}
rules:
  # It writes the values, and makes copies for a trial.
  - apiGroups: [""]
    resources: ["configmaps"{{ if .Values.secrets.keySecret }}, "secrets"{{ end }}]
    verbs: ["list", "watch", "create", "patch", "delete"]
  # It starts the extra pod of a trial.
  - apiGroups: [""]
    resources: ["pods"]
    verbs: ["list", "watch", "create", "delete"]
  # A volume for one pod rules out an extra pod.
  - apiGroups: [""]
    resources: ["persistentvolumeclaims"]
    verbs: ["list", "watch"]
  # It reads why a probe fails, and says what it has done.
  - apiGroups: [""]
    resources: ["events"]
    verbs: ["list", "watch", "create"]
  # It starts a rolling update with an annotation in the pod template.
  - apiGroups: ["apps"]
    resources: ["deployments", "statefulsets", "daemonsets"]
    verbs: ["list", "watch", "patch"]
  # The Lease elects one controller. Kubernetes cannot limit create to a name.
  - apiGroups: ["coordination.k8s.io"]
    resources: ["leases"]
    verbs: ["create"]
  - apiGroups: ["coordination.k8s.io"]
    resources: ["leases"]
    resourceNames: ["changewell-controller"]
    verbs: ["get", "update"]
