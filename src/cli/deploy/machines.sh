web=10.0.0.10
servers='10.0.0.1 10.0.0.2 10.0.0.3'
proxy=caddy   # or nginx

# "on 10.0.0.1 status" runs "dynamesh status" on that server.
on() {
  ssh root@$1 "cd / && runuser -u dynamesh -- /opt/dynamesh/node_modules/.bin/dynamesh" \
    "${@:2} --data /var/lib/dynamesh"
}
