---
# Source: changewell/templates/network-policy.yaml
# Only pods of this cluster can reach the peer port. Requires a network plugin that supports NetworkPolicy.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: changewell
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "changewell"
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: changewell-0.2.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: "changewell"
      app.kubernetes.io/instance: "changewell"
  policyTypes: ["Ingress"]
  ingress:
    - ports:
        - port: api
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: "changewell"
              app.kubernetes.io/instance: "changewell"
      ports:
        - port: peers
---
# Source: changewell/templates/pod-disruption-budget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: changewell
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "changewell"
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: changewell-0.2.0
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: "changewell"
      app.kubernetes.io/instance: "changewell"
---
# Source: changewell/templates/service-account.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: changewell
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "changewell"
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: changewell-0.2.0
---
# Source: changewell/templates/role.yaml
# Permissions of a node in its own namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: changewell
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "changewell"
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
  name: changewell
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "changewell"
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: changewell-0.2.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: changewell
subjects:
  - kind: ServiceAccount
    name: changewell
    namespace: "space"
---
# Source: changewell/templates/services.yaml
# Headless Service: gives each pod a DNS name. It includes pods that are not ready, because a node becomes ready only
# after other nodes have found it.
apiVersion: v1
kind: Service
metadata:
  name: changewell-peers
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "changewell"
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: changewell-0.2.0
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "changewell"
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
  name: changewell
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "changewell"
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: changewell-0.2.0
    app.kubernetes.io/component: api
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "changewell"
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
  name: changewell
  labels:
    app.kubernetes.io/name: "changewell"
    app.kubernetes.io/instance: "changewell"
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: changewell-0.2.0
spec:
  replicas: 3
  serviceName: changewell-peers
  # OrderedReady would deadlock: the first pod becomes ready only when a majority of the nodes runs.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: "changewell"
      app.kubernetes.io/instance: "changewell"
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: changewell
        app.kubernetes.io/name: changewell
    spec:
      serviceAccountName: changewell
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
      terminationGracePeriodSeconds: 60
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: "changewell"
                  app.kubernetes.io/instance: "changewell"
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "changewell"
              app.kubernetes.io/instance: "changewell"
      containers:
        - name: changewell
          image: "changewell:0.2.0"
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
              value: app.kubernetes.io/name=changewell,app.kubernetes.io/instance=changewell
            - name: CHANGEWELL_KUBERNETES_LEASE
              value: changewell
            # Advertises the pod IP address to other nodes and a DNS name to clients. The name is stable and can be in a
            # certificate.
            - name: CHANGEWELL_ADVERTISE
              value: ",$(POD_NAME).changewell-peers.$(POD_NAMESPACE).svc:9000"
            - name: CHANGEWELL_PEER_TLS_CERT
              value: /tls/peers/tls.crt
            - name: CHANGEWELL_PEER_TLS_KEY
              value: /tls/peers/tls.key
            - name: CHANGEWELL_PEER_TLS_CA
              value: /tls/peers/ca.crt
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
            - name: peer-tls
              mountPath: /tls/peers
              readOnly: true
      volumes:
        - name: peer-tls
          secret:
            secretName: "changewell-peer-tls"
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: data
        labels:
          app.kubernetes.io/name: "changewell"
          app.kubernetes.io/instance: "changewell"
      spec:
        accessModes: ["ReadWriteOnce"]
        resources:
          requests:
            storage: "10Gi"
