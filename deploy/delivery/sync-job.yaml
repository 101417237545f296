# A Job with a file that follows a collection while it runs. Requires Kubernetes 1.29. See docs/operating/run.md.
# First create the collection acme/production/config. In the namespace shop, the pod needs this rule:
#   changewell rules set user:kubernetes:system:serviceaccount:shop:report --read acme/production
apiVersion: v1
kind: ServiceAccount
metadata:
  name: report
---
apiVersion: batch/v1
kind: Job
metadata:
  name: report
spec:
  # Without values, the sidecar would wait for ever.
  activeDeadlineSeconds: 3600
  template:
    spec:
      serviceAccountName: report
      restartPolicy: Never
      securityContext: { runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001 }
      initContainers:
        - name: sync
          image: changewell:0.6.0
          # Makes this container a sidecar: the kubelet stops it after the program, so the Job ends.
          restartPolicy: Always
          args: [sync, acme/production/config, /config/config.json, --name=report, --cache, /cache]
          env:
            - { name: CHANGEWELL_URL, value: 'http://changewell.config.svc:9000' }
            - { name: CHANGEWELL_TOKEN_FILE, value: /token/changewell }
          # The program starts when the file exists.
          startupProbe:
            exec: { command: [test, -e, /config/config.json] }
            periodSeconds: 1
            failureThreshold: 300
          volumeMounts:
            - { name: config, mountPath: /config }
            - { name: cache, mountPath: /cache }
            - { name: token, mountPath: /token }
      containers:
        - name: report
          # Replace the image and the command with your program.
          image: changewell:0.6.0
          command: [cat, /config/config.json]
          volumeMounts:
            - { name: config, mountPath: /config, readOnly: true }
      volumes:
        - { name: config, emptyDir: {} }
        - { name: cache, emptyDir: {} }
        - name: token
          projected:
            sources:
              - serviceAccountToken: { path: changewell, audience: changewell, expirationSeconds: 3600 }
