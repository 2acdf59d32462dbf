# The image of etcd-guard: Node, the bundle, and nothing to log in with.
#
#   docker build -t etcd-guard:0.13.0 .
#
# RUNTIME_IMAGE is pinned by digest. NODE_IMAGE is pinned by version only, and its makers rebuild that tag: a release
# resolves it to a digest, builds from that, and records both bases in its base-images.txt (scripts/release-bases.sh).
# To replace them, by those or by images of a registry of yours:
#
#   docker build --build-arg NODE_IMAGE=registry.example.com/node:24 \
#     --build-arg RUNTIME_IMAGE=registry.example.com/cc-debian13:nonroot -t etcd-guard:0.13.0 .
#
# NODE_IMAGE has node and npm; node itself is copied from it into the image (NODE_BINARY says from where).
# RUNTIME_IMAGE needs glibc, libstdc++ and the CA certificates; it needs no shell.
# An .npmrc for another package registry: --secret id=npmrc,src=$HOME/.npmrc
ARG NODE_IMAGE=docker.io/library/node:24.24.0-trixie-slim
ARG RUNTIME_IMAGE=gcr.io/distroless/cc-debian13:nonroot@sha256:e792ab3d241a468a4fd7519ddbbebe66b49b5f365771716ea688ad40b6c6f1c2

# The bundle is the same for every platform: made once, on the builder's own.
FROM --platform=$BUILDPLATFORM ${NODE_IMAGE} AS build
WORKDIR /build
COPY package.json package-lock.json ./
RUN --mount=type=secret,id=npmrc,target=/root/.npmrc npm ci --ignore-scripts --no-audit --no-fund
COPY rolldown.config.ts tsconfig.json ./
COPY src ./src
COPY scripts/notices.ts scripts/source-links.ts ./scripts/
# Where this version's files can be read. With it, messages have links in place of paths such as docs/repair/README.md.
ARG ETCD_GUARD_SOURCE_URL=
# The image's own node: the one in node_modules comes by an install script.
RUN node node_modules/rolldown/bin/cli.mjs --config rolldown.config.ts
# etcd-guard for kubectl exec: with less of the container's memory than the guard beside it, and without env,
# which the image does not have.
RUN printf '%s\n' '#!/usr/local/bin/node --max-old-space-size-percentage=25' 'import("/app/dist/main.js");' >etcd-guard
# COPY keeps the checkout's file modes. After a clone with umask 027, the image's user could not read these files.
COPY LICENSE ./
RUN mkdir app && cp -R LICENSE package.json dist app && chmod -R u=rwX,go=rX app

FROM ${NODE_IMAGE} AS node

FROM ${RUNTIME_IMAGE}
ARG NODE_BINARY=/usr/local/bin/node
ARG VERSION=0.13.0
ARG REVISION=
ARG CREATED=
LABEL org.opencontainers.image.title="etcd-guard" \
  org.opencontainers.image.description="Validating admission webhook that keeps etcd on Kubernetes safe from pod deletions" \
  org.opencontainers.image.licenses="Apache-2.0" \
  org.opencontainers.image.version="${VERSION}" \
  org.opencontainers.image.revision="${REVISION}" \
  org.opencontainers.image.created="${CREATED}"
COPY --from=node ${NODE_BINARY} /usr/local/bin/node
COPY --from=build /build/app /app
COPY --from=build --chmod=755 /build/etcd-guard /usr/local/bin/etcd-guard
# deploy/webhook/node.env says why.
ENV NODE_ENV=production \
  NODE_OPTIONS="--max-old-space-size-percentage=75 --max-semi-space-size=8" \
  MALLOC_ARENA_MAX=1 \
  MALLOC_TRIM_THRESHOLD_=65536 \
  MALLOC_MMAP_THRESHOLD_=32768
WORKDIR /app
USER 65532:65532
EXPOSE 8443 8080
# Without a minimum, V8 often keeps the young generation at its smallest size, which halves the rate of reviews.
# NODE_OPTIONS does not accept this flag.
ENTRYPOINT ["/usr/local/bin/node", "--min-semi-space-size=8", "/app/dist/main.js"]
CMD ["serve"]
