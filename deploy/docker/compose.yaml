# Runs three nodes on one machine: docker compose -f deploy/docker/compose.yaml up --build
# The nodes create the cluster when all three run. A node that has lost its volume joins it again.
# CHANGEWELL_ALLOWED_HOSTS stops web pages from accessing the nodes, which have no authentication.
# Peer traffic is not encrypted and stays on the compose network. For production, set up TLS: docs/operating/tls.md
name: changewell

x-node: &node
  build:
    context: ../..
    dockerfile: deploy/docker/Dockerfile
  image: changewell:local
  restart: unless-stopped
  read_only: true
  cap_drop: ["ALL"]
  security_opt: ["no-new-privileges:true"]
  # CHANGEWELL_SHUTDOWN_SECONDS (30) plus time to flush the database.
  stop_grace_period: 60s

services:
  changewell-1:
    <<: *node
    hostname: changewell-1
    ports: ["127.0.0.1:9000:9000"]
    environment:
      CHANGEWELL_INSECURE_PEERS: "true"
      CHANGEWELL_ALLOWED_HOSTS: localhost
      CHANGEWELL_ADVERTISE: changewell-1:9001,changewell-1:9000
      CHANGEWELL_PEERS: &peers changewell-1:9001,changewell-2:9001,changewell-3:9001
    volumes: ["data-1:/data"]
  changewell-2:
    <<: *node
    hostname: changewell-2
    ports: ["127.0.0.1:9010:9000"]
    environment:
      CHANGEWELL_INSECURE_PEERS: "true"
      CHANGEWELL_ALLOWED_HOSTS: localhost
      CHANGEWELL_ADVERTISE: changewell-2:9001,changewell-2:9000
      CHANGEWELL_PEERS: *peers
    volumes: ["data-2:/data"]
  changewell-3:
    <<: *node
    hostname: changewell-3
    ports: ["127.0.0.1:9020:9000"]
    environment:
      CHANGEWELL_INSECURE_PEERS: "true"
      CHANGEWELL_ALLOWED_HOSTS: localhost
      CHANGEWELL_ADVERTISE: changewell-3:9001,changewell-3:9000
      CHANGEWELL_PEERS: *peers
    volumes: ["data-3:/data"]

volumes:
  data-1:
  data-2:
  data-3:
