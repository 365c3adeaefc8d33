# deploy.sh runs this for an app on several machines. It stops at the first machine that fails.
set -e -o pipefail
. ./machines.sh
secrets=$(cat ~/my-app.env)
new= running= urls=

for machine in $machines; do
  ssh root@$machine true ||
    { echo "$machine is away. Replace it, or take it out of machines.sh." >&2; exit 1; }
  if answers $machine health; then running+=" $machine"; else new+=" $machine"; fi
  urls+="${urls:+,}http://$machine:3000"
done
# A single machine has nobody to ask, so an empty one restores itself from the backup.
[[ $urls = *,* ]] || urls=
[ -z "$1" ] || [ -z "$urls" ] ||
  { echo 'A backup is restored onto one empty machine. Name only that in machines.sh.' >&2; exit 1; }

# Logins need two machines, so a ready machine is stopped only while all others are ready too.
others_are_ready() {
  for other in $machines; do
    [ $other = $1 ] || answers $other health/ready --retry 10 --retry-delay 1 || return 1
  done
}

# New machines come first, so that two others run while one restarts.
for machine in ${TO:-$new $running}; do
  [ -n "$ANYWAY" ] || ! answers $machine health/ready || others_are_ready $machine ||
    { echo "$other is not ready. Fix it first, or accept an outage with ANYWAY=1." >&2; exit 1; }
  echo "Deploying to $machine"
  printf '%s\n' HOST=0.0.0.0 DYNAMESH_PROXIES=$network DYNAMESH_MACHINES=$urls "$secrets" |
    ssh root@$machine install -m 600 /dev/stdin /etc/my-app.env
  TO=$machine IS_BUILT=1 IS_STEP=1 bash deploy.sh "$@"
  # After a power cut, the first machine has nobody to reach yet.
  [ -z "$running" ] || answers $machine health/ready --retry 30 --retry-delay 1 ||
    { ssh root@$machine curl -s http://127.0.0.1:3000/mesh/health/ready >&2; exit 1; }
done

# A machine that was replaced still counts as an owner of data, so the next loss would stop logins.
app members --json | node -e "
  for (const { durable, status, reachability, peerId } of JSON.parse(fs.readFileSync(0)))
    if (durable && status === 'up' && /suspect|unknown/.test(reachability))
      console.error('A member does not answer. If it is gone for good, run: app evict ' + peerId)"
