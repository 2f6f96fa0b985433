# Three nodes and one etcd on this machine, to try a cluster that grows and shrinks:
#
#   docker compose -f deploy/compose.yaml up --wait
#   mosquitto_pub -p 1883 -t demo/greeting -m hello -q 1 --retain && mosquitto_sub -p 1885 -t demo/greeting -C 1
#   docker compose -f deploy/compose.yaml exec mq-0 skeinmqctl cluster status
#
# The ports are for this machine only, where every client may connect. Nodes and etcd trust every container on the network `inside`; with
# more than one machine give them certificates (docs/configuration.md) and etcd three members.
name: skeinmq

x-node: &node
  image: skeinmq
  pull_policy: never # mq-0 builds it for all three
  depends_on:
    etcd:
      condition: service_healthy
  networks: [inside]
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # A node that stops hands its sessions over first, for at most cluster.drain_timeout_ms (30 s).
  stop_grace_period: 45s

services:
  etcd:
    image: quay.io/coreos/etcd:v3.5.17
    command:
      - etcd
      - --name=etcd
      - --data-dir=/etcd-data
      - --listen-client-urls=http://0.0.0.0:2379
      - --advertise-client-urls=http://etcd:2379
    environment:
      ETCDCTL_API: "3"
    healthcheck:
      test: ["CMD", "etcdctl", "endpoint", "health"]
      interval: 2s
      timeout: 5s
      retries: 30
    networks: [inside]
    restart: unless-stopped
    volumes:
      - etcd:/etcd-data

  mq-0:
    <<: *node
    build:
      context: ..
      dockerfile: deploy/Dockerfile
    command:
      - --node-id=mq-0
      - --listen=tcp://0.0.0.0:1883?allow_anonymous=true
      - --cluster-listen=0.0.0.0:7883
      - --set=cluster.insecure=true # the network is the nodes' own
      - --cluster-advertise=mq-0:7883
      - --etcd=http://etcd:2379
    ports: ["127.0.0.1:1883:1883"]
    volumes:
      - mq-0:/var/lib/skeinmq

  mq-1:
    <<: *node
    command:
      - --node-id=mq-1
      - --listen=tcp://0.0.0.0:1883?allow_anonymous=true
      - --cluster-listen=0.0.0.0:7883
      - --set=cluster.insecure=true # the network is the nodes' own
      - --cluster-advertise=mq-1:7883
      - --etcd=http://etcd:2379
    ports: ["127.0.0.1:1884:1883"]
    volumes:
      - mq-1:/var/lib/skeinmq

  mq-2:
    <<: *node
    command:
      - --node-id=mq-2
      - --listen=tcp://0.0.0.0:1883?allow_anonymous=true
      - --cluster-listen=0.0.0.0:7883
      - --set=cluster.insecure=true # the network is the nodes' own
      - --cluster-advertise=mq-2:7883
      - --etcd=http://etcd:2379
    ports: ["127.0.0.1:1885:1883"]
    volumes:
      - mq-2:/var/lib/skeinmq

networks:
  inside:

volumes:
  etcd:
  mq-0:
  mq-1:
  mq-2:
