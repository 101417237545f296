# A web service with a collection as its variables. See docs/operating/run.md.
# First create the collection acme/production/env with the key GREETING. In the namespace shop, the pods need this rule:
#   changewell rules set user:kubernetes:system:serviceaccount:shop:web --read acme/production
apiVersion: v1
kind: ServiceAccount
metadata:
  name: web
---
apiVersion: v1
kind: Service
metadata:
  name: web
spec:
  selector: { app: web }
  ports: [{ port: 8080 }]
---
# An example program, which needs the key GREETING. Your own image replaces it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: web
data:
  server.mjs: |
    import { createServer } from 'node:http'

    const { GREETING } = process.env
    const server = createServer((_, response) => response.writeHead(GREETING ? 200 : 503).end(GREETING))
    server.listen(8080)
    process.on('SIGTERM', () => server.close())
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  replicas: 3
  selector:
    matchLabels: { app: web }
  template:
    metadata:
      labels: { app: web }
    spec:
      serviceAccountName: web
      # The pod then has a process 1 that reaps orphaned processes.
      shareProcessNamespace: true
      securityContext: { runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001 }
      containers:
        - name: web
          # Use an image with your program and the command: docs/start/command.md
          image: changewell:0.6.0
          args:
            - run
            - acme/production/env
            - --name=web
            - --cache
            - /cache
            - --withhold-credentials
            # A rollout aborts if the program does not become ready with its values.
            - --ready=http://127.0.0.1:8080/
            - --ready-timeout=20s
            # Takes the pod out of its Service before each restart of the program.
            - --mark-ready
            - /cache/ready
            - --
            - node
            - /app/server.mjs
          env:
            - { name: CHANGEWELL_URL, value: 'http://changewell.config.svc:9000' }
            - { name: CHANGEWELL_TOKEN_FILE, value: /token/changewell }
          startupProbe:
            tcpSocket: { port: 8080 }
            periodSeconds: 2
            failureThreshold: 150
          # This probe must fail within the five seconds of --drain.
          readinessProbe:
            exec: { command: [test, -e, /cache/ready] }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 1
          # Allows more time than --ready-timeout, so that run rejects bad values before the kubelet stops it.
          livenessProbe:
            tcpSocket: { port: 8080 }
            periodSeconds: 10
            failureThreshold: 6
          lifecycle:
            # Gives the Service time to stop sending requests to the pod.
            preStop: { exec: { command: [sleep, '5'] } }
          volumeMounts:
            - { name: app, mountPath: /app }
            - { name: cache, mountPath: /cache }
            - { name: token, mountPath: /token }
      volumes:
        - { name: app, configMap: { name: web } }
        - { name: cache, emptyDir: {} }
        - name: token
          projected:
            sources:
              - serviceAccountToken: { path: changewell, audience: changewell, expirationSeconds: 3600 }
