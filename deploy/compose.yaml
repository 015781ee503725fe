# All services on one machine, with Prometheus and Grafana. See docs/operate/supervisors.md.
# The servers use no TLS, so their ports are not published: clients join this project's network.
name: quorumlog

x-server: &server
  image: quorumlog:0.6.0
  pull_policy: never
  entrypoint: [sh, -ec]
  restart: unless-stopped
  stop_grace_period: 15s
  healthcheck:
    test: [CMD, node, -e, "fetch(`http://$${os.hostname()}:9000/readyz`).then((r) => process.exit(r.ok ? 0 : 1))"]
    interval: 10s
    start_period: 60s

x-log: &log
  <<: *server
  command:
    - |
      exec quorumlog serve log --self-id n$$NUMBER --peers 'n0-log0:40911;n1-log1:40911;n2-log2:40911' \
        --data /var/lib/quorumlog/node --listen-host 0.0.0.0 --http-host 0.0.0.0 --http-port 9000 --allow-insecure

x-metadata: &metadata
  <<: *server
  command:
    - |
      echo $$NUMBER > /var/lib/quorumlog/myid
      cat > /tmp/metadata.conf <<END
      dataDir=/var/lib/quorumlog
      server.1=metadata1:2888:3888
      server.2=metadata2:2888:3888
      server.3=metadata3:2888:3888
      clientPort=2181
      clientPortAddress=0.0.0.0
      httpHost=0.0.0.0
      httpPort=9000
      allowInsecure=true
      END
      exec quorumlog serve metadata --config /tmp/metadata.conf

x-bookie: &bookie
  <<: *server
  command:
    - |
      cat > /tmp/bookie.conf <<END
      zkServers=metadata1:2181,metadata2:2181,metadata3:2181
      zkLedgersRootPath=/ledgers
      advertisedAddress=bookie$$NUMBER
      listenHost=0.0.0.0
      journalDirectory=/var/lib/quorumlog/journal
      ledgerDirectories=/var/lib/quorumlog/ledgers
      codahaleStatsHttpPort=9000
      allowInsecure=true
      END
      exec quorumlog serve bookie --config /tmp/bookie.conf

x-broker: &broker
  <<: *server
  stop_grace_period: 45s
  command:
    - |
      cat > /tmp/broker.conf <<END
      brokerClusterName=main
      brokerName=group1
      namesrvAddr=name-server:9876
      dLegerPeers=n0-broker0:40911;n1-broker1:40911;n2-broker2:40911
      dLegerSelfId=n$$NUMBER
      brokerIP1=broker$$NUMBER
      listenPort=10911
      drainSeconds=35
      storePathRootDir=/var/lib/quorumlog/store
      httpHost=0.0.0.0
      httpPort=9000
      allowInsecure=true
      END
      exec quorumlog serve broker --config /tmp/broker.conf

x-client: &client
  image: quorumlog:0.6.0
  pull_policy: never
  environment:
    QUORUMLOG_PEERS: n0-log0:40911;n1-log1:40911;n2-log2:40911
    QUORUMLOG_METADATA: metadata1:2181,metadata2:2181,metadata3:2181
    QUORUMLOG_LEDGERS_ROOT: /ledgers
    QUORUMLOG_NAMESPACE: distributedlog://metadata1:2181,metadata2:2181,metadata3:2181/streams
    NAMESRV_ADDR: name-server:9876

services:
  log0: { <<: *log, environment: { NUMBER: 0 }, volumes: ["log0:/var/lib/quorumlog"] }
  log1: { <<: *log, environment: { NUMBER: 1 }, volumes: ["log1:/var/lib/quorumlog"] }
  log2: { <<: *log, environment: { NUMBER: 2 }, volumes: ["log2:/var/lib/quorumlog"] }

  metadata1: { <<: *metadata, environment: { NUMBER: 1 }, volumes: ["metadata1:/var/lib/quorumlog"] }
  metadata2: { <<: *metadata, environment: { NUMBER: 2 }, volumes: ["metadata2:/var/lib/quorumlog"] }
  metadata3: { <<: *metadata, environment: { NUMBER: 3 }, volumes: ["metadata3:/var/lib/quorumlog"] }

  bookie1: { <<: *bookie, environment: { NUMBER: 1 }, volumes: ["bookie1:/var/lib/quorumlog"] }
  bookie2: { <<: *bookie, environment: { NUMBER: 2 }, volumes: ["bookie2:/var/lib/quorumlog"] }
  bookie3: { <<: *bookie, environment: { NUMBER: 3 }, volumes: ["bookie3:/var/lib/quorumlog"] }

  # Initializes the ledger metadata and the namespace, for which bookies and the write proxy wait.
  init:
    <<: *client
    entrypoint: [sh, -ec]
    command: [quorumlog ledger format && quorumlog namespace create]
    restart: on-failure

  write-proxy:
    <<: *server
    command:
      - |
        printf '%s\n' listenHost=write-proxy allowInsecure=true > /tmp/proxy.conf
        exec quorumlog serve write-proxy --config /tmp/proxy.conf --port 4181 --http-port 9000 \
          --namespace distributedlog://metadata1:2181,metadata2:2181,metadata3:2181/streams

  broker0: { <<: *broker, environment: { NUMBER: 0 }, volumes: ["broker0:/var/lib/quorumlog"] }
  broker1: { <<: *broker, environment: { NUMBER: 1 }, volumes: ["broker1:/var/lib/quorumlog"] }
  broker2: { <<: *broker, environment: { NUMBER: 2 }, volumes: ["broker2:/var/lib/quorumlog"] }

  name-server:
    <<: *server
    command:
      - |
        printf '%s\n' bindAddress=0.0.0.0 httpHost=0.0.0.0 httpPort=9000 allowInsecure=true \
          kvConfigPath=/var/lib/quorumlog/name-server/kvConfig.json > /tmp/name-server.conf
        exec quorumlog serve name-server --config /tmp/name-server.conf --port 9876
    volumes: ["name-server:/var/lib/quorumlog"]

  broker-proxy:
    <<: *server
    command:
      - |
        printf '%s\n' bindAddress=0.0.0.0 httpHost=0.0.0.0 httpPort=9000 allowInsecure=true > /tmp/proxy.conf
        exec quorumlog serve broker-proxy --config /tmp/proxy.conf --port 8081 --name-server name-server:9876

  # For commands: docker compose run --rm quorumlog status
  quorumlog:
    <<: *client
    profiles: [commands]

  prometheus:
    image: prom/prometheus:v2.53.0
    restart: unless-stopped
    ports: ["127.0.0.1:9090:9090"]
    volumes: ["./prometheus:/etc/prometheus:ro", "prometheus:/prometheus"]

  grafana:
    image: grafana/grafana:11.1.0
    restart: unless-stopped
    ports: ["127.0.0.1:3000:3000"]
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/quorumlog.json
    volumes:
      - ./grafana/datasource.yml:/etc/grafana/provisioning/datasources/quorumlog.yml:ro
      - ./grafana/dashboards.yml:/etc/grafana/provisioning/dashboards/quorumlog.yml:ro
      - ./grafana/quorumlog.json:/etc/grafana/dashboards/quorumlog.json:ro

volumes:
  log0:
  log1:
  log2:
  metadata1:
  metadata2:
  metadata3:
  bookie1:
  bookie2:
  bookie3:
  broker0:
  broker1:
  broker2:
  name-server:
  prometheus:
