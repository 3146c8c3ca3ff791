# Three nodes on PostgreSQL, behind HAProxy (docs/operate/deployment.md#docker-compose).
name: steadfast-cluster

x-node: &node
  image: ${STEADFAST_IMAGE:-steadfast:0.1.0}
  command: [start]
  # Settings are variables, because the image's health check cannot see the server's flags.
  environment:
    STEADFAST_STORE: postgres://steadfast@postgres:5432/steadfast
    PGPASSWORD: ${POSTGRES_PASSWORD:?set it in .env}
    STEADFAST_UI_URL: ${STEADFAST_UI_URL:-http://127.0.0.1:8233}
    STEADFAST_AUTH: "true"
    STEADFAST_ADMIN_PASSWORD: ${STEADFAST_ADMIN_PASSWORD:?set it in .env}
    STEADFAST_ADMIN_KEY: ${STEADFAST_ADMIN_KEY:?set it in .env}
    # For `docker compose exec`.
    TEMPORAL_API_KEY: ${STEADFAST_ADMIN_KEY:-}
  # Compose stops these after the nodes. A node that drains needs the database, and its workers' connections through the balancer.
  depends_on:
    postgres: {condition: service_healthy}
    balancer: {condition: service_started}
  # A node waits up to 60 seconds for the steps of functions, and then ends within 8 seconds.
  stop_grace_period: 75s
  restart: always
  read_only: true
  cap_drop: [ALL]

services:
  node1: *node
  node2: *node
  node3: *node

  balancer:
    image: haproxy:2.6
    command: [haproxy, -db, -f, /usr/local/etc/haproxy/haproxy.cfg]
    ports:
      - 127.0.0.1:7233:7233
      - 127.0.0.1:7243:7243
      - 127.0.0.1:8233:8233
    volumes:
      - ./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro,z
    restart: always
    read_only: true
    cap_drop: [ALL]

  postgres:
    image: postgres:15
    environment:
      POSTGRES_USER: steadfast
      POSTGRES_DB: steadfast
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?set it in .env}
    # Over TCP, because the image first runs a temporary server that has only a socket file.
    healthcheck:
      test: [CMD, pg_isready, --host, 127.0.0.1, --username, steadfast]
      interval: 2s
      start_period: 5m
    volumes:
      - postgres:/var/lib/postgresql/data
    shm_size: 256mb
    stop_grace_period: 75s
    restart: always

volumes:
  postgres:
