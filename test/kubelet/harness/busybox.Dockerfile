# The image of a team that knows nothing about Changewell: BusyBox and a shell script, without Node.js.
FROM node:24-bookworm-slim AS download
RUN apt-get update && apt-get install -y --no-install-recommends busybox-static \
  && mkdir -p /image/bin && cp /bin/busybox /image/bin && chroot /image /bin/busybox --install -s /bin \
  && mkdir -m 1777 /image/tmp

FROM scratch
COPY --from=download /image /
COPY busybox-service.sh /service.sh
ENV PATH=/bin
USER 1000
CMD ["sh", "/service.sh"]
