# bash add-server.sh ADDRESS: makes that machine a server of the running app.
set -e -o pipefail
. ./machines.sh
server=${1:?Name the address of the new server.}
label=$(ssh root@$web cat /var/lib/my-app/app.json)
cluster=$(node -p 'JSON.parse(process.argv[1]).cluster' "$label")
authority=$(node -p 'JSON.parse(process.argv[1]).authority' "$label")

scp vendor/dynamesh.tgz root@$server:/opt/
ssh root@$server sh -e <<END
id dynamesh || useradd --system dynamesh
npm install --prefix /opt/dynamesh /opt/dynamesh.tgz
cp /opt/dynamesh/node_modules/dynamesh/src/cli/deploy/dynamesh.service /etc/systemd/system/
install -d -o dynamesh -m 700 /etc/dynamesh /var/lib/dynamesh
echo '{
  "cluster": "$cluster", "authority": ["$authority"], "ticketFile": "/etc/dynamesh/ticket",
  "host": "$server", "proxy": ["$network"], "metricsPort": 4303, "metricsHost": "$server",
  "join": ["https://$domain/mesh"], "model": "/etc/dynamesh/model.mjs"
}' > /etc/dynamesh/config.json
END
send_model $server

# The app's machine signs the ticket, so the key does not leave it.
id=$(on $server id | tr -cd '[:alnum:]')
ticket=$(ssh root@$web sh -e <<END
[ ! -f /etc/my-app.env ] || . /etc/my-app.env
export DYNAMESH_KEY="\${DYNAMESH_KEY:-\$(cat /var/lib/my-app/key)}"
/opt/my-app/node_modules/.bin/dynamesh ticket $id --cluster '$cluster' --role replica
END
)
echo "$ticket" | ssh root@$server install -o dynamesh -m 400 /dev/stdin /etc/dynamesh/ticket
ssh root@$server 'systemctl daemon-reload && systemctl enable dynamesh && systemctl restart dynamesh'
