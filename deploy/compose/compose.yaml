# One server on SQLite (docs/operate/deployment.md#docker-compose).
name: steadfast

services:
  steadfast:
    image: ${STEADFAST_IMAGE:-steadfast:0.1.0}
    command: [start]
    # Settings are variables, because the image's health check cannot see the server's flags.
    environment:
      STEADFAST_DB_FILENAME: /data/steadfast.db
      STEADFAST_AUTH: "true"
      STEADFAST_ADMIN_PASSWORD: ${STEADFAST_ADMIN_PASSWORD:?set it in .env}
      STEADFAST_ADMIN_KEY: ${STEADFAST_ADMIN_KEY:?set it in .env}
      # For `docker compose exec`.
      TEMPORAL_API_KEY: ${STEADFAST_ADMIN_KEY:-}
    ports:
      - 127.0.0.1:7233:7233
      - 127.0.0.1:7243:7243
      - 127.0.0.1:8233:8233
    volumes:
      - data:/data
    # The server waits up to 60 seconds for the steps of functions, and then ends within 8 seconds.
    stop_grace_period: 75s
    restart: always
    read_only: true
    cap_drop: [ALL]

volumes:
  data:
