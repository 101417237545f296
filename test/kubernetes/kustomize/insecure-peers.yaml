apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/instance: changewell
    app.kubernetes.io/name: changewell
  name: changewell
  namespace: insecure
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/instance: changewell
    app.kubernetes.io/name: changewell
  name: changewell
  namespace: insecure
rules:
- apiGroups:
  - ""
  resources:
  - pods
  verbs:
  - get
  - list
  - watch
  - patch
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  verbs:
  - get
  - create
  - update
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/instance: changewell
    app.kubernetes.io/name: changewell
  name: changewell
  namespace: insecure
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: changewell
subjects:
- kind: ServiceAccount
  name: changewell
  namespace: insecure
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: api
    app.kubernetes.io/instance: changewell
    app.kubernetes.io/name: changewell
  name: changewell
  namespace: insecure
spec:
  ports:
  - name: api
    port: 9000
    protocol: TCP
    targetPort: api
  selector:
    app.kubernetes.io/instance: changewell
    app.kubernetes.io/name: changewell
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: peers
    app.kubernetes.io/instance: changewell
    app.kubernetes.io/name: changewell
  name: changewell-peers
  namespace: insecure
spec:
  clusterIP: None
  ports:
  - name: peers
    port: 9001
    protocol: TCP
    targetPort: peers
  - name: api
    port: 9000
    protocol: TCP
    targetPort: api
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/instance: changewell
    app.kubernetes.io/name: changewell
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  labels:
    app.kubernetes.io/name: changewell-backup
  name: changewell-backup
  namespace: insecure
spec:
  accessModes:
  - ReadWriteOnce
  resources:
    requests:
      storage: 10Gi
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  labels:
    app.kubernetes.io/instance: changewell
    app.kubernetes.io/name: changewell
  name: changewell
  namespace: insecure
spec:
  podManagementPolicy: Parallel
  replicas: 3
  selector:
    matchLabels:
      app.kubernetes.io/instance: changewell
      app.kubernetes.io/name: changewell
  serviceName: changewell-peers
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: changewell
        app.kubernetes.io/name: changewell
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                app.kubernetes.io/instance: changewell
                app.kubernetes.io/name: changewell
            topologyKey: kubernetes.io/hostname
      containers:
      - args:
        - serve
        env:
        - name: CHANGEWELL_INSECURE_PEERS
          value: "true"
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
        - name: CHANGEWELL_PEER_HOST
          value: 0.0.0.0
        - name: CHANGEWELL_DISCOVERY
          value: kubernetes
        - name: CHANGEWELL_KUBERNETES_POD
          value: $(POD_NAME)
        - name: CHANGEWELL_KUBERNETES_SELECTOR
          value: app.kubernetes.io/name=changewell,app.kubernetes.io/instance=changewell
        - name: CHANGEWELL_KUBERNETES_LEASE
          value: changewell
        - name: CHANGEWELL_ADVERTISE
          value: ',$(POD_NAME).changewell-peers.$(POD_NAMESPACE).svc:9000'
        image: changewell:0.2.0
        lifecycle:
          preStop:
            exec:
              command:
              - /bin/sh
              - -c
              - node /changewell/dist/app/main.js member lead --if-leader > /dev/null
                2>&1; sleep 5
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /livez
            port: api
          periodSeconds: 10
          timeoutSeconds: 5
        name: changewell
        ports:
        - containerPort: 9000
          name: api
        - containerPort: 9001
          name: peers
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /readyz
            port: api
          periodSeconds: 5
          timeoutSeconds: 5
        resources:
          limits:
            memory: 2Gi
          requests:
            cpu: 250m
            memory: 512Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 360
          httpGet:
            path: /livez
            port: api
          periodSeconds: 5
          timeoutSeconds: 5
        volumeMounts:
        - mountPath: /data
          name: data
      enableServiceLinks: false
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: changewell
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/instance: changewell
            app.kubernetes.io/name: changewell
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes: []
  updateStrategy:
    type: RollingUpdate
  volumeClaimTemplates:
  - metadata:
      labels:
        app.kubernetes.io/instance: changewell
        app.kubernetes.io/name: changewell
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 10Gi
---
apiVersion: batch/v1
kind: CronJob
metadata:
  labels:
    app.kubernetes.io/instance: changewell
    app.kubernetes.io/name: changewell
  name: changewell-backup
  namespace: insecure
spec:
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 21600
      template:
        metadata:
          labels:
            app.kubernetes.io/instance: changewell
            app.kubernetes.io/name: changewell-backup
        spec:
          automountServiceAccountToken: false
          containers:
          - args:
            - backup
            - --dir=/backups
            - --keep-days=7
            - --url=$(PROTOCOL)://changewell.$(NAMESPACE).svc:9000
            env:
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: PROTOCOL
              value: http
            envFrom:
            - secretRef:
                name: changewell-backup
                optional: true
            image: changewell:0.2.0
            name: backup
            resources:
              limits:
                memory: 1Gi
              requests:
                cpu: 100m
                memory: 256Mi
            securityContext:
              allowPrivilegeEscalation: false
              capabilities:
                drop:
                - ALL
              readOnlyRootFilesystem: true
            volumeMounts:
            - mountPath: /backups
              name: backups
          enableServiceLinks: false
          restartPolicy: Never
          securityContext:
            fsGroup: 10001
            fsGroupChangePolicy: OnRootMismatch
            runAsGroup: 10001
            runAsNonRoot: true
            runAsUser: 10001
            seccompProfile:
              type: RuntimeDefault
          volumes:
          - name: backups
            persistentVolumeClaim:
              claimName: changewell-backup
  schedule: 0 * * * *
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/instance: changewell
    app.kubernetes.io/name: changewell
  name: changewell
  namespace: insecure
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/instance: changewell
      app.kubernetes.io/name: changewell
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/instance: changewell
    app.kubernetes.io/name: changewell
  name: changewell
  namespace: insecure
spec:
  ingress:
  - ports:
    - port: api
  - from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/instance: changewell
          app.kubernetes.io/name: changewell
    ports:
    - port: peers
  podSelector:
    matchLabels:
      app.kubernetes.io/instance: changewell
      app.kubernetes.io/name: changewell
  policyTypes:
  - Ingress
