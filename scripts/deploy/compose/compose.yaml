# Three nodes on one machine: `docker compose up --detach --wait`. The first start makes the secrets.
# `docker compose exec n1 cat /etc/tribe/app.env` prints those of the application. docs/containers.md has more.
x-node: &node
  image: tribe
  restart: unless-stopped
  # A node hands over its data and saves its cache before it exits.
  stop_grace_period: 2m
  # Enough for 1.4 times the cache.memory of settings/cluster.json, plus 500 MiB.
  mem_limit: 1g
  read_only: true
  cap_drop: [ALL]
  ulimits: {nofile: 65536}
  # Every name with dots under which clients reach the nodes, with commas between. Other such names get 403.
  environment: {TRIBE_HOSTNAMES: tribe.example.com}

services:
  n1:
    <<: *node
    command: node n1
    ports: ["127.0.0.1:8080:8080", "127.0.0.1:6380:6380"]
    volumes: ["n1:/var/lib/tribe", "secrets:/var/lib/tribe/secrets", "./settings:/etc/tribe/settings:ro"]
  n2:
    <<: *node
    command: node n2
    ports: ["127.0.0.1:8081:8080", "127.0.0.1:6381:6380"]
    volumes: ["n2:/var/lib/tribe", "secrets:/var/lib/tribe/secrets", "./settings:/etc/tribe/settings:ro"]
  n3:
    <<: *node
    command: node n3
    ports: ["127.0.0.1:8082:8080", "127.0.0.1:6382:6380"]
    volumes: ["n3:/var/lib/tribe", "secrets:/var/lib/tribe/secrets", "./settings:/etc/tribe/settings:ro"]

volumes: {n1: {}, n2: {}, n3: {}, secrets: {}}
