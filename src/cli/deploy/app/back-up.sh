# Saves the app and each server in backups/DATE, and fails with the names of what it could not save.
# Its arguments go to the app's backup, as in: bash back-up.sh --without uploads
# Set ConnectTimeout 20 and ServerAliveInterval 20 in ~/.ssh/config, so that a machine that hangs
# does not hold this up.
# cron starts in another folder.
cd "$(dirname "$0")" && . ./machines.sh || exit
folder=backups/$(date +%F)
mkdir -p -m 700 $folder || exit
failed=

# A machine that is down must neither stop the others nor leave half a file.
# The exit code 65 says that the file is sound, but lacks something, so it is kept.
save() {
  "${@:2}" > $folder/.part
  case $? in
    0) mv $folder/.part $folder/$1 ;;
    65) mv $folder/.part $folder/$1; false ;;
    *) false ;;
  esac || failed+=" $1"
  rm -f $folder/.part
}

for server in $servers; do save $server.backup on $server backup - --without partitions; done
# The app comes last, so that the backup has the photo of every task.
save app.tar.gz app backup - ${servers:+--without partitions} "$@"
[ -z "$failed" ] || { echo "Not saved, or not whole:$failed" >&2; exit 1; }
