# SPDX-License-Identifier: Apache-2.0
#
# Values that are marked as fixed cannot change after the installation. See
# docs/operate/broker/kubernetes.md.

# The name of the service for clients, and the start of all other names. By default it is that of
# the release. Fixed.
name: ""
# Fixed.
clusterDomain: cluster.local

image:
  # Where you have pushed the image of packaging/broker/Dockerfile. Required.
  repository: ""
  # By default the version of the chart.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of secrets.
  pullSecrets: []

brokers:
  # The id of a broker is the number of its pod.
  replicas: 3
  # The ids of the brokers that `reeve kafka drain` has emptied. Only those can be removed.
  drained: []
  # Fixed. To enlarge a volume, edit its claim.
  storage: {size: 100Gi, className: ""}
  resources:
    requests: {cpu: 250m, memory: 1Gi}
    limits: {memory: 1Gi}
  nodeSelector: {}
  tolerations: []

controllers:
  # 1, 3, 5 or 7. Fixed.
  replicas: 3
  # false: the first brokers are the controllers. true: they have pods of their own, with the ids
  # from 9000 on and the values below. Fixed.
  separate: false
  storage: {size: 10Gi, className: ""}
  resources:
    requests: {cpu: 100m, memory: 512Mi}
    limits: {memory: 512Mi}
  nodeSelector: {}
  tolerations: []

# Further keys of server.properties, such as `num.partitions: 6`.
config: {}

tls:
  # A secret with tls.key, tls.crt and ca.crt turns TLS on for clients and between nodes. The
  # certificate needs the names NAME.NAMESPACE.svc, *.NAME-nodes.NAMESPACE.svc.cluster.local, and
  # those of external.host. Whether there is a secret is fixed.
  secret: ""

auth:
  # A secret with a key for each user, whose value is the password, turns logins and ACLs on. These
  # users log in with PLAIN, and nodes read them at a start. Whether there is a secret is fixed.
  secret: ""
  # The user with which nodes log in at each other.
  nodeUser: reeve-node
  superUsers: [admin]

# The credentials of the brokers for tiered storage. The bucket's other keys go into `config`.
bucket:
  # A secret whose keys become variables, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  secret: ""
  # An existing service account to which the cloud gives a role.
  serviceAccount: ""

# Gives each broker a service for clients outside of Kubernetes. In the host and the annotations,
# {id} stands for the id of the broker.
external:
  # "", LoadBalancer or NodePort.
  type: ""
  # The name under which clients reach a broker, such as "kafka-{id}.example.com". With NodePort and
  # without TLS, the default is the address of the pod's machine.
  host: ""
  # The port of each load balancer.
  port: 9095
  # With NodePort, a broker has this port plus its id.
  firstNodePort: 31090
  annotations: {}
  loadBalancerSourceRanges: []
  # Allows these services without TLS or without logins.
  allowInsecure: false

zones:
  # Spreads the pods evenly over the zones, and makes the zone of a broker its rack. That needs the
  # zone as a label of the pod, which Kubernetes sets from 1.35 on.
  enabled: false

disruptionBudget:
  enabled: true

metrics:
  # Each pod serves /metrics on port 7071, without a login. This tells the Prometheus Operator.
  podMonitor: {enabled: false, labels: {}}

pods:
  # false lets pods share a machine, for a trial.
  onePerMachine: true
  labels: {}
  annotations: {}
  priorityClassName: ""
  terminationGracePeriodSeconds: 120
  # On OpenShift, set the three numbers to null.
  securityContext:
    runAsUser: 1000
    runAsGroup: 1000
    fsGroup: 1000
    fsGroupChangePolicy: OnRootMismatch
    runAsNonRoot: true
    seccompProfile: {type: RuntimeDefault}
