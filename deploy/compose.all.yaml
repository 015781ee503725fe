# Every service in one container. See docs/operate/deploy.md.
# It uses no TLS, so its ports are not published: clients join this project's network.
name: quorumlog-all

services:
  quorumlog:
    image: quorumlog:0.6.0
    pull_policy: never
    command: [serve, all, --data=/var/lib/quorumlog, --hosts=quorumlog, --allow-insecure]
    environment: { QUORUMLOG_HOSTS: quorumlog }
    restart: unless-stopped
    stop_grace_period: 30s
    volumes: ["data:/var/lib/quorumlog"]
    healthcheck:
      test: [CMD, node, -e, "fetch('http://quorumlog:41911/readyz').then((r) => process.exit(r.ok ? 0 : 1))"]
      interval: 10s
      start_period: 60s

volumes:
  data:
