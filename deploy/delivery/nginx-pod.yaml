# nginx with its files from a collection. See docs/operating/run.md.
apiVersion: v1
kind: Pod
metadata:
  name: web
spec:
  serviceAccountName: web
  # A Service named changewell would otherwise set variables such as CHANGEWELL_PORT, which the command refuses.
  enableServiceLinks: false
  # The sidecar sends a signal to nginx, so both run as one user and see each other's processes.
  shareProcessNamespace: true
  securityContext: { runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001 }
  initContainers:
    - name: first-sync
      image: changewell:0.5.0
      args: [sync, acme/production/nginx, /etc/nginx/conf.d, --cache, /cache, --once]
      env: &env
        - { name: CHANGEWELL_URL, value: 'http://changewell.changewell:9000' }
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
      volumeMounts:
        - { name: files, mountPath: /etc/nginx/conf.d, readOnly: true }
        - { name: tmp, mountPath: /tmp }
    - name: sync
      # For --check 'nginx -t', use an image that contains both programs.
      image: changewell:0.5.0
      args:
        - sync
        - acme/production/nginx
        - /etc/nginx/conf.d
        - --cache
        - /cache
        - --exec=kill -HUP "$(cat /tmp/nginx.pid)"
        - --ready=http://127.0.0.1:8080/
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
