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
  # Where you have pushed the image of packaging/Dockerfile. Required.
  repository: ""
  # By default the version of the chart.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of secrets.
  pullSecrets: []

servers:
  # 1, 3, 5 or 7. Fixed.
  replicas: 3
  # Fixed. To enlarge a volume, edit its claim.
  storage: {size: 10Gi, className: ""}
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 1Gi}
  nodeSelector: {}
  tolerations: []

# Keys of zoo.cfg.
config:
  tickTime: 2000
  initLimit: 10
  syncLimit: 5
  4lw.commands.whitelist: srvr,mntr,conf,isro
  # Whoever may forward a port reaches the admin server.
  admin.snapshot.enabled: false
  admin.restore.enabled: false
  admin.listPaths.enabled: false
  admin.maintenance.enabled: false

tls:
  # A secret with tls.key, tls.crt and ca.crt turns TLS on for clients and between servers. The
  # certificate is for both server and client authentication, and needs the names
  # NAME.NAMESPACE.svc and *.NAME-nodes.NAMESPACE.svc.cluster.local. Whether there is a secret is
  # fixed.
  secret: ""
  # Whether clients show a certificate: need, want or none.
  clientAuth: need

auth:
  # A secret with a key for each user, whose value is the password, makes clients and servers log in
  # with DIGEST-MD5. Servers read it at a start. Whether there is a secret is fixed.
  secret: ""
  # The user with which servers log in at each other.
  nodeUser: reeve-node
  superUsers: [admin]

# A service for clients outside of Kubernetes.
external:
  # "", LoadBalancer or NodePort.
  type: ""
  # The port of the load balancer.
  port: 2181
  # The port with NodePort.
  nodePort: 32181
  annotations: {}
  loadBalancerSourceRanges: []
  # Allows this service without TLS, or with neither logins nor certificates of clients.
  allowInsecure: false

zones:
  # Spreads the pods evenly over the zones.
  enabled: false

disruptionBudget:
  enabled: true

metrics:
  # Each pod serves /metrics on port 7000, without a login. This tells the Prometheus Operator.
  podMonitor: {enabled: false, labels: {}}

pods:
  # false lets pods share a machine, for a trial.
  onePerMachine: true
  labels: {}
  annotations: {}
  priorityClassName: ""
  terminationGracePeriodSeconds: 30
  # On OpenShift, set the three numbers to null.
  securityContext:
    runAsUser: 500
    runAsGroup: 500
    fsGroup: 500
    fsGroupChangePolicy: OnRootMismatch
    runAsNonRoot: true
    seccompProfile: {type: RuntimeDefault}
