# Three servers and Caddy on one machine, behind https://tasks.example/mesh.
# They survive the crash or upgrade of a process, but not the loss of the machine.
# It needs Linux, and is not tested in a container engine. Only Caddy can be reached from outside.
# Caddy leads to your app server on port 3000, which joins http://172.30.43.11:4302.
#
# Copy this folder, and put your cluster's name into this file and your host name into Caddyfile.
# For each user, add a line to the file `users`: her name, and what `caddy hash-password` prints.
# Then run this in the folder as root:
#
#   sed -i 's/10[.]0[.]0[.]/172.30.43.1/g' Caddyfile   # the addresses of the containers
#   umask 077
#   echo "PACKAGE=https://files.example/dynamesh.tgz" > .env
#   echo "AUTHORITY=$(dynamesh key ~/shop.key)" >> .env
#   docker compose build
#   for edge in edge1 edge2 edge3; do
#     mkdir -p tickets/$edge
#     id=$(docker compose run --rm -T --entrypoint dynamesh $edge id)
#     dynamesh ticket $id --cluster shop --key-file ~/shop.key --role replica > tickets/$edge/edge.ticket
#   done
#   chown -R 1000 tickets   # the user of the containers
#   docker compose up --detach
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
