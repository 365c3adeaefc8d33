/**
 * Machines on which a page's commands run as they are printed. Each is a network namespace with its
 * own `/etc`, `/opt`, `/run`, `/var/lib` and `/var/log`, and so with its own users. `ssh` and `scp`
 * lead into them, and `systemctl` runs their units. This process is the operator, and the router.
 *
 *     devices 192.168.1.2 ── this process, 10.0.0.254 ── machines 10.0.0.n
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { cpSync, globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ensureBrowser } from '../../setup/browser.ts'

export const router = '10.0.0.254'
/** A public address that a host can lead to any machine. */
export const floating = '10.0.0.100'

const programs: Readonly<Record<string, string>> = {
  ssh: `address=\${1#root@}; shift; export ROOT="$MACHINES/$address"
if [ ! -e "$ROOT/on" ]; then echo 'ssh: No route to host' >&2; exit 255; fi
exec ip netns exec "$address" sh -ec '
  for path in etc opt run var/lib var/log; do mount --bind "$ROOT/$path" /$path; done
  cd /; exec sh -c "$1"' sh "$*"`,
  scp: `ssh "\${2%%:*}" "cat > \${2#*:}$(basename "$1")" < "$1"`,
  // The machines reach no registry, so `run.ts` has made their two installs beforehand.
  npm: `PATH="\${PATH#*:}"
case "$*" in
  'ci --prefix '*' --omit=dev') cmp "$3/package-lock.json" "$MACHINES/../ci/package-lock.json";;
  'install --prefix '*.tgz) cmp "$4" "$MACHINES/../ci/vendor/dynamesh.tgz"; mkdir -p "$3";;
  *) exec npm "$@";;
esac
[ -d "$3/node_modules" ] || cp -al "$MACHINES/../$1/node_modules" "$ROOT$3/"`,
  journalctl: 'tail -n "$4" "/var/log/$2.log"',
  systemctl: `for name; do :; done; pid=/run/$name.unit
field() { sed -n "s/^$1=//p" /etc/systemd/system/$name.service; }
stop() {
  [ -f $pid ] || return 0
  kill -$1 -$(cat $pid) || true
  while kill -0 $(cat $pid) 2> /dev/null; do sleep 0.05; done
  rm $pid
}
start() {
  user=$(field User); file=$(field EnvironmentFile); folder=$(field WorkingDirectory)
  [ -z "$(field StateDirectory)" ] || install -d -m 700 -o $user /var/lib/$(field StateDirectory)
  set -a; HOME=/nonexistent; eval "$(field Environment)"
  case $file in -*) [ ! -f \${file#-} ] || . \${file#-};; ?*) . $file;; esac
  cd \${folder:-/}
  eval "setsid setpriv --reuid $user --regid $user --clear-groups $(field ExecStart) &" \\
    < /dev/null >> /var/log/$name.log 2>&1
  echo $! > $pid
}
case "$1 $2" in
  restart*|'enable --now') stop TERM; start;;
  stop*) stop TERM;;
  'kill --signal=KILL') stop KILL;;
  enable*|daemon-reload*) ;;
  *) echo "systemctl: $* is not known" >&2; exit 1;;
esac`
}

/** What the packages of the proxies bring. Caddy asks no authority for its certificate. */
const proxyFiles: Readonly<Record<string, string>> = {
  'systemd/system/nginx.service': "User=root\nExecStart=nginx -g 'daemon off;'",
  'systemd/system/caddy.service': `User=root
Environment=XDG_DATA_HOME=/var/lib XDG_CONFIG_HOME=/var/lib
ExecStart=caddy run --adapter caddyfile --config /etc/caddy/local`,
  'caddy/local': `{
admin off
local_certs
skip_install_trust
pki {
ca local {
root {
cert /etc/ssl/tasks.example/fullchain.pem
key /etc/ssl/tasks.example/privkey.pem
}
}
}
}
import Caddyfile`
}

export class Machines {
  /** For the shell that runs the page's commands. */
  readonly variables: Readonly<Record<string, string>>
  /** Starts Chromium among the devices. */
  readonly browserProgram: string
  readonly #folder: string
  readonly #hosts: string
  #made = 0

