# Saves the app and each server in backups/DATE, and fails with the names of what it could not save.
# Set ConnectTimeout 20 and ServerAliveInterval 20 in ~/.ssh/config, so that a machine that hangs
# does not hold this up.
# cron starts in another folder.
cd "$(dirname "$0")" && . ./machines.sh || exit
folder=backups/$(date +%F)
mkdir -p -m 700 $folder || exit
failed=

# A machine that is down must neither stop the others nor leave half a file.
save() {
  "${@:2}" > $folder/.part && mv $folder/.part $folder/$1 || failed+=" $1"
  rm -f $folder/.part
}

for server in $servers; do save $server.backup on $server backup -; done
# The app comes last, so that the backup has the photo of every task.
save app.tar.gz app backup -
[ -z "$failed" ] || { echo "Not saved:$failed" >&2; exit 1; }
