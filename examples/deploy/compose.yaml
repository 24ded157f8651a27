# Three nodes on one machine, to try a cluster. The cluster tolerates the loss of a node, not of the machine.
x-node: &node
  image: nornicdb
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 20s
  read_only: true
  # Each node takes this limit as its memory budget, which also bounds its temporary files.
  mem_limit: 1g
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-settings: &settings
  NORNICDB_AUTH: ${NORNICDB_AUTH:?set it in .env; see docs/database/operations.md}
  NORNICDB_TOKEN: ${NORNICDB_AUTH} # for nornicctl in the container
  NORNICDB_CLUSTER_SECRET: ${NORNICDB_CLUSTER_SECRET:?set it in .env; see docs/database/operations.md}
  NORNICDB_CLUSTER_MODE: raft
  NORNICDB_CLUSTER_RAFT_BOOTSTRAP: once
  NORNICDB_CLUSTER_RAFT_PEERS: n1:n1:7688,n2:n2:7688,n3:n3:7688

# Each node advertises its published host ports, so that clients on this machine can follow routing tables and redirects.
services:
  n1:
    <<: *node
    # Concurrent builds of one tag can fail, so the other nodes use this image.
    build:
      context: ../..
      dockerfile: examples/deploy/Dockerfile
    environment:
      <<: *settings
      NORNICDB_CLUSTER_NODE_ID: n1
      NORNICDB_CLUSTER_ADVERTISE_ADDR: n1:7688
      NORNICDB_HTTP_ADVERTISE_ADDR: 127.0.0.1:7474
      NORNICDB_BOLT_ADVERTISE_ADDR: 127.0.0.1:7687
    ports: ["127.0.0.1:7474:7474", "127.0.0.1:7687:7687"]
    volumes: ["n1:/data"]
  n2:
    <<: *node
    environment:
      <<: *settings
      NORNICDB_CLUSTER_NODE_ID: n2
      NORNICDB_CLUSTER_ADVERTISE_ADDR: n2:7688
      NORNICDB_HTTP_ADVERTISE_ADDR: 127.0.0.1:7475
      NORNICDB_BOLT_ADVERTISE_ADDR: 127.0.0.1:7688
    ports: ["127.0.0.1:7475:7474", "127.0.0.1:7688:7687"]
    volumes: ["n2:/data"]
  n3:
    <<: *node
    environment:
      <<: *settings
      NORNICDB_CLUSTER_NODE_ID: n3
      NORNICDB_CLUSTER_ADVERTISE_ADDR: n3:7688
      NORNICDB_HTTP_ADVERTISE_ADDR: 127.0.0.1:7476
      NORNICDB_BOLT_ADVERTISE_ADDR: 127.0.0.1:7689
    ports: ["127.0.0.1:7476:7474", "127.0.0.1:7689:7687"]
    volumes: ["n3:/data"]

volumes:
  n1:
  n2:
  n3:
