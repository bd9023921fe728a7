# Three nodes on one machine. docs/containers.md has the steps.
x-node: &node
  image: tribe
  restart: unless-stopped
  stop_grace_period: 2m
  mem_limit: 1g
  ulimits: {nofile: 65536}
  environment: {TRIBE_LISTEN: 0.0.0.0}

services:
  n1:
    <<: *node
    command: start --config /etc/tribe/cluster.json --node n1
    ports: ["127.0.0.1:8080:8080", "127.0.0.1:6380:6380"]
    volumes: [".:/etc/tribe:ro", "n1:/var/lib/tribe"]
  n2:
    <<: *node
    command: start --config /etc/tribe/cluster.json --node n2
    ports: ["127.0.0.1:8081:8080", "127.0.0.1:6381:6380"]
    volumes: [".:/etc/tribe:ro", "n2:/var/lib/tribe"]
  n3:
    <<: *node
    command: start --config /etc/tribe/cluster.json --node n3
    ports: ["127.0.0.1:8082:8080", "127.0.0.1:6382:6380"]
    volumes: [".:/etc/tribe:ro", "n3:/var/lib/tribe"]

volumes: {n1: {}, n2: {}, n3: {}}
