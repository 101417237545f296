---
# Source: changewell/templates/network-policy.yaml
# Only pods of this cluster can reach the peer port. Requires a network plugin that supports NetworkPolicy.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: awkward
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "123"
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: changewell-0.2.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: "changewell"
      app.kubernetes.io/instance: "123"
  policyTypes: ["Ingress"]
  ingress:
    - ports:
        - port: api
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: "changewell"
              app.kubernetes.io/instance: "123"
      ports:
        - port: peers
---
# Source: changewell/templates/pod-disruption-budget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: awkward
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "123"
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: changewell-0.2.0
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: "changewell"
      app.kubernetes.io/instance: "123"
---
# Source: changewell/templates/service-account.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: awkward
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "123"
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: changewell-0.2.0
  annotations:
    example.org/role: "7"
---
# Source: changewell/templates/role.yaml
# Permissions of a node in its own namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: awkward
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "123"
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
  name: awkward
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "123"
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: changewell-0.2.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: awkward
subjects:
  - kind: ServiceAccount
    name: awkward
    namespace: "space"
---
# Source: changewell/templates/services.yaml
# Headless Service: gives each pod a DNS name. It includes pods that are not ready, because a node becomes ready only
# after other nodes have found it.
apiVersion: v1
kind: Service
metadata:
  name: awkward-peers
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "123"
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: changewell-0.2.0
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "123"
  ports:
    - name: peers
      port: 9001
      targetPort: peers
      protocol: TCP
    - name: api
      port: 9000
      targetPort: api
      protocol: TCP
---
# Source: changewell/templates/services.yaml
apiVersion: v1
kind: Service
metadata:
  name: awkward
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "123"
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: changewell-0.2.0
    app.kubernetes.io/component: api
  annotations:
    example.org/internal: "true"
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "123"
  ports:
    - name: api
      port: 9000
      targetPort: api
      protocol: TCP
---
# Source: changewell/templates/stateful-set.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: awkward
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "123"
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: changewell-0.2.0
spec:
  replicas: 3
  serviceName: awkward-peers
  # OrderedReady would deadlock: the first pod becomes ready only when a majority of the nodes runs.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: "changewell"
      app.kubernetes.io/instance: "123"
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: "123"
        app.kubernetes.io/name: changewell
        example.org/canary: "true"
      annotations:
        example.org/build: "20240101"
    spec:
      serviceAccountName: awkward
      # Service links would set variables such as CHANGEWELL_PORT, which Changewell reads as settings.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      nodeSelector:
        example.org/fast: "true"
      terminationGracePeriodSeconds: 60
      priorityClassName: "yes"
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: "changewell"
                  app.kubernetes.io/instance: "123"
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "changewell"
              app.kubernetes.io/instance: "123"
      containers:
        - name: changewell
          image: "changewell:20240101"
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
              value: "9000"
            - name: CHANGEWELL_PEER_HOST
              value: 0.0.0.0
            - name: CHANGEWELL_PEER_PORT
              value: "9001"
            - name: CHANGEWELL_DISCOVERY
              value: kubernetes
            - name: CHANGEWELL_KUBERNETES_POD
              value: $(POD_NAME)
            - name: CHANGEWELL_KUBERNETES_SELECTOR
              value: app.kubernetes.io/name=changewell,app.kubernetes.io/instance=123
            - name: CHANGEWELL_KUBERNETES_LEASE
              value: awkward
            # Advertises the pod IP address to other nodes and a DNS name to clients. The name is stable and can be in a
            # certificate.
            - name: CHANGEWELL_ADVERTISE
              value: ",$(POD_NAME).awkward-peers.$(POD_NAMESPACE).svc:9000"
            - name: CHANGEWELL_INSECURE_PEERS
              value: "true"
          ports:
            - name: api
              containerPort: 9000
            - name: peers
              containerPort: 9001
          # A node replays its Raft log before it listens. 360 probes, one every 5 seconds, allow half an hour.
          startupProbe:
            httpGet:
              path: /livez
              port: api
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 360
          livenessProbe:
            httpGet:
              path: /livez
              port: api
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: api
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          lifecycle:
            preStop:
              exec:
                # Transfers leadership while the pod still receives requests. If this fails, the node transfers leadership on
                # SIGTERM. The pause gives the Service time to stop sending requests to the pod.
                command: ["/bin/sh", "-c", "node /changewell/dist/app/main.js member lead --if-leader --url http://127.0.0.1:9000 > /dev/null 2>&1; sleep 5"]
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
  volumeClaimTemplates:
    - metadata:
        name: data
        labels:
          app.kubernetes.io/name: "changewell"
          app.kubernetes.io/instance: "123"
      spec:
        accessModes: ["ReadWriteOnce"]
        storageClassName: "on"
        resources:
          requests:
            storage: "10Gi"
---
# Source: changewell/templates/backup.yaml
apiVersion: batch/v1
kind: CronJob
metadata:
  name: awkward-backup
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "123"
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: changewell-0.2.0
spec:
  schedule: "0 * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # Ends a backup that hangs. No other backup can start while it runs.
      activeDeadlineSeconds: 21600
      template:
        metadata:
          # These labels must not match the selector of the nodes. Otherwise, Services would send requests to this pod.
          labels:
            app.kubernetes.io/name: awkward-backup
            app.kubernetes.io/instance: "123"
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          # Service links would set variables such as CHANGEWELL_PORT, which Changewell reads as settings.
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 10001
            runAsGroup: 10001
            fsGroup: 10001
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile:
              type: RuntimeDefault
          nodeSelector:
            example.org/fast: "true"
          containers:
            - name: backup
              image: "changewell:20240101"
              imagePullPolicy: IfNotPresent
              args:
                - backup
                - --dir=/backups
                - --keep-days=7
                - --url=http://awkward.space.svc:9000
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
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: "1234"
---
# Source: changewell/templates/service-monitor.yaml
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: awkward
  labels:
    app.kubernetes.io/instance: "123"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: changewell
    app.kubernetes.io/version: 0.2.0
    helm.sh/chart: changewell-0.2.0
    prometheus: "1"
spec:
  # The headless Service includes nodes that are not ready.
  selector:
    matchLabels:
      app.kubernetes.io/name: "changewell"
      app.kubernetes.io/instance: "123"
      app.kubernetes.io/component: peers
  endpoints:
    - port: api
      path: /metrics
      interval: "30s"
