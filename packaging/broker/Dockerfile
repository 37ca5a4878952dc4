# SPDX-License-Identifier: Apache-2.0
#
# An image of the broker, made of the Debian packages. It takes the variables of the images
# apache/kafka, confluentinc/cp-kafka and bitnami/kafka; see docs/operate/broker/containers.md.
#
#   docker build -f packaging/broker/Dockerfile -t reeve-broker .
#   docker run -p 127.0.0.1:9092:9092 -v kafka:/var/lib/kafka/data reeve-broker
#
# The first stage is the same in both Dockerfiles, so that the second image compiles nothing.
FROM debian:bookworm-slim AS build
# The commit that --version names.
ARG COMMIT
# A folder with finished packages of Debian 12, such as build/dist. Without it they are built.
ARG PACKAGES
COPY . /src
WORKDIR /src
RUN if [ -z "$PACKAGES" ]; then \
        apt-get update && apt-get install -y --no-install-recommends make && \
        make deb ${COMMIT:+COMMIT="$COMMIT"}; \
    fi && install -D -m 644 -t /packages "${PACKAGES:-build/deb}"/*.deb && \
    rm -f /packages/*-dbgsym_*

FROM debian:bookworm-slim
COPY --from=build /packages/reeve_*.deb /packages/reeve-*.deb /tmp/install/
COPY packaging /tmp/install/
# The user has the number that it has in the images of Apache and Confluent. The group root lets
# any other user write, too, as OpenShift and Bitnami expect. Health checks call the other programs,
# and expect that /bin/sh is bash, as in Confluent's image.
RUN useradd --uid 1000 --gid 0 --home-dir /var/lib/kafka --no-create-home appuser && \
    apt-get update && apt-get install -y --no-install-recommends /tmp/install/*.deb \
        ca-certificates curl jq netcat-openbsd procps wget && \
    /tmp/install/broker/layout / && ln -sf bash /bin/sh && \
    chown -R appuser /etc/kafka /etc/confluent /var/lib/kafka /var/lib/zookeeper /bitnami && \
    rm -rf /tmp/install /var/lib/apt/lists/*
USER 1000:0
WORKDIR /var/lib/kafka
VOLUME /var/lib/kafka/data
# Clients, controllers.
EXPOSE 9092 9093
# There is no ENTRYPOINT, because Testcontainers replaces only the command.
CMD ["/etc/kafka/docker/run"]
