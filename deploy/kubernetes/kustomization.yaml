# Set the image name below, then run: kubectl apply -k deploy/kubernetes
# More: docs/operating/kubernetes.md
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - service-account.yaml
  - role.yaml
  - role-binding.yaml
  - services.yaml
  - stateful-set.yaml
  - pod-disruption-budget.yaml
  - network-policy.yaml
images:
  - name: changewell
    newName: changewell
    newTag: 0.6.0
