---
# Source: changewell/templates/network-policy.yaml
# Only pods of this cluster can reach the peer port. Requires a network plugin that supports NetworkPolicy.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: green-changewell
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "green"
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: changewell-0.2.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: "changewell"
      app.kubernetes.io/instance: "green"
  policyTypes: ["Ingress"]
  ingress:
    - ports:
        - port: api
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: "changewell"
              app.kubernetes.io/instance: "green"
      ports:
        - port: peers
---
# Source: changewell/templates/pod-disruption-budget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: green-changewell
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "green"
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: changewell-0.2.0
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: "changewell"
      app.kubernetes.io/instance: "green"
---
# Source: changewell/templates/service-account.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: green-changewell
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "green"
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: changewell-0.2.0
  annotations:
    example.org/role: config
---
# Source: changewell/templates/backup.yaml
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: green-changewell-backup
  labels:
    # Without the labels of the nodes, a command that deletes the volume claims of the nodes does not delete this claim.
    app.kubernetes.io/name: green-changewell-backup
  annotations:
    # `helm uninstall` does not delete the backups.
    helm.sh/resource-policy: keep
spec:
  accessModes: ["ReadWriteOnce"]
  storageClassName: "slow"
  resources:
    requests:
      storage: "100Gi"
---
# Source: changewell/templates/role.yaml
# Permissions of a node in its own namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: green-changewell
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "green"
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: changewell-0.2.0
rules:
  - apiGroups: [""]
    resources: ["pods"]
    verbs: ["get", "list", "watch", "patch"]
  - apiGroups: ["coordination.k8s.io"]
    resources: ["leases"]
    verbs: ["get", "create", "update"]
---
# Source: changewell/templates/role-binding.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: green-changewell
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "green"
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: changewell-0.2.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: green-changewell
subjects:
  - kind: ServiceAccount
    name: green-changewell
    namespace: "space"
---
# Source: changewell/templates/services.yaml
# Headless Service: gives each pod a DNS name. It includes pods that are not ready, because a node becomes ready only
# after other nodes have found it.
apiVersion: v1
kind: Service
metadata:
  name: green-changewell-peers
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "green"
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: changewell-0.2.0
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "green"
  ports:
    - name: peers
      port: 8001
      targetPort: peers
      protocol: TCP
    - name: api
      port: 8000
      targetPort: api
      protocol: TCP
---
# Source: changewell/templates/services.yaml
apiVersion: v1
kind: Service
metadata:
  name: green-changewell
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "green"
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: changewell-0.2.0
    app.kubernetes.io/component: api
  annotations:
    example.org/internal: "true"
spec:
  type: LoadBalancer
  selector:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "green"
  ports:
    - name: api
      port: 8000
      targetPort: api
      protocol: TCP
