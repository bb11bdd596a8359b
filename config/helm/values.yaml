# Build the image with config/docker/Dockerfile and push it to a registry that your cluster reaches.
image:
  repository: odradek
  # Default: the version of the chart.
  tag: ""
  pullPolicy: IfNotPresent

# 22 characters, from `odradek storage random-uuid`. Default: made of the namespace and the name of the release, so that a
# release that is installed again finds its volumes. It cannot change later.
clusterId: ""

# Keys of server.properties for all nodes, overriding the keys in files/: { log.retention.ms: 86400000 } or --set
# config.num.partitions=6. docs/reference/CONFIGURATION.md lists all keys.
config:
  default.replication.factor: 3
  min.insync.replicas: 2

# Further listeners of the brokers, for clients, by their names. An entry looks like `clients: {port: 9094, protocol: SSL}`.
# The keys for its certificates and logins go into brokers.config. docs/operators/CONTAINERS.md has an example.
listeners: {}

# Ports 9092, 9093 and 9404 have no login. This policy admits only the pods of the release to them.
networkPolicy:
  # Default: true if a listener has SASL or requires client certificates. The rollout then ends only when it has seen that
  # the network enforces the policy. Set it to false if something else protects these ports.
  enabled: null
  # Further peers, written as under `from` in a NetworkPolicy: for the metrics at 9404, and for clients without a login at 9092.
  metricsFrom: []
  plaintextFrom: []

# Names of Secrets: each is a folder below /etc/odradek/secrets, for certificates and passwords.
secrets: []

# The voters of the metadata quorum, an odd number up to 9. It cannot change later: each node's file names all of them.
controllers:
  replicas: 3
  # Whether a controller formats its volume if that is empty. Default: only until the first `helm upgrade`, and only if
  # the other controllers answer and do not know it. If all of them have empty volumes, they begin the cluster anew,
  # without its topics. Set it to true to replace one lost volume while the other controllers run, and to false
  # afterwards. Tools that use `helm template` always install: set false there when the cluster runs.
  format: null
  # Keys for the controllers alone, overriding `config`.
  config: {}
  storage: 5Gi
  storageClass: ""
  resources:
    requests: { cpu: 100m, memory: 256Mi }
    limits: { memory: 1Gi }

# Brokers can be added at any time: `odradek cluster rebalance` moves partitions to them. Before scaling down, empty the
# last one with `odradek cluster decommission`.
brokers:
  replicas: 3
  # Keys for the brokers alone, overriding `config`.
  config: {}
  # Kubernetes refuses a change of this size or the controllers'. Enlarge each PersistentVolumeClaim first, as
  # docs/operators/CONTAINERS.md shows.
  storage: 100Gi
  storageClass: ""
  # A broker can use a little more than one core. The memory includes the page cache.
  resources:
    requests: { cpu: 500m, memory: 1Gi }
    limits: { memory: 4Gi }

# The time that a node gets to hand over its leaderships and close its logs.
stopSeconds: 120

# For all pods.
podAnnotations: {}
nodeSelector: {}
tolerations: []
