# SPDX-License-Identifier: Apache-2.0
#
# An image of the broker, made of the Debian packages. It takes the variables of the images
# apache/kafka, confluentinc/cp-kafka and bitnami/kafka; see docs/broker/containers.md.
#
#   docker build -f packaging/broker/Dockerfile -t reeve-broker .
#   docker run -p 127.0.0.1:9092:9092 -v kafka:/var/lib/kafka/data reeve-broker
FROM debian:bookworm-slim AS build
RUN apt-get update && apt-get install -y --no-install-recommends make
COPY . /src
WORKDIR /src
RUN tools/setup.sh deb && make -j"$(nproc)" deb

FROM debian:bookworm-slim
COPY --from=build /src/build/deb/reeve_*.deb /src/build/deb/reeve-broker_*.deb /tmp/install/
COPY packaging/broker/entrypoint packaging/broker/layout /tmp/install/
# The user has the number that it has in the images of Apache and Confluent. The group root lets
# any other user write, too, as OpenShift and Bitnami expect.
RUN useradd --uid 1000 --gid 0 --home-dir /var/lib/kafka --no-create-home appuser && \
    apt-get update && apt-get install -y --no-install-recommends /tmp/install/*.deb \
        ca-certificates libcurl4 && \
    /tmp/install/layout / && \
    chown -R appuser /etc/kafka /etc/confluent /var/lib/kafka /var/lib/zookeeper /bitnami && \
    rm -rf /tmp/install /var/lib/apt/lists/*
USER 1000:0
WORKDIR /var/lib/kafka
VOLUME /var/lib/kafka/data
# Clients, controllers.
EXPOSE 9092 9093
# There is no ENTRYPOINT, because Testcontainers replaces only the command.
CMD ["/etc/kafka/docker/run"]
