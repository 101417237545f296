apiVersion: batch/v1
kind: CronJob
metadata:
  name: changewell-backup
  labels:
    app.kubernetes.io/name: changewell
    app.kubernetes.io/instance: changewell
spec:
  # The first backup of a day (UTC) saves all data in a new file. Later backups add the new changes.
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
            app.kubernetes.io/name: changewell-backup
            app.kubernetes.io/instance: changewell
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          # Images before 0.5 take the variables of a Service, such as CHANGEWELL_PORT, for settings.
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 10001
            runAsGroup: 10001
            fsGroup: 10001
            # Only the owner can read new files. With OnRootMismatch, another user of the same group could not open them.
            fsGroupChangePolicy: Always
            seccompProfile:
              type: RuntimeDefault
          containers:
            - name: backup
              image: changewell:0.6.0
              args:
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
              resources:
                requests:
                  cpu: 100m
                  memory: 256Mi
                limits:
                  memory: 1Gi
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
                claimName: changewell-backup