---
# Source: changewell/templates/stateful-set.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: green-changewell
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "green"
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: changewell-0.2.0
spec:
  replicas: 5
  serviceName: green-changewell-peers
  # OrderedReady would deadlock: the first pod becomes ready only when a majority of the nodes runs.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: "changewell"
      app.kubernetes.io/instance: "green"
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: green
        app.kubernetes.io/name: changewell
        team: config
      annotations:
        example.org/team: config
    spec:
      serviceAccountName: green-changewell
      # Service links would set variables such as CHANGEWELL_PORT, which Changewell reads as settings.
      enableServiceLinks: false
      imagePullSecrets:
        - name: registry
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      nodeSelector:
        kubernetes.io/arch: amd64
      tolerations:
        - key: dedicated
          operator: Exists
      terminationGracePeriodSeconds: 60
      priorityClassName: "system-cluster-critical"
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: "changewell"
                    app.kubernetes.io/instance: "green"
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "changewell"
              app.kubernetes.io/instance: "green"
      containers:
        - name: changewell
          image: "registry.example.org/changewell:1.2.3"
          imagePullPolicy: IfNotPresent
          args: ["serve"]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: CHANGEWELL_DATA_DIR
              value: /data
            - name: CHANGEWELL_HOST
              value: 0.0.0.0
            - name: CHANGEWELL_PORT
              value: "8000"
            - name: CHANGEWELL_PEER_HOST
              value: 0.0.0.0
            - name: CHANGEWELL_PEER_PORT
              value: "8001"
            - name: CHANGEWELL_DISCOVERY
              value: kubernetes
            - name: CHANGEWELL_KUBERNETES_POD
              value: $(POD_NAME)
            - name: CHANGEWELL_KUBERNETES_SELECTOR
              value: app.kubernetes.io/name=changewell,app.kubernetes.io/instance=green
            - name: CHANGEWELL_KUBERNETES_LEASE
              value: green-changewell
            # Advertises the pod IP address to other nodes and a DNS name to clients. The name is stable and can be in a
            # certificate.
            - name: CHANGEWELL_ADVERTISE
              value: ",$(POD_NAME).green-changewell-peers.$(POD_NAMESPACE).svc:8000"
            - name: CHANGEWELL_PEER_TLS_CERT
              value: /tls/peers/tls.crt
            - name: CHANGEWELL_PEER_TLS_KEY
              value: /tls/peers/tls.key
            - name: CHANGEWELL_PEER_TLS_CA
              value: /tls/peers/ca.crt
            - name: CHANGEWELL_TLS_CERT
              value: /tls/api/tls.crt
            - name: CHANGEWELL_TLS_KEY
              value: /tls/api/tls.key
            # Commands such as "changewell member" use this CA bundle when they run in the pod.
            - name: CHANGEWELL_CALL_CA
              value: /tls/api/ca.crt
            - name: CHANGEWELL_HEALTH_PORT
              value: "9002"
            - name: CHANGEWELL_CLIENT_CA
              value: /tls/clients/ca.crt
            - name: CHANGEWELL_CLIENT_AUTH
              value: optional
            - name: CHANGEWELL_AUTH_HTPASSWD
              value: /auth/users
            - name: CHANGEWELL_AUTH_POLICY
              value: /auth/policy.json
            - name: CHANGEWELL_AUTH_TOKENS
              value: /auth/tokens
            - name: CHANGEWELL_LOG_LEVEL
              value: debug
            - name: NODE_EXTRA_CA_CERTS
              value: /hooks/ca.crt
          ports:
            - name: api
              containerPort: 8000
            - name: peers
              containerPort: 8001
            - name: health
              containerPort: 9002
          # A node replays its Raft log before it listens. 360 probes, one every 5 seconds, allow half an hour.
          startupProbe:
            httpGet:
              path: /livez
              port: health
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 360
          livenessProbe:
            httpGet:
              path: /livez
              port: health
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: health
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          lifecycle:
            preStop:
              exec:
                # Transfers leadership while the pod still receives requests. If this fails, the node transfers leadership on
                # SIGTERM. The pause gives the Service time to stop sending requests to the pod.
                command: ["/bin/sh", "-c", "sleep 5"]
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 250m
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ["ALL"]
          volumeMounts:
            - name: data
              mountPath: /data
            - name: peer-tls
              mountPath: /tls/peers
              readOnly: true
            - name: api-tls
              mountPath: /tls/api
              readOnly: true
            - name: client-ca
              mountPath: /tls/clients
              readOnly: true
            # No subPath: Kubernetes does not update files that are mounted with subPath.
            - name: auth
              mountPath: /auth
              readOnly: true
            - mountPath: /hooks
              name: hooks-ca
              readOnly: true
      volumes:
        - name: peer-tls
          secret:
            secretName: "green-changewell-peer-tls"
            defaultMode: 0440
        - name: api-tls
          secret:
            secretName: "green-changewell-api-tls"
            defaultMode: 0440
        - name: client-ca
          secret:
            secretName: "clients"
            defaultMode: 0440
        - name: auth
          secret:
            secretName: "access"
            defaultMode: 0440
        - configMap:
            name: hooks-ca
          name: hooks-ca
  volumeClaimTemplates:
    - metadata:
        name: data
        labels:
          app.kubernetes.io/name: "changewell"
          app.kubernetes.io/instance: "green"
      spec:
        accessModes: ["ReadWriteOnce"]
        storageClassName: "fast"
        resources:
          requests:
            storage: "50Gi"
