# SPDX-License-Identifier: Apache-2.0
#
# A Kafka cluster of three nodes. Clients in the Kubernetes cluster connect to kafka:9092.
#
#   kubectl apply -f packaging/kubernetes/reeve-broker.yaml
#
# First change `image` to the name under which you have pushed that of packaging/broker/Dockerfile.
# Pods beyond the first three are only brokers, so a larger `replicas` needs no other change.

# Names for the single nodes. They must exist before a node is ready, because it gets ready only
# with the others.
apiVersion: v1
kind: Service
metadata:
  name: kafka-nodes
  labels: {app.kubernetes.io/name: kafka}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: kafka}
  ports:
    - {name: client, port: 9092}
    - {name: controller, port: 9093}
---
apiVersion: v1
kind: Service
metadata:
  name: kafka
  labels: {app.kubernetes.io/name: kafka}
spec:
  selector: {app.kubernetes.io/name: kafka}
  ports:
    - {name: client, port: 9092}
---
# A machine is only drained while all other nodes are ready, so that there is always a majority.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kafka
  labels: {app.kubernetes.io/name: kafka}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: kafka}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kafka
  labels: {app.kubernetes.io/name: kafka}
spec:
  serviceName: kafka-nodes
  replicas: 3
  # All nodes start at once, because a new cluster forms only when all three voters run. Updates
  # still replace one after the other.
  podManagementPolicy: Parallel
  # A node is ready when it is in sync again. This leaves its clients some time to return.
  minReadySeconds: 30
  selector:
    matchLabels: {app.kubernetes.io/name: kafka}
  template:
    metadata:
      labels: {app.kubernetes.io/name: kafka}
    spec:
      # The links of a service named kafka-something would be variables that begin with KAFKA_.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: kafka}
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: kafka
          image: reeve-broker:latest
          command:
            - bash
            - -ec
            - |
              export KAFKA_NODE_ID=${HOSTNAME##*-}
              export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://$HOSTNAME.kafka-nodes.$NAMESPACE.svc:9092
              if [ "$KAFKA_NODE_ID" -ge 3 ]; then
                export KAFKA_PROCESS_ROLES=broker KAFKA_LISTENERS=PLAINTEXT://:9092
              fi
              exec /etc/kafka/docker/run
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: KAFKA_PROCESS_ROLES, value: "broker,controller"}
            # A pod gets another address whenever it is replaced, so each voter is known by name.
            - name: KAFKA_CONTROLLER_QUORUM_VOTERS
              value: 0@kafka-0.kafka-nodes:9093,1@kafka-1.kafka-nodes:9093,2@kafka-2.kafka-nodes:9093
            - {name: KAFKA_CONTROLLER_LISTENER_NAMES, value: CONTROLLER}
            - {name: KAFKA_LISTENERS, value: "PLAINTEXT://:9092,CONTROLLER://:9093"}
            # The top of a volume may have a folder lost+found.
            - {name: KAFKA_LOG_DIRS, value: /var/lib/kafka/data/logs}
            - {name: KAFKA_DEFAULT_REPLICATION_FACTOR, value: "3"}
            - {name: KAFKA_MIN_INSYNC_REPLICAS, value: "2"}
            - {name: KAFKA_METRICS_LISTENER, value: "http://0.0.0.0:7071"}
          ports:
            - {name: client, containerPort: 9092}
            - {name: controller, containerPort: 9093}
            - {name: metrics, containerPort: 7071}
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            failureThreshold: 6
          # Checking large logs after a crash takes its time.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 5
            failureThreshold: 360
          resources:
            requests: {cpu: 250m, memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: tmp
          emptyDir: {medium: Memory}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}
