# Build the images from deploy/Dockerfile and push them to your registry.
image:
  server: localhost/faunadb-server
  node: localhost/faunadb-node
  tag: ""  # empty: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: []  # names of Secrets

# The number of shards. It cannot be changed after the installation.
shards: 2

# Keep the history that time travel, undo and proofs need.
chain: true

# An existing Secret with root's password for a new cluster.
rootPassword:
  secret: faunadb-root
  key: password

# An existing Secret with the master key of ENCRYPTED columns; empty: none.
masterKey:
  secret: ""
  key: key

# An existing ConfigMap whose .sql files run once, before a new cluster accepts clients; empty: none.
initSql:
  configMap: ""

certificates:
  # An existing Secret with ca.pem, data.pem, data-key.pem, and query-N.pem and query-N-key.pem for each query node from 0.
  # Empty: the chart generates them, and keeps them at upgrades.
  secret: ""

# "required" puts the pods of one shard, the etcd members and the query nodes each on different machines.
# "preferred" also accepts fewer machines, where the loss of one can lose commits.
antiAffinity: required
topologyKey: kubernetes.io/hostname

# Let only the cluster's own pods reach etcd and the data nodes' MySQL and replication ports.
networkPolicy: true
clusterDomain: cluster.local
logFormat: text  # or json
timeZone: UTC  # the system time zone of all pods

query:
  replicas: 2
  serviceType: ClusterIP
  tlsSecret: ""  # an existing Secret of type kubernetes.io/tls for clients; empty: each pod has a self-signed certificate
  tlsNames: []  # further names of the self-signed certificates
  settings: {}  # further settings, such as max_connections: 2000; write a list or a very large number as a string
  resources:
    requests: {cpu: 500m, memory: 256Mi}
    limits: {memory: 1Gi}
  nodeSelector: {}
  tolerations: []

data:
  replicas: 3  # for each shard; before lowering it, read the README
  storage: 20Gi
  storageClass: ""
  mariadb: {}  # the settings of mariadb.cnf, such as innodb_buffer_pool_size: 1G; for defaults of sessions use SET GLOBAL
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 2Gi}
  nodeSelector: {}
  tolerations: []

coordinator:
  # The address of your own etcd or ZooKeeper, such as etcd://host:2379/shop. Empty: the chart runs three etcd members.
  address: ""
  # An existing Secret with the files that the address names below /run/secrets/coordinator, such as a password; empty: none.
  secret: ""
  storage: 2Gi
  storageClass: ""
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 512Mi}
  nodeSelector: {}
  tolerations: []
