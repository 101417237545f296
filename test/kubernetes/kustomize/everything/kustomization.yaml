# The manifests with all compatible components.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: kustomized
resources:
  - ../../../../deploy/kubernetes
components:
  - ../../../../deploy/kubernetes/components/cert-manager
  - ../../../../deploy/kubernetes/components/api-tls
  - ../../../../deploy/kubernetes/components/client-certificates
  - ../../../../deploy/kubernetes/components/auth
  - ../../../../deploy/kubernetes/components/service-monitor-tls
  - ../../../../deploy/kubernetes/components/backup-client-certificate
images:
  - name: changewell
    newName: registry.example.org/changewell
    newTag: 1.2.3
patches:
  - target:
      kind: ServiceMonitor
      name: changewell
    patch: |
      - op: add
        path: /spec/endpoints/0/authorization
        value:
          credentials:
            name: prometheus
            key: token
      - op: add
        path: /spec/endpoints/0/tlsConfig/cert
        value:
          secret:
            name: prometheus
            key: tls.crt
      - op: add
        path: /spec/endpoints/0/tlsConfig/keySecret
        value:
          name: prometheus
          key: tls.key
