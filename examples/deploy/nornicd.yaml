# /etc/nornic/nornicd.yaml of the first of three nodes; on the others node_id and bind_addr differ.
data_dir: /var/lib/nornic
http:
  addr: 127.0.0.1:7474
bolt:
  addr: 127.0.0.1:7687
cluster:
  mode: raft
  node_id: n1
  bind_addr: n1.db.example:7688
  secret_file: /etc/nornic/secret
  raft:
    bootstrap: once
    peers:
      - n1:n1.db.example:7688
      - n2:n2.db.example:7688
      - n3:n3.db.example:7688
