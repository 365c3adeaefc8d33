# Three servers and Caddy on one machine, behind https://tasks.example/mesh.
# docs/operating/servers.md in the package shows how to start it.
name: shop

x-edge: &edge
  build:
    context: .
    args:
      PACKAGE: ${PACKAGE:?set PACKAGE to the address of a packed tarball}
  command:
    - --cluster=shop
    - --authority=${AUTHORITY:?set AUTHORITY to what dynamesh key printed}
    - --ticket-file=/ticket/edge.ticket
    - --proxy=172.30.43.0/24
    - --join=/dns4/edge1/tcp/4301
    - --join=/dns4/edge2/tcp/4301
    - --join=/dns4/edge3/tcp/4301
  restart: unless-stopped
  ulimits:
    nofile: 65536

services:
  edge1:
    <<: *edge
    volumes: ['edge1:/data', './tickets/edge1:/ticket:ro']
    networks: { default: { ipv4_address: 172.30.43.11 } }
  edge2:
    <<: *edge
    volumes: ['edge2:/data', './tickets/edge2:/ticket:ro']
    networks: { default: { ipv4_address: 172.30.43.12 } }
  edge3:
    <<: *edge
    volumes: ['edge3:/data', './tickets/edge3:/ticket:ro']
    networks: { default: { ipv4_address: 172.30.43.13 } }
  proxy:
    image: docker.io/library/caddy:2
    # The app server listens only on the machine's own loopback.
    network_mode: host
    volumes:
      ['./Caddyfile:/etc/caddy/Caddyfile:ro', './users:/etc/caddy/users:ro', 'certificates:/data']
    restart: unless-stopped
    ulimits:
      nofile: 65536

# The servers publish no port, so only this machine and the other servers come from this network.
networks:
  default:
    ipam:
      config:
        - subnet: 172.30.43.0/24

volumes:
  edge1:
  edge2:
  edge3:
  certificates:
