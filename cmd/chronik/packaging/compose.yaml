# A three-node cluster on one machine, with one volume per node:
#
#   docker load -i chronik_VERSION_linux_amd64.image.tar
#   docker compose -f compose.yaml up -d
#
# Clients on the host connect to localhost:9092, 19092 or 29092. Other containers of the project
# connect to chronik1:9095, chronik2:9095 or chronik3:9095. This cluster does not survive the loss
# of its machine: in production, run each node on its own machine.
#
# 'up' replaces all changed containers at once. To upgrade without an outage, go node by node:
#
#   for node in chronik1 chronik2 chronik3; do
#     docker compose exec $node chronik cluster can-stop --wait 1h &&
#       docker compose up -d --wait $node && sleep 10 || break
#   done
name: chronik

x-node: &node
  image: chronik:latest
  # Unlike on-failure, this also starts the nodes after a reboot.
  restart: unless-stopped
  # Longer than a graceful shutdown (--shutdown-timeout).
  stop_grace_period: 30s
  ulimits:
    nofile: 524288

x-cluster: &cluster
  CHRONIK_CLUSTER_NAME: ${COMPOSE_PROJECT_NAME}
  CHRONIK_EXPECT: "3"
  CHRONIK_JOIN: chronik1:9193,chronik2:9193,chronik3:9193
  CHRONIK_LISTENERS: HOST://0.0.0.0:9092,NETWORK://0.0.0.0:9095
  # Docker restarts after any exit code. After a storage failure (74) the restarted container stays
  # idle and unhealthy: check the disk, then run 'docker compose restart NODE'.
  CHRONIK_STORAGE_FAILURE_MARKER: /tmp/storage-failure
  # Memory budget of each node.
  CHRONIK_MEMORY: 1GiB

services:
  chronik1:
    <<: *node
    hostname: chronik1
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9644:9644"]
    volumes: ["chronik1:/var/lib/chronik"]
    environment:
      <<: *cluster
      CHRONIK_NAME: chronik1
      CHRONIK_ADVERTISED_LISTENERS: HOST://localhost:9092,NETWORK://chronik1:9095
      CHRONIK_ADMIN_ADDR: 0.0.0.0:9644
  chronik2:
    <<: *node
    hostname: chronik2
    ports: ["127.0.0.1:19092:9092"]
    volumes: ["chronik2:/var/lib/chronik"]
    environment:
      <<: *cluster
      CHRONIK_NAME: chronik2
      CHRONIK_ADVERTISED_LISTENERS: HOST://localhost:19092,NETWORK://chronik2:9095
  chronik3:
    <<: *node
    hostname: chronik3
    ports: ["127.0.0.1:29092:9092"]
    volumes: ["chronik3:/var/lib/chronik"]
    environment:
      <<: *cluster
      CHRONIK_NAME: chronik3
      CHRONIK_ADVERTISED_LISTENERS: HOST://localhost:29092,NETWORK://chronik3:9095

volumes:
  chronik1:
  chronik2:
  chronik3:
