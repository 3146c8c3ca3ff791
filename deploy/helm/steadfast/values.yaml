# docs/operate/deployment.md#kubernetes explains the chart. It creates no Secret and no database.

image:
  repository: steadfast
  # Default: the chart's appVersion. It may end in @sha256:...
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []
fullnameOverride: ""

# postgres or cassandra: a cluster. sqlite: one replica with a volume, which is away during each update.
store: postgres
replicaCount: 3

postgres:
  # This key of this Secret has the URL: postgres://USER:PASSWORD@HOST/DATABASE?sslmode=verify-full
  existingSecret: steadfast-postgres
  urlKey: url
  # The database keeps the name at the first start, and refuses nodes with another one. Default: steadfast.
  clusterName: ""
  # Run `steadfast migrate` before each install and upgrade.
  migrate: true
  migrateDeadlineSeconds: 1800
  # For the migration's pod, over podLabels and podAnnotations. For example, sidecar.istio.io/inject: "false".
  migratePodLabels: {}
  migratePodAnnotations: {}

# For store: cassandra (docs/operate/cassandra.md), which has no second site and no cold store.
cassandra:
  # This key of this Secret has the URL: cassandra://USER@HOST,HOST,HOST/KEYSPACE
  existingSecret: steadfast-cassandra
  urlKey: url
  # This key of this Secret becomes CASSANDRA_PASSWORD. It may be the Secret above.
  passwordSecret: ""
  passwordKey: password
  # The keys of this Secret become files, for the URL's sslrootcert, sslcert, sslkey and password_file:
  # ?sslrootcert=/etc/steadfast/cassandra/ca.crt
  filesSecret: ""
  # These work as under postgres. A node creates no tables, so with migrate: false, run `steadfast migrate` yourself first.
  clusterName: ""
  migrate: true
  migrateDeadlineSeconds: 1800
  migratePodLabels: {}
  migratePodAnnotations: {}

# For a second site (docs/operate/second-site.md): install the chart in each, with the same values but for these.
site:
  name: ""
  # This key of this Secret has the URL of the other site's database.
  otherSecret: ""
  otherUrlKey: url
  # True while the other site works. The chart then runs no migration, and replaces all pods at once, because none becomes ready.
  waits: false

# Moves the histories of closed runs into object storage (docs/operate/storage.md#move-old-histories-to-s3-the-cold-store). `config` has cold-after and cold-keep.
coldStore:
  # Such as s3://BUCKET/PREFIX. A file:// folder needs a volume that all pods share: see extraVolumes.
  urls: []
  # The keys of this Secret become variables: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, and maybe AWS_REGION and AWS_ENDPOINT_URL.
  existingSecret: ""

sqlite:
  size: 10Gi
  # It must be a block device, not a network file system. Default: the cluster's default class.
  storageClass: ""
  existingClaim: ""

auth:
  # If false, everybody who reaches the pods can read, change and delete everything.
  enabled: true
  # The password of user:admin and the API key of key:admin. The server reads them when it creates that admin.
  existingSecret: steadfast-admin
  passwordKey: password
  apiKeyKey: api-key

tls:
  # A Secret with tls.crt and tls.key switches TLS on for all ports. A renewal needs no restart.
  existingSecret: ""
  # For mutual TLS: the key of that Secret with the clients' CAs, such as ca.crt.
  clientCaKey: ""
  # Ports that need no client certificate: grpc, http, ui, metrics.
  clientCertOptional: [metrics]

# The configuration file, with the keys of docs/reference/configuration.md. It is a ConfigMap, so put secrets into extraEnv.
config:
  log-level: info
  log-format: json
  # namespace: [billing, shop]
  # search-attribute: {CustomerId: Keyword}
  # dynamic-config-value: {limit.blobSize.error: 4194304}

# "::" for a cluster with IPv6.
listenAddress: 0.0.0.0

service:
  type: ClusterIP
  annotations: {}

# Controllers need other annotations for gRPC than for pages, so each has an Ingress of its own.
ingress:
  ui:
    enabled: false
    className: ""
    annotations: {}
    host: ""
    # Such as /steadfast. The controller need not rewrite it.
    path: /
    tlsSecret: ""
  grpc:
    enabled: false
    className: ""
    annotations: {}
    host: ""
    tlsSecret: ""

serviceMonitor:
  enabled: false
  labels: {}
  interval: 15s
  # With TLS: how Prometheus checks the server's certificate.
  tlsConfig: {}

networkPolicy:
  # Only the chart's own pods reach the cluster port.
  enabled: true
  # Who reaches gRPC, HTTP and the web UI, as a list of NetworkPolicyPeer. Default: everybody.
  clients: []
  # Who reaches the metrics. They need no key, and name all namespaces and task queues. Default: everybody.
  scrapers: []

autoscaling:
  enabled: false
  minReplicas: 3
  maxReplicas: 6
  # Percent of the requested CPU.
  targetCPUUtilization: 70

podDisruptionBudget:
  enabled: true
  maxUnavailable: 1

# No limit for CPU: a node that is throttled for long loses its shards.
resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 2Gi

# How long a pod goes on serving while Services forget it. This needs Kubernetes 1.30; set 0 for older ones.
preStopSeconds: 5
# How long a pod that stops waits for the steps of functions that are running.
drainSeconds: 60
# How long a start may take.
startupSeconds: 300

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

# Default: spread over machines and zones where possible.
topologySpreadConstraints: []

# The migration's Job gets all of the following, too.
podAnnotations: {}
podLabels: {}
# Containers that run beside the server, such as a database's proxy. They need Kubernetes 1.29.
sidecars: []
# They run after the sidecars have started. A container of either list gets securityContext, unless it has its own.
initContainers: []
affinity: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
# An account that exists. The server never calls the API of Kubernetes.
serviceAccountName: ""
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []
