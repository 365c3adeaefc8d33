web=10.0.0.1
domain=tasks.example
# These two are for later, when the app gets more servers.
servers=''
network=10.0.0.0/24

# "app status" runs "dynamesh status" beside the app, and "on 10.0.0.2 status" on that server.
app() { run_as my-app $web "$@"; }
on() { run_as dynamesh "$@"; }
run_as() {
  ssh root@$2 "cd / && runuser -u $1 -- /opt/$1/node_modules/.bin/dynamesh" \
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
