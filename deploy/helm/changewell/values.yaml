# For the condition of a parent chart: docs/operating/kubernetes.md
enabled: true

# Number of nodes. Use an odd number. The cluster works while a majority of its nodes runs. Before you decrease
# the number, see docs/operating/kubernetes.md#add-and-remove-nodes
replicas: 3

image:
  repository: changewell
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Value of the label app.kubernetes.io/name. Object names consist of the release name and this value.
nameOverride: ""
# Name of the objects. Default: the release name and nameOverride.
fullnameOverride: ""

# More settings as environment variables (docs/reference/settings.md), in the format of a container's env:
#   - name: CHANGEWELL_FEED_TAIL_BYTES_MAX
#     value: "134217728"
# Use valueFrom for values from a Secret.
env: []

ports:
  api: 9000
  peers: 9001

tls:
  # Mutual TLS between nodes. The pods wait until the Secret exists. Create it, or set certManager.enabled.
  peers:
    # Without TLS between nodes, any client that can reach the peer port can join the cluster.
    enabled: true
    # Secret with tls.crt, tls.key and ca.crt. Use a CA that signs node certificates only. Default: <fullname>-peer-tls
    secretName: ""
  # HTTPS for clients.
  api:
    enabled: false
    # Secret with tls.crt, tls.key and ca.crt. The certificate must be valid for <fullname>.<namespace>.svc and
    # *.<fullname>-peers.<namespace>.svc. Default: <fullname>-api-tls
    secretName: ""
    # Plain HTTP port for the kubelet's probes.
    healthPort: 9002
    # Secret with ca.crt, the CA bundle for client certificates. Empty: nodes do not ask for client certificates.
    clientCaSecretName: ""
    # required: rejects clients without a certificate. optional: accepts them.
    clientAuth: required
  certManager:
    # Creates the CA and the certificate for tls.peers with cert-manager.
    enabled: false

# Authentication and authorization: docs/operating/access.md
auth:
  # Secret with the credentials and the policy. Empty: no authentication.
  secretName: ""
  # Key of each file in the Secret. Leave a key empty if the Secret does not have this file.
  htpasswd: ""
  tokens: ""
  policy: ""
  serviceAccounts:
    # Pods log in with ServiceAccount tokens for the audience changewell. Rules call their issuer kubernetes.
    enabled: false

# More files, in the format of a pod's volumes and a container's volumeMounts. Example: the CA of a validation hook, with
# NODE_EXTRA_CA_CERTS in env.
extraVolumes: []
extraVolumeMounts: []

service:
  type: ClusterIP
  # PreferDualStack or RequireDualStack gives the Service an IPv4 and an IPv6 address. Default: one address.
  ipFamilyPolicy: ""
  annotations: {}

storage:
  # To change it later, see docs/operating/kubernetes.md#enlarge-the-volumes
  size: 10Gi
  # Default: the cluster's default storage class.
  className: ""

# Scheduled backups: docs/operating/backup.md
backup:
  enabled: false
  # Cron expression. The first backup of a day (UTC) saves all data in a new file. Later backups add the new changes.
  schedule: "0 * * * *"
  # Number of days whose files are kept. Days without backups do not count.
  keepDays: 7
  storage:
    # Existing PersistentVolumeClaim. Empty: the chart creates a claim, which `helm uninstall` does not delete.
    existingClaim: ""
    # Each day needs about as much space as the compressed data of one node.
    size: 10Gi
    className: ""
  # Secret with CHANGEWELL_TOKEN or CHANGEWELL_USER. The caller needs the role admin, and the role read for all tenants.
  credentialsSecretName: ""
  # Secret with tls.crt and tls.key, if nodes require client certificates.
  clientCertificateSecretName: ""
  resources:
    requests:
      cpu: 100m
      memory: 256Mi
    limits:
      memory: 1Gi

resources:
  requests:
    cpu: 250m
    memory: 512Mi
  limits:
    memory: 2Gi

# User and group of the nodes and the backups. The group also owns the volumes.
runAs:
  user: 10001
  group: 10001
  # Omits user and group, for platforms that assign them, such as OpenShift.
  assignedByPlatform: false

# hard: Kubernetes never runs two nodes on one machine. soft: Kubernetes runs two nodes on one machine if there are not
# enough machines.
antiAffinity: hard
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}

podDisruptionBudget:
  enabled: true
  maxUnavailable: 1

networkPolicy:
  enabled: true

serviceAccount:
  # Some cloud providers need annotations here.
  annotations: {}

# Requires the Prometheus operator. tlsConfig, authorization and basicAuth have the format of a ServiceMonitor endpoint.
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}
  # Only for nodes with tls.api.enabled. Default: serverName <fullname>.<namespace>.svc, and ca.crt from the API's Secret.
  tlsConfig: {}
  # Token of an identity with the role metrics: {credentials: {name: SECRET, key: token}}
  authorization: {}
  # Alternative to authorization: {username: {name: SECRET, key: username}, password: {name: SECRET, key: password}}
  basicAuth: {}

# The alert rules of files/alerts.yaml for this cluster. Requires the Prometheus operator, and serviceMonitor.enabled.
prometheusRule:
  enabled: false
  # Labels for the ruleSelector of your Prometheus.
  labels: {}

terminationGracePeriodSeconds: 60
