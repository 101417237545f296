apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/instance: changewell
    app.kubernetes.io/name: changewell
  name: changewell
  namespace: kustomized
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/instance: changewell
    app.kubernetes.io/name: changewell
  name: changewell
  namespace: kustomized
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
  namespace: kustomized
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: changewell
subjects:
- kind: ServiceAccount
  name: changewell
  namespace: kustomized
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: api
    app.kubernetes.io/instance: changewell
    app.kubernetes.io/name: changewell
  name: changewell
  namespace: kustomized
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
  namespace: kustomized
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
  namespace: kustomized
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
  namespace: kustomized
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
        - name: CHANGEWELL_AUTH_TOKENS
          value: /auth/tokens
        - name: CHANGEWELL_AUTH_POLICY
          value: /auth/policy.json
        - name: CHANGEWELL_CLIENT_CA
          value: /tls/clients/ca.crt
        - name: CHANGEWELL_CLIENT_AUTH
          value: required
        - name: CHANGEWELL_TLS_CERT
          value: /tls/api/tls.crt
        - name: CHANGEWELL_TLS_KEY
          value: /tls/api/tls.key
        - name: CHANGEWELL_CALL_CA
          value: /tls/api/ca.crt
        - name: CHANGEWELL_HEALTH_PORT
          value: "9002"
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
        - name: CHANGEWELL_PEER_TLS_CERT
          value: /tls/peers/tls.crt
        - name: CHANGEWELL_PEER_TLS_KEY
          value: /tls/peers/tls.key
        - name: CHANGEWELL_PEER_TLS_CA
          value: /tls/peers/ca.crt
        image: registry.example.org/changewell:0.2.0
        lifecycle:
          preStop:
            exec:
              command:
              - /bin/sh
              - -c
              - sleep 5
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /livez
            port: health
          periodSeconds: 10
          timeoutSeconds: 5
        name: changewell
        ports:
        - containerPort: 9002
          name: health
        - containerPort: 9000
          name: api
        - containerPort: 9001
          name: peers
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /readyz
            port: health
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
            port: health
          periodSeconds: 5
          timeoutSeconds: 5
        volumeMounts:
        - mountPath: /auth
          name: auth
          readOnly: true
        - mountPath: /tls/clients
          name: client-ca
          readOnly: true
        - mountPath: /tls/api
          name: api-tls
          readOnly: true
        - mountPath: /data
          name: data
        - mountPath: /tls/peers
          name: peer-tls
          readOnly: true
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
      volumes:
      - name: auth
        secret:
          defaultMode: 288
          secretName: changewell-auth
      - name: client-ca
        secret:
          defaultMode: 288
          secretName: changewell-client-ca
      - name: api-tls
        secret:
          defaultMode: 288
          secretName: changewell-api-tls
      - name: peer-tls
        secret:
          defaultMode: 288
          secretName: changewell-peer-tls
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
  namespace: kustomized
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
            - name: CHANGEWELL_CALL_CERT
              value: /tls/client/tls.crt
            - name: CHANGEWELL_CALL_KEY
              value: /tls/client/tls.key
            - name: PROTOCOL
              value: https
            - name: CHANGEWELL_CALL_CA
              value: /tls/api/ca.crt
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            envFrom:
            - secretRef:
                name: changewell-backup
                optional: true
            image: registry.example.org/changewell:0.2.0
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
            - mountPath: /tls/client
              name: client-certificate
              readOnly: true
            - mountPath: /tls/api
              name: api-ca
              readOnly: true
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
          - name: client-certificate
            secret:
              defaultMode: 288
              secretName: changewell-backup-tls
          - name: api-ca
            secret:
              defaultMode: 288
              items:
              - key: ca.crt
                path: ca.crt
              secretName: changewell-api-tls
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
  namespace: kustomized
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/instance: changewell
      app.kubernetes.io/name: changewell
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: changewell-peer-ca
  namespace: kustomized
spec:
  commonName: changewell-peers
  duration: 87600h
  isCA: true
  issuerRef:
    name: changewell-self-signed
  privateKey:
    algorithm: ECDSA
    size: 256
  secretName: changewell-peer-ca
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: changewell-peer-tls
  namespace: kustomized
spec:
  commonName: changewell-peer
  dnsNames:
  - '*.changewell-peers'
  issuerRef:
    name: changewell-peers
  privateKey:
    algorithm: ECDSA
    rotationPolicy: Always
    size: 256
  secretName: changewell-peer-tls
  usages:
  - digital signature
  - server auth
  - client auth
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: changewell-peers
  namespace: kustomized
spec:
  ca:
    secretName: changewell-peer-ca
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: changewell-self-signed
  namespace: kustomized
spec:
  selfSigned: {}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  labels:
    app.kubernetes.io/instance: changewell
    app.kubernetes.io/name: changewell
  name: changewell
  namespace: kustomized
spec:
  endpoints:
  - authorization:
      credentials:
        key: token
        name: prometheus
    interval: 30s
    path: /metrics
    port: api
    relabelings:
    - regex: (.+);(.+);(.+)
      replacement: $1.$2.$3.svc:9000
      sourceLabels:
      - __meta_kubernetes_pod_name
      - __meta_kubernetes_service_name
      - __meta_kubernetes_namespace
      targetLabel: __address__
    scheme: https
    tlsConfig:
      ca:
        secret:
          key: ca.crt
          name: changewell-api-tls
      cert:
        secret:
          key: tls.crt
          name: prometheus
      keySecret:
        key: tls.key
        name: prometheus
  selector:
    matchLabels:
      app.kubernetes.io/component: peers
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
  namespace: kustomized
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
