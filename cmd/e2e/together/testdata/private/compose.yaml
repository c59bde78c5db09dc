# Each MARK becomes another random value, and TAG the tag of the image.
name: zebra
services:
  web:
    image: app:TAG
    entrypoint: [start, MARK]
    command: serve --key=MARK
    environment:
      PGPASSWORD: MARK
      SENTRY_DSN: https://MARK@sentry.test/1
      DB_PW: MARK
      REDIS_AUTH: ${P}
      API_TOKEN: MARK
    labels: {l: MARK}
    ports: ["8080:80"]
    healthcheck: {test: [CMD, alive, MARK]}
    logging: {driver: splunk, options: {splunk-token: MARK}}
    configs: [settings]
    volumes: [share-TAG:/share:ro]
configs:
  settings: {content: "name MARK;\n"}
volumes:
  share-TAG:
    driver_opts: {type: cifs, device: //nas/share, o: "user=app,password=MARK"}
networks:
  default:
    labels: {l: MARK}
