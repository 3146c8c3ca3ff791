# syntax=docker/dockerfile:1
# The server's image (docs/operate/deployment.md#docker): docker build --tag steadfast:0.1.0 .

# `release`, or `trained` for a program that needs less CPU (docs/reference/performance.md#a-trained-build).
ARG BUILD=release

# The program is static, as in all packages for Linux.
FROM rust:1.100-slim-bookworm AS toolchain
WORKDIR /source
RUN rustup target add "$(uname -m)-unknown-linux-musl" \
    && apt-get update \
    && apt-get install -y --no-install-recommends musl-tools \
    && mkdir -p /out/data

FROM toolchain AS release
COPY . .
RUN --mount=type=cache,target=/usr/local/cargo/registry \
    --mount=type=cache,target=/source/target \
    cargo build --locked --profile dist --package steadfast --features cassandra --target "$(uname -m)-unknown-linux-musl" \
    && cp "target/$(uname -m)-unknown-linux-musl/dist/steadfast" /out/

FROM toolchain AS trained
# Debian's Node.js is too old for the BullMQ client.
COPY --from=node:26-bookworm-slim /usr/local /usr/local
RUN rustup component add llvm-tools \
    && apt-get update \
    && apt-get install -y --no-install-recommends postgresql python3 redis-server
COPY . .
RUN --mount=type=cache,target=/usr/local/cargo/registry \
    --mount=type=cache,target=/source/target \
    bench/build-trained --target "$(uname -m)-unknown-linux-musl" \
    && cp target/trained/steadfast /out/

FROM $BUILD AS build

# It has the public CAs, and neither a C library nor a shell.
FROM gcr.io/distroless/static-debian13:nonroot
LABEL org.opencontainers.image.title="Steadfast" \
      org.opencontainers.image.description="A durable-execution server for workflows, jobs and functions" \
      org.opencontainers.image.licenses="MIT"
COPY --from=build /out/steadfast /usr/local/bin/steadfast
# A new volume takes the owner of this folder.
COPY --from=build --chown=65532:65532 /out/data /data
COPY LICENSE /usr/share/doc/steadfast/LICENSE
# Kubernetes needs a number to see that this is not root.
USER 65532:65532
WORKDIR /data
ENV STEADFAST_IP=0.0.0.0
# Workflows (gRPC); jobs, events and functions (HTTP); the cluster; the web UI.
EXPOSE 7233 7243 7253 8233
# It finds the port in the server's variables and configuration file. Docker does not restart an unhealthy container.
HEALTHCHECK --interval=5s --timeout=5s --start-period=5m --retries=3 CMD ["/usr/local/bin/steadfast", "health"]
ENTRYPOINT ["/usr/local/bin/steadfast"]
CMD ["start"]
