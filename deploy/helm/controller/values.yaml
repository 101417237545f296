# Install one release in each namespace whose ConfigMaps Changewell fills: docs/start/deployment.md

# Address of the Changewell cluster, such as http://changewell.config.svc:9000. Required.
url: ""

# One pod works. Further pods wait to take its place.
replicas: 1

# The image of the nodes.
image:
  repository: changewell
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

auth:
  # Logs in with a token of the controller's ServiceAccount. A cluster without authentication ignores this token. Any
  # other cluster needs auth.serviceAccounts.enabled in its chart. Set false to log in with the client certificate.
  serviceAccountToken: true
  # Secret with a token in CHANGEWELL_TOKEN, which replaces the token of the ServiceAccount.
  tokenSecretName: ""

tls:
  # Secret with ca.crt, the CA bundle for an https URL. Default: the CAs that Node.js trusts.
  caSecretName: ""
  # Secret with tls.crt and tls.key, if nodes require client certificates.
  clientCertificateSecretName: ""

secrets:
  # Secret with private.key, which opens sealed values. With it, the controller also fills Secrets, and may read and
  # change all Secrets of the namespace. Empty: the controller has no permission for Secrets.
  keySecret: ""

# Enough for 200 Deployments with small collections.
resources:
  requests:
    cpu: 100m
    memory: 160Mi
  limits:
    memory: 512Mi

runAs:
  user: 10001
  group: 10001
  # Omits user and group, for platforms that assign them, such as OpenShift.
  assignedByPlatform: false

nodeSelector: {}
tolerations: []
