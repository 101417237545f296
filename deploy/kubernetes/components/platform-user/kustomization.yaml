# Omits user and group, for platforms that assign them, such as OpenShift. List this component after the backup component.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: { kind: StatefulSet, name: changewell }
    patch: |
      - { op: remove, path: /spec/template/spec/securityContext/runAsUser }
      - { op: remove, path: /spec/template/spec/securityContext/runAsGroup }
      - { op: remove, path: /spec/template/spec/securityContext/fsGroup }
  - target: { kind: CronJob, name: changewell-backup }
    patch: |
      - { op: remove, path: /spec/jobTemplate/spec/template/spec/securityContext/runAsUser }
      - { op: remove, path: /spec/jobTemplate/spec/template/spec/securityContext/runAsGroup }
      - { op: remove, path: /spec/jobTemplate/spec/template/spec/securityContext/fsGroup }