  /** The domain leads to `web`. */
  constructor(folder: string, web: string) {
    assert.equal(
      process.ppid,
      1,
      'This changes the network: start it by npm run long -- production.'
    )
    this.#folder = folder
    this.#hosts = `127.0.0.1 localhost\n${web} tasks.example\n${router} s3.example\n`
    const [bin, machines] = [join(folder, 'bin'), join(folder, 'machines')]
    for (const path of [bin, machines]) mkdirSync(path)
    cpSync(process.execPath, join(bin, 'node'))
    const chromium = `exec ip netns exec devices '${ensureBrowser()}' "$@"`
    for (const [name, script] of Object.entries({ ...programs, 'on-device': chromium }))
      writeFileSync(join(bin, name), `#!/bin/sh -e\n${script}\n`, { mode: 0o755 })
    this.browserProgram = join(bin, 'on-device')
    this.variables = { MACHINES: machines, PATH: `${bin}:${process.env['PATH']}` }
    this.#writeNames(folder)
    // The devices can reach every machine, so nothing but the app keeps them at its address.
    this.#shell(`mount -t tmpfs tmpfs /run
      for file in hosts resolv.conf; do [ ! -e /etc/$file ] || mount --bind $file /etc/$file; done
      ip link set lo up
      ip link add name private type bridge
      ip address add ${router}/24 dev private
      ip link set private up
      echo 1 > /proc/sys/net/ipv4/ip_forward
      ${cable('devices', '192.168.1.2')}
      ip address add 192.168.1.1/24 dev to-devices
      ip -n devices route add 10.0.0.0/24 via 192.168.1.1`)
  }

  pathOn(address: string, path: string): string {
    return join(this.#folder, 'machines', address, path)
  }

  /** Puts an empty machine at an address that has none, or one that is switched off. */
  add(address: string): void {
    const root = `machines/${++this.#made}`
    this.#shell(`mkdir ${root}; ln -sfn ${this.#made} machines/${address}; cd ${root}
      mkdir -p etc changes work opt run var/lib/nginx var/log/nginx
      mount -t overlay overlay -o lowerdir=/etc,upperdir=changes,workdir=work etc
      mkdir -p etc/systemd/system etc/caddy; cp -r ../../tls etc/ssl/tasks.example
      rm -f etc/hosts etc/resolv.conf
      ${cable(address, address)}
      ip link set to-${address} master private
      ip -n ${address} route add 192.168.1.0/24 via ${router}
      ip -n ${address} address add ${floating}/32 dev lo
      touch on`)
    this.#writeNames(this.pathOn(address, 'etc'))
    for (const [path, text] of Object.entries(proxyFiles))
      writeFileSync(this.pathOn(address, `etc/${path}`), `${text}\n`)
  }

  float(to: string): void {
    this.#shell(`ip route replace ${floating}/32 via ${to}`)
  }

  /** As at a power cut, the cable goes first, so that no connection is closed. */
  switchOff(address: string): void {
    this.#shell(`rm machines/${address}/on; ip link delete to-${address}
      for pid in $(ip netns pids ${address}); do kill -KILL $pid || true; done
      ip netns delete ${address}`)
  }

  /** The end of each unit's log. */
  logs(): string {
    return globSync('machines/[0-9]{,[0-9]}/var/log/{*.log,nginx/error.log}', { cwd: this.#folder })
      .map(path => `${path}:\n${readFileSync(join(this.#folder, path), 'utf8').slice(-2500)}`)
      .join('\n')
  }

  #writeNames(folder: string): void {
    writeFileSync(join(folder, 'hosts'), this.#hosts)
    writeFileSync(join(folder, 'resolv.conf'), 'nameserver 127.0.0.1\n')
  }

  #shell(script: string): void {
    execFileSync('sh', ['-ec', script], { cwd: this.#folder, stdio: 'pipe' })
  }
}

/** A machine that replaces another keeps its hardware address, so nobody has to forget that. */
function cable(name: string, address: string): string {
  const bytes = address.split('.').map(byte => Number(byte).toString(16))
  return `ip netns add ${name}
    ip link add name to-${name} type veth peer name eth0 address 2:0:${bytes.join(':')} netns ${name}
    ip -n ${name} address add ${address}/24 dev eth0
    ip link set to-${name} up
    for link in lo eth0; do ip -n ${name} link set $link up; done`
}
