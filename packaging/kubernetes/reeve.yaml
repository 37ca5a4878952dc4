# SPDX-License-Identifier: Apache-2.0
#
# An ensemble of three servers. Clients in the cluster connect to reeve:2181.
#
#   kubectl apply -f packaging/kubernetes/reeve.yaml
#
# For five servers, change `replicas` and add the two server lines before the first start. A running
# ensemble may grow only by one server at a time; see docs/operate/reeved/ensemble.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: reeve
  labels: {app.kubernetes.io/name: reeve}
data:
  zoo.cfg: |
    dataDir=/var/lib/reeve
    clientPort=2181
    tickTime=2000
    initLimit=10
    syncLimit=5
    # A pod gets another address whenever it is replaced, so each server is known by its name. Other
    # servers resolve it each time they connect. The server itself listens on every address.
    quorumListenOnAllIPs=true
    server.1=reeve-0.reeve-peers:2888:3888
    server.2=reeve-1.reeve-peers:2888:3888
    server.3=reeve-2.reeve-peers:2888:3888
    4lw.commands.whitelist=srvr,mntr,conf,isro
    # Whoever may forward a port or add a container to the pod reaches the admin server.
    admin.snapshot.enabled=false
    admin.restore.enabled=false
    admin.listPaths.enabled=false
    admin.maintenance.enabled=false
    metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider
    metricsProvider.httpPort=7000
---
# Names for the single servers. They must exist before a server is ready, because it gets ready only
# with the others.
apiVersion: v1
kind: Service
metadata:
  name: reeve-peers
  labels: {app.kubernetes.io/name: reeve}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: reeve}
  ports:
    - {name: quorum, port: 2888}
    - {name: election, port: 3888}
---
apiVersion: v1
kind: Service
metadata:
  name: reeve
  labels: {app.kubernetes.io/name: reeve}
spec:
  selector: {app.kubernetes.io/name: reeve}
  ports:
    - {name: client, port: 2181}
---
# A node is only drained while the other two servers are ready, so that there is always a majority.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: reeve
  labels: {app.kubernetes.io/name: reeve}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: reeve}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: reeve
  labels: {app.kubernetes.io/name: reeve}
spec:
  serviceName: reeve-peers
  replicas: 3
  # All servers start at once, because none is ready without a majority. Updates still replace one
  # after the other.
  podManagementPolicy: Parallel
  # Name servers may keep the former address of a pod so long.
  minReadySeconds: 30
  selector:
    matchLabels: {app.kubernetes.io/name: reeve}
  template:
    metadata:
      labels: {app.kubernetes.io/name: reeve}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: reeve}
      securityContext:
        runAsNonRoot: true
        runAsUser: 500
        runAsGroup: 500
        fsGroup: 500
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: reeve
          image: reeve:latest
          # reeve-0 is server 1.
          command:
            - sh
            - -ec
            - |
              echo "$((${HOSTNAME##*-} + 1))" >/var/lib/reeve/myid
              exec reeved /etc/reeve/zoo.cfg
          ports:
            - {name: client, containerPort: 2181}
            - {name: quorum, containerPort: 2888}
            - {name: election, containerPort: 3888}
            - {name: metrics, containerPort: 7000}
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            failureThreshold: 6
          # Reading much data at a start takes its time.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 5
            failureThreshold: 120
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/reeve}
            - {name: config, mountPath: /etc/reeve}
      volumes:
        - name: config
          configMap: {name: reeve, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
