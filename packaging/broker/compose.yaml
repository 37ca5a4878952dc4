# SPDX-License-Identifier: Apache-2.0
#
# A cluster of three nodes. Clients on this machine connect to localhost:19092, and those in the
# network of the containers to kafka-1:9092.
#
#   docker build -f packaging/broker/Dockerfile -t reeve-broker .
#   docker compose -f packaging/broker/compose.yaml up
x-node: &node
  image: reeve-broker
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 60s
  mem_limit: 1g

x-variables: &variables
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093,HOST://:9094
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,HOST:PLAINTEXT
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2

# No node may depend on another, because a new cluster forms only when all three run.
services:
  kafka-1:
    <<: *node
    ports: ["127.0.0.1:19092:9094"]
    volumes: ["kafka-1:/var/lib/kafka/data"]
    environment:
      <<: *variables
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-1:9092,HOST://localhost:19092
  kafka-2:
    <<: *node
    ports: ["127.0.0.1:29092:9094"]
    volumes: ["kafka-2:/var/lib/kafka/data"]
    environment:
      <<: *variables
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-2:9092,HOST://localhost:29092
  kafka-3:
    <<: *node
    ports: ["127.0.0.1:39092:9094"]
    volumes: ["kafka-3:/var/lib/kafka/data"]
    environment:
      <<: *variables
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-3:9092,HOST://localhost:39092

volumes:
  kafka-1:
  kafka-2:
  kafka-3:
