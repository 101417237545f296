apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: changewell
  labels:
    app.kubernetes.io/name: changewell
    app.kubernetes.io/instance: changewell
spec:
  replicas: 3
  serviceName: changewell-peers
  # OrderedReady would deadlock: the first pod becomes ready only when a majority of the nodes runs.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: changewell
      app.kubernetes.io/instance: changewell
  template:
    metadata:
      labels:
        app.kubernetes.io/name: changewell
        app.kubernetes.io/instance: changewell
    spec:
      serviceAccountName: changewell
      # Images before 0.5 take the variables of a Service, such as CHANGEWELL_PORT, for settings.
      enableServiceLinks: false
      # Time for the preStop command, CHANGEWELL_SHUTDOWN_SECONDS (30), and the flush of the database.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        # Only the owner can read new files. With OnRootMismatch, another user of the same group could not open them.
        fsGroupChangePolicy: Always
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          # Kubernetes never schedules two nodes on one machine.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: changewell
                  app.kubernetes.io/instance: changewell
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: changewell
              app.kubernetes.io/instance: changewell
      containers:
        - name: changewell
          image: changewell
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
            # All IPv4 and IPv6 addresses. Also works on machines without IPv6.
            - name: CHANGEWELL_HOST
              value: "::"
            - name: CHANGEWELL_PEER_HOST
              value: "::"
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
            # Use a CA that signs node certificates only.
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
          # With the header, the Service still answers local reads while the cluster has no majority.
          readinessProbe:
            httpGet:
              path: /readyz
              httpHeaders: [{ name: Changewell-Fallback, value: "true" }]
              port: api
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          lifecycle:
            preStop:
              exec:
                # Transfers leadership while the pod still receives requests. If this fails, the node transfers leadership on
                # SIGTERM. The pause gives the Service time to stop sending requests to the pod.
                command: ["/bin/sh", "-c", "node /changewell/dist/app/main.js member lead --if-leader > /dev/null 2>&1; sleep 5"]
          resources:
            requests:
              cpu: 250m
              memory: 512Mi
            limits:
              memory: 2Gi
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
            secretName: changewell-peer-tls
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: data
        labels:
          app.kubernetes.io/name: changewell
          app.kubernetes.io/instance: changewell
      spec:
        accessModes: ["ReadWriteOnce"]
        resources:
          requests:
            storage: 10Gi
