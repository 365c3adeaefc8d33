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
backup_of() {
  on $1 backup /var/lib/dynamesh/last.backup >&2 && ssh root@$1 cat /var/lib/dynamesh/last.backup
}
# tar ends with 1 if a folder has changed while it was read, as during an upload.
uploads() {
  ssh root@$web "tar -cz -C /var/lib/my-app --exclude=.drafts --exclude=.parts . || [ \$? = 1 ]"
}

for server in $servers; do save $server.backup backup_of $server; done
save uploads.tar.gz uploads
save users ssh root@$web cat /etc/$proxy/users
[ -z "$failed" ] || { echo "Not saved:$failed" >&2; exit 1; }
