# Pods log in with ServiceAccount tokens for the audience changewell. Rules call their issuer kubernetes.
# More: docs/operating/kubernetes.md#let-pods-log-in
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: stateful-set.yaml
