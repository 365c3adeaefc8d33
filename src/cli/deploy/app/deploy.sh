# bash deploy.sh [BACKUP]: installs the app in this folder, restores BACKUP, and starts the app.
# Further arguments go to the restore, as in: bash deploy.sh app.tar.gz --without uploads
set -e -o pipefail
. ./machines.sh
web=${TO:-$web}

[ -n "$IS_BUILT" ] || npm run build
[ -z "$machines" ] || [ -n "$IS_STEP" ] || exec bash one-by-one.sh "$@"
ssh root@$web 'rm -rf /opt/my-app.next && mkdir /opt/my-app.next'
# The tar of macOS would exclude these four names at any depth.
find . -mindepth 1 -maxdepth 1 ! -name node_modules ! -name data ! -name .git ! -name backups |
  tar -cz --exclude='.env*' --exclude='*.key' -T - |
  ssh root@$web tar -xz --no-same-owner -C /opt/my-app.next
# The running version is not touched until the next one is whole.
ssh root@$web sh -e <<END
id my-app || useradd --system my-app
install -d -o my-app -m 700 /var/lib/my-app
npm ci --prefix /opt/my-app.next --omit=dev
# While other machines serve, the old process must not answer with the new files.
[ -z "$machines" ] || [ ! -f /etc/systemd/system/my-app.service ] || systemctl stop my-app
rm -rf /opt/my-app.last
[ ! -d /opt/my-app ] || mv /opt/my-app /opt/my-app.last
mv /opt/my-app.next /opt/my-app
# A page of the last version may still ask for its scripts.
find /opt/my-app.last/dist/assets -type f -exec ln -st /opt/my-app/dist/assets {} + 2> /dev/null || true
END

# The servers get the model before the pages do, one at a time.
for server in $servers; do
  send_model $server && ssh root@$server "systemctl restart dynamesh &&
    curl -fs --retry 60 --retry-delay 1 --retry-all-errors http://$server:4303/ready" ||
    echo "$server lacks the new model. When it is back, deploy again." >&2
done

if [ -n "$1" ]; then
  ssh root@$web install -o my-app -m 400 /dev/stdin /var/lib/my-app.tar.gz < "$1"
  app restore /var/lib/my-app.tar.gz ${servers:+--without partitions} "${@:2}"
fi

ssh root@$web sh -e <<END
rm -f /var/lib/my-app.tar.gz
cp /opt/my-app/my-app.service /etc/systemd/system/
systemctl daemon-reload
systemctl enable my-app
systemctl restart my-app
curl -fs --retry 180 --retry-delay 1 --retry-all-errors http://127.0.0.1:3000/mesh/health ||
  { journalctl -u my-app -n 30; exit 1; }
END
