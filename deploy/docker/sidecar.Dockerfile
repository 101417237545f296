# The command without a node, for sync in a sidecar or an init container. See docs/start/command.md.
# The build context is a folder with changewell.mjs.
FROM node:24-alpine
COPY --chmod=755 changewell.mjs /usr/local/bin/changewell.mjs
# A numeric id lets Kubernetes check runAsNonRoot.
USER 10001:10001
ENTRYPOINT ["node", "/usr/local/bin/changewell.mjs"]
