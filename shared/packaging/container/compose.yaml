# Three nodes on one machine, to try things out. Only the tools can read the keys of the CA and the administrator.
#
#   docker compose up --detach
#   docker compose run --rm tools dynamo-ctl put greeting hello
#   docker compose run --rm tools dynamo-top
#   docker compose run --rm tools sh /setup renew    # the nodes' certificates
#
# The gateway of node-1 is published on this machine:
#
#   docker compose cp node-1:/etc/dynamo/node-1/ca.pem .
#   token=$(docker compose run --rm -T tools dynamo-ctl token issue demo)
#   curl --cacert ca.pem --oauth2-bearer "$token" https://localhost:7443/v1/buckets
name: dynamo

x-tools: &tools
  build: &build
    context: ../../..
    dockerfile: shared/packaging/container/Containerfile
  working_dir: /etc/dynamo
  environment:
    HOME: /etc/dynamo
    PUBLISHED: /var/lib/dynamo
  volumes: ["config:/etc/dynamo", "published:/var/lib/dynamo", "./setup:/setup:ro"]

x-node: &node
  build: *build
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
    command: sh /setup prepare 172.29.74
  node-1:
    <<: *node
    command: dynamo-node run --config /etc/dynamo/node-1/node.toml
    volumes: ["published:/etc/dynamo:ro", "node-1:/var/lib/dynamo"]
    networks: { default: { ipv4_address: 172.29.74.11 } }
    ports: ["127.0.0.1:7443:7443", "127.0.0.1:6380:6380"]
  node-2:
    <<: *node
    command: dynamo-node run --config /etc/dynamo/node-2/node.toml
    volumes: ["published:/etc/dynamo:ro", "node-2:/var/lib/dynamo"]
    networks: { default: { ipv4_address: 172.29.74.12 } }
  node-3:
    <<: *node
    command: dynamo-node run --config /etc/dynamo/node-3/node.toml
    volumes: ["published:/etc/dynamo:ro", "node-3:/var/lib/dynamo"]
    networks: { default: { ipv4_address: 172.29.74.13 } }
  found:
    <<: *tools
    command: sh /setup found
    restart: on-failure
    depends_on: [node-1, node-2, node-3]
  tools:
    <<: *tools
    profiles: [tools]
    command: dynamo-ctl status

volumes: { config: {}, published: {}, node-1: {}, node-2: {}, node-3: {} }

networks:
  default:
    ipam:
      config: [{ subnet: 172.29.74.0/24, ip_range: 172.29.74.128/25 }]
