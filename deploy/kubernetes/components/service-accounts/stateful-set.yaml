apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: changewell
spec:
  template:
    spec:
      containers:
        - name: changewell
          env:
            - name: CHANGEWELL_AUTH_SERVICE_ACCOUNTS
              value: "true"
