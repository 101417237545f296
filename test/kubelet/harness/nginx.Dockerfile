# Stands in for nginxinc/nginx-unprivileged: any user can run it, and it has the same paths.
FROM node:24-bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends nginx && rm -rf /var/lib/apt/lists/* \
  && chmod 777 /var/lib/nginx \
  && echo 'pid /tmp/nginx.pid; events {} http { access_log off; include /etc/nginx/conf.d/*.conf; }' > /etc/nginx/nginx.conf
CMD ["nginx", "-e", "stderr", "-g", "daemon off;"]