---
# Source: changewell/templates/backup.yaml
apiVersion: batch/v1
kind: CronJob
metadata:
  name: green-changewell-backup
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "green"
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: changewell-0.2.0
spec:
  schedule: "30 * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # Ends a backup that hangs. No other backup can start while it runs.
      activeDeadlineSeconds: 21600
      template:
        metadata:
          # These labels must not match the selector of the nodes. Otherwise, Services would send requests to this pod.
          labels:
            app.kubernetes.io/name: green-changewell-backup
            app.kubernetes.io/instance: "green"
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          # Service links would set variables such as CHANGEWELL_PORT, which Changewell reads as settings.
          enableServiceLinks: false
          imagePullSecrets:
            - name: registry
          securityContext:
            runAsNonRoot: true
            runAsUser: 10001
            runAsGroup: 10001
            fsGroup: 10001
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile:
              type: RuntimeDefault
          nodeSelector:
            kubernetes.io/arch: amd64
          tolerations:
            - key: dedicated
              operator: Exists
          containers:
            - name: backup
              image: "registry.example.org/changewell:1.2.3"
              imagePullPolicy: IfNotPresent
              args:
                - backup
                - --dir=/backups
                - --keep-days=14
                - --url=https://green-changewell.space.svc:8000
              envFrom:
                - secretRef:
                    name: "backup"
              env:
                - name: CHANGEWELL_CALL_CA
                  value: /tls/api/ca.crt
                - name: CHANGEWELL_CALL_CERT
                  value: /tls/client/tls.crt
                - name: CHANGEWELL_CALL_KEY
                  value: /tls/client/tls.key
              resources:
                limits:
                  memory: 1Gi
                requests:
                  cpu: 100m
                  memory: 256Mi
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: ["ALL"]
              volumeMounts:
                - name: backups
                  mountPath: /backups
                - name: api-ca
                  mountPath: /tls/api
                  readOnly: true
                - name: client-certificate
                  mountPath: /tls/client
                  readOnly: true
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: "green-changewell-backup"
            - name: api-ca
              secret:
                secretName: "green-changewell-api-tls"
                defaultMode: 0440
                items:
                  - key: ca.crt
                    path: ca.crt
            - name: client-certificate
              secret:
                secretName: "backup-tls"
                defaultMode: 0440
---
# Source: changewell/templates/certificates.yaml
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: green-changewell-peer-ca
spec:
  isCA: true
  commonName: green-changewell-peers
  secretName: green-changewell-peer-ca
  duration: 87600h
  privateKey:
    algorithm: ECDSA
    size: 256
  issuerRef:
    name: green-changewell-self-signed
---
# Source: changewell/templates/certificates.yaml
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: green-changewell-peer-tls
spec:
  secretName: "green-changewell-peer-tls"
  commonName: changewell-peer
  dnsNames:
    - "*.green-changewell-peers"
  usages: ["digital signature", "server auth", "client auth"]
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
  issuerRef:
    name: green-changewell-peers
---
# Source: changewell/templates/certificates.yaml
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: green-changewell-self-signed
spec:
  selfSigned: {}
---
# Source: changewell/templates/certificates.yaml
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: green-changewell-peers
spec:
  ca:
    secretName: green-changewell-peer-ca
---
# Source: changewell/templates/service-monitor.yaml
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: green-changewell
  labels:
    app.kubernetes.io/instance: green
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: changewell
    app.kubernetes.io/version: 0.2.0
    helm.sh/chart: changewell-0.2.0
    release: prometheus
spec:
  # The headless Service includes nodes that are not ready.
  selector:
    matchLabels:
      app.kubernetes.io/name: "changewell"
      app.kubernetes.io/instance: "green"
      app.kubernetes.io/component: peers
  endpoints:
    - port: api
      path: /metrics
      scheme: https
      # Prometheus connects to pod IP addresses, but the certificate is valid for DNS names only.
      tlsConfig:
        serverName: green-changewell.space.svc
        ca:
          secret:
            name: "green-changewell-api-tls"
            key: ca.crt
        cert:
          secret:
            key: tls.crt
            name: prometheus
        keySecret:
          key: tls.key
          name: prometheus
      authorization:
        credentials:
          key: token
          name: prometheus
      interval: "30s"
