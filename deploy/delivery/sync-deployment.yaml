# nginx with its files from a collection. See docs/operating/run.md.
# First create the collection acme/production/nginx with a key such as default.conf, for a server on port 8080.
# In the namespace shop, the pods need this rule:
#   changewell rules set user:kubernetes:system:serviceaccount:shop:nginx --read acme/production
apiVersion: v1
kind: ServiceAccount
metadata:
  name: nginx
---
apiVersion: v1
kind: Service
metadata:
  name: nginx
spec:
  selector: { app: nginx }
  ports: [{ port: 8080 }]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: nginx
spec:
  replicas: 3
  selector:
    matchLabels: { app: nginx }
  template:
    metadata:
      labels: { app: nginx }
    spec:
      serviceAccountName: nginx
      # The sidecar sends a signal to nginx, so both run as one user and see each other's processes.
      shareProcessNamespace: true
      securityContext: { runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001 }
      initContainers:
        - name: first-sync
          image: changewell:0.6.0
          args: [sync, acme/production/nginx, /etc/nginx/conf.d, --cache, /cache, --once]
          env: &env
            - { name: CHANGEWELL_URL, value: 'http://changewell.config.svc:9000' }
            - { name: CHANGEWELL_TOKEN_FILE, value: /token/changewell }
          volumeMounts: &mounts
            - { name: files, mountPath: /etc/nginx/conf.d }
            - { name: tmp, mountPath: /tmp }
            - { name: cache, mountPath: /cache }
            - { name: token, mountPath: /token }
      containers:
        - name: nginx
          # This image keeps its process id in /tmp/nginx.pid.
          image: nginxinc/nginx-unprivileged:1.28
          readinessProbe:
            httpGet: { path: /, port: 8080 }
            periodSeconds: 2
          lifecycle:
            # Gives the Service time to stop sending requests to the pod.
            preStop: { exec: { command: [sleep, '5'] } }
          volumeMounts:
            - { name: files, mountPath: /etc/nginx/conf.d, readOnly: true }
            - { name: tmp, mountPath: /tmp }
        - name: sync
          # For --check 'nginx -t', use an image that contains both programs.
          image: changewell:0.6.0
          args:
            - sync
            - acme/production/nginx
            - /etc/nginx/conf.d
            - --cache
            - /cache
            # A rollout aborts if nginx crashes with its files, or answers with an error.
            - --ready=http://127.0.0.1:8080/
            - --ready-timeout=20s
            # After an invalid file, nginx keeps its old workers, and the probe passes. The script therefore waits for a new worker.
            - --timeout=10s
            - |
              --exec=master=$(cat /tmp/nginx.pid)
              workers() { grep -ls "^PPid:.$master$" /proc/[0-9]*/status; }
              old=$(workers)
              # If nginx is not running, it reads the files at its start.
              kill -HUP "$master" || exit 0
              echo 'Waiting for nginx to accept the files. Its log has the errors.'
              until workers | grep -qvxF "${old:-none}"; do sleep 1; done
          env: *env
          volumeMounts: *mounts
      volumes:
        - { name: files, emptyDir: {} }
        - { name: tmp, emptyDir: {} }
        - { name: cache, emptyDir: {} }
        - name: token
          projected:
            sources:
              - serviceAccountToken: { path: changewell, audience: changewell, expirationSeconds: 3600 }
