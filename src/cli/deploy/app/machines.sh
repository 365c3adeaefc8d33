web=10.0.0.1
domain=tasks.example
# These three are for later, when the app grows.
machines=''
servers=''
network=10.0.0.0/24

# "app status" runs "dynamesh status" beside the app, and "on 10.0.0.2 status" on that server.
app() { run_as my-app ${TO:-$(running)} "$@"; }
on() { run_as dynamesh "$@"; }
running() {
  for one in $machines; do answers $one health && echo $one && return; done
  set -- $machines $web; echo $1
}
answers() {
  ssh root@$1 curl -fsm 5 "${@:3}" http://127.0.0.1:3000/mesh/$2 < /dev/null &> /dev/null
}
# The command gets the variables of the backup, which it needs while the app is stopped.
run_as() {
  ssh root@$2 "cd /; [ ! -f /etc/$1.env ] ||" \
    "eval \"\$(sed -En 's/^(DYNAMESH|AWS)_/export &/p' /etc/$1.env)\";" \
    "runuser -u $1 -- /opt/$1/node_modules/.bin/dynamesh" \
    "$(printf '%q ' "${@:3}") --data /var/lib/$1"
}

# "send_model 10.0.0.2" gives that server model.ts with its imports, as one file.
send_model() {
  code=$(node --input-type=module -e "
    const { build } = await import('vite')
    const options = { configFile: false, logLevel: 'error', build: { ssr: 'model.ts', write: false } }
    const { output } = await build({ ...options, ssr: { noExternal: true, external: ['dynamesh'] } })
    console.log(output[0].code)") &&
    echo "$code" | ssh root@$1 install -m 444 /dev/stdin /etc/dynamesh/model.mjs
}
