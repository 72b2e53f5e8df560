# Three nodes on one machine, to try things out. See dynamo-containers(7), or shared/docs/guides/containers.md.
#
#   docker compose up --wait
#   docker compose run --rm tools dynamo-ctl put greeting hello
#   docker compose run --rm tools dynamo-top
#
# Only the tools can read the keys of the CA and the administrator, and a node can read only its own.
name: dynamo

# `prepare` builds it.
x-image: &image
  image: dynamo
  pull_policy: never

x-tools: &tools
  <<: *image
  working_dir: /etc/dynamo
  environment:
    HOME: /etc/dynamo
    PUBLISHED: /published
  volumes:
    - ./setup:/setup:ro
    - config:/etc/dynamo
    - backups:/var/backups/dynamo
    - node-1-config:/published/node-1
    - node-2-config:/published/node-2
    - node-3-config:/published/node-3
    - node-4-config:/published/node-4

x-node: &node
  <<: *image
  restart: unless-stopped
  stop_grace_period: 45s
  read_only: true
  cap_drop: [ALL]
  healthcheck:
    test: curl -sS --fail-with-body http://$$(hostname):9107/health/ready
    interval: 5s
    start_period: 1m
  depends_on:
    prepare: { condition: service_completed_successfully }

services:
  prepare:
    <<: *tools
    build:
      context: ../../..
      dockerfile: shared/packaging/container/Containerfile
    # New volumes belong to root.
    user: root
    command: >-
      sh -c 'chown 65534:65534 /published/* &&
      exec setpriv --reuid 65534 --regid 65534 --clear-groups sh /setup prepare 172.29.74'
  node-1:
    <<: *node
    hostname: node-1
    volumes: ["node-1-config:/etc/dynamo:ro", "node-1:/var/lib/dynamo"]
    networks: { default: { ipv4_address: 172.29.74.11 } }
    ports: ["127.0.0.1:7443:7443", "127.0.0.1:6380:6380"]
  node-2:
    <<: *node
    hostname: node-2
    volumes: ["node-2-config:/etc/dynamo:ro", "node-2:/var/lib/dynamo"]
    networks: { default: { ipv4_address: 172.29.74.12 } }
  node-3:
    <<: *node
    hostname: node-3
    volumes: ["node-3-config:/etc/dynamo:ro", "node-3:/var/lib/dynamo"]
    networks: { default: { ipv4_address: 172.29.74.13 } }
  # A spare, to join.
  node-4:
    <<: *node
    profiles: [spare]
    hostname: node-4
    volumes: ["node-4-config:/etc/dynamo:ro", "node-4:/var/lib/dynamo"]
    networks: { default: { ipv4_address: 172.29.74.14 } }
  found:
    <<: *tools
    # It stays, because `up --wait` takes a container that has exited for a failure.
    command: sh -c 'until sh /setup found; do sleep 1; done; exec sleep infinity'
    init: true
    depends_on: [node-1, node-2, node-3]
  tools:
    <<: *tools
    profiles: [tools]
    command: dynamo-ctl status

volumes:
  config:
  backups:
  node-1:
  node-2:
  node-3:
  node-4:
  node-1-config:
  node-2-config:
  node-3-config:
  node-4-config:

networks:
  default:
    ipam:
      config: [{ subnet: 172.29.74.0/24, ip_range: 172.29.74.128/25 }]
