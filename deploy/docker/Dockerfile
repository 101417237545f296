# docker build -f deploy/docker/Dockerfile -t changewell .
FROM node:24-bookworm-slim AS build
WORKDIR /src
COPY package.json package-lock.json .npmrc ./
RUN npm ci --ignore-scripts
COPY . .
RUN npm run prepare && npm prune --omit=dev
# The package has RocksDB for six platforms.
RUN find node_modules/rocksdb-native/prebuilds -mindepth 1 -maxdepth 1 ! -name "linux-$(node -p process.arch)" -exec rm -r {} +

FROM node:24-bookworm-slim
# rocksdb-native needs libatomic, which slim images may lack.
RUN apt-get update && apt-get install -y --no-install-recommends libatomic1 && rm -rf /var/lib/apt/lists/* \
  && install -d -o 10001 -g 10001 /data
WORKDIR /changewell
COPY --from=build /src/package.json /src/LICENSE ./
COPY --from=build /src/node_modules ./node_modules
COPY --from=build /src/dist ./dist
ENV NODE_ENV=production \
  CHANGEWELL_DATA_DIR=/data \
  CHANGEWELL_HOST=0.0.0.0 \
  CHANGEWELL_PEER_HOST=0.0.0.0
# A numeric id lets Kubernetes check runAsNonRoot. The node writes only to /data.
USER 10001:10001
VOLUME /data
EXPOSE 9000 9001
# The check skips certificate verification because it calls its own container. If the node requires client certificates,
# set CHANGEWELL_HEALTH_PORT.
HEALTHCHECK --interval=10s --timeout=5s --start-period=5m --retries=3 \
  CMD ["node", "-e", "const { CHANGEWELL_HEALTH_PORT: health, CHANGEWELL_PORT: port, CHANGEWELL_TLS_CERT: cert } = process.env; \
    const options = { host: '127.0.0.1', port: health || port || 9000, path: '/livez', rejectUnauthorized: false }; \
    require(cert && !health ? 'https' : 'http').get(options, (response) => process.exit(response.statusCode === 200 ? 0 : 1)) \
      .on('error', () => process.exit(1))"]
ENTRYPOINT ["node", "/changewell/dist/app/bin.js"]
CMD ["serve"]
