# The container image: skeinmqd, skeinmqctl, skeinmq-bench, and what they load; no shell, no package manager.
#
#   docker build -f deploy/Dockerfile -t skeinmq .        (buildah and podman: with --format docker, for the health check)
#
# It builds with BuildKit, buildah and Docker's classic builder. The classic builder runs every stage of a file, so the stages that only a
# release needs are in package.Dockerfile. tests/helm/image.sh builds the image with buildah and tries it.
#
# It runs as user 10001, also with a read-only root file system; what outlives the container is in /var/lib/skeinmq. Without
# a configuration strangers are refused on port 1883: see docs/configuration.md. What is in it, with versions, is in
# /usr/share/doc/skeinmq/sbom.spdx.json.
ARG BASE_IMAGE=docker.io/library/debian:trixie-slim
# The platform that the compiler runs on. The classic builder has no BUILDPLATFORM, and takes `linux` as its own architecture. The default
# cannot stand in FROM itself, where buildah 1.28 would refuse it.
ARG COMPILE_ON=${BUILDPLATFORM:-linux}

# BuildKit and buildah also cross-compile for arm64 on amd64: `docker buildx build --platform linux/arm64 ...`.
# amd64 on arm64 needs emulation, and was not tried: `--platform linux/amd64 --build-arg COMPILE_ON=linux/amd64`.
FROM --platform=$COMPILE_ON ${BASE_IMAGE} AS build
ARG TARGETARCH
COPY deploy/deps.sh /src/deploy/
RUN here=$(dpkg --print-architecture) \
 && if [ "${TARGETARCH:-$here}" = "$here" ]; then /src/deploy/deps.sh install build; \
    else dpkg --add-architecture "$TARGETARCH" && /src/deploy/deps.sh install "$TARGETARCH"; fi
COPY . /src
ARG SOURCE_DATE_EPOCH
# For a source that does not tell its commit itself, such as a linked work tree of git.
ARG REVISION
WORKDIR /src
# The architecture that was added names the toolchain.
RUN cmake --preset release -DSKEIN_TESTS=OFF -DSKEIN_REVISION="$REVISION" \
      $(dpkg --print-foreign-architectures | sed 's|.*|--toolchain /src/.cmake/&.cmake|') \
 && cmake --build build/release --target skeinmqd skeinmqctl skeinmq-bench \
 && deploy/image_root.sh /out "$(sed -n 's/^CMAKE_PROJECT_VERSION:.*=//p' build/release/CMakeCache.txt)" \
      --npm build/release/broker/admin/dashboard/modules/package-lock.json \
      build/release/cmd/skeinmqd/skeinmqd build/release/cmd/skeinmqctl/skeinmqctl build/release/cmd/skeinmq-bench/skeinmq-bench \
 && install -m 644 -t /out/usr/share/doc/skeinmq LICENSE \
 && mkdir /data && cp -a /out/var/lib/skeinmq /data/

FROM scratch
ARG VERSION=0.3.0
ARG REVISION=unknown
LABEL org.opencontainers.image.title="SkeinMQ" \
      org.opencontainers.image.description="A clustered MQTT broker" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}" \
      org.opencontainers.image.licenses="Apache-2.0"
COPY --from=build /out/ /
# The folder of the data belongs to the user.
COPY --from=build --chown=10001:10001 /data/ /var/lib/
ENV PATH=/usr/local/bin SKEINMQ_DATA_DIR=/var/lib/skeinmq
VOLUME /var/lib/skeinmq
# Clients, the other nodes, operators (from inside, unless admin.listen says more).
EXPOSE 1883 7883 9883
USER 10001:10001
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=5s --start-period=60s --retries=3 CMD ["skeinmqctl", "cluster", "ready"]
ENTRYPOINT ["skeinmqd"]
CMD ["--listen", "tcp://0.0.0.0:1883"]
