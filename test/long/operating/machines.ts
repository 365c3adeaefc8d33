/**
 * Machines for a page's commands: each is a folder and a loopback address. `ssh` and `scp` lead into
 * these folders, and `systemctl` only notes its words, so that {@link Machines.startUnits} can run
 * the units. Services run as `nobody`, so a wrong permission shows.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Shell } from '../../setup/followed-page.ts'
import { runCaddy, runNginx, type Proxy } from '../../setup/local-proxies.ts'

/** Moves the paths and the users of a text to the machine in `$ROOT`. */
const moved = String.raw`sed -E "s#(^|[ \"=])/(opt|etc|var)/#\1$ROOT/\2/#g; s/(-u |-o |User=)(dynamesh|my-app)/\1nobody/g"`

const programs: Readonly<Record<string, string>> = {
  ssh: `export ROOT="$MACHINES/\${1#root@}"; shift; cd "$ROOT"
if [ -e down ]; then echo 'ssh: No route to host' >&2; exit 255; fi
if [ "$*" = 'sh -e' ]; then ${moved} | sh -e; else sh -c "$(echo "$*" | ${moved})"; fi`,
  scp: String.raw`cp $(echo "$*" | sed -E "s#root@([0-9.]+):#$MACHINES/\1#")`,
  // All servers install the same tarball, so only the first one runs `npm install --prefix`.
  npm: `PATH="\${PATH#*:}"; first="$MACHINES/../first-install"
[ "$1 $2" = 'install --prefix' ] || exec npm "$@"
if [ -d "$first" ]; then cp -al "$first" "$3"; else npm "$@"; cp -al "$3" "$first"; fi`,
  systemctl: 'echo "$*" >> "$ROOT/systemctl.log"',
  useradd: 'true'
}

const proxies = {
  caddy: { file: 'Caddyfile', run: runCaddy },
  nginx: { file: 'nginx.conf', run: runNginx }
}

export type ProxyName = keyof typeof proxies

export class Machines {
  /** For the shell that runs the page's commands. */
  readonly variables: Readonly<Record<string, string>>
  /** By machine and name, such as `127.0.0.1 my-app`. */
  readonly units = new Map<string, Shell>()
  readonly #folder: string
  readonly #addresses: readonly string[]
  #proxy: Proxy | undefined

  constructor(folder: string, addresses: readonly string[]) {
    this.#folder = join(folder, 'machines')
    this.#addresses = addresses
    const bin = join(folder, 'bin')
    mkdirSync(bin)
    cpSync(process.execPath, join(bin, 'node'))
    for (const [name, script] of Object.entries(programs))
      writeFileSync(join(bin, name), `#!/bin/sh -e\n${script}\n`, { mode: 0o755 })
    this.variables = { MACHINES: this.#folder, PATH: `${bin}:${process.env['PATH']}` }
  }

  pathOn(address: string, path: string): string {
    return join(this.#folder, address, path)
  }

  /** Its units die, and `ssh` no longer reaches it. */
  async switchOff(address: string): Promise<void> {
    writeFileSync(this.pathOn(address, 'down'), '')
    for (const [name, unit] of this.units)
      if (name.startsWith(`${address} `)) await unit.stop('SIGKILL')
  }

  /** Kills what runs, and leaves empty machines. */
  async wipe(): Promise<void> {
    await Promise.all([...this.units.values()].map(unit => unit.stop('SIGKILL')))
    this.units.clear()
    await this.#proxy?.stop()
    rmSync(this.#folder, { recursive: true, force: true })
    for (const address of this.#addresses)
      for (const path of ['opt', 'etc/systemd/system', 'etc/caddy', 'etc/nginx', 'var/lib'])
        mkdirSync(join(this.#folder, address, path), { recursive: true })
  }

  /** Starts what `systemctl` has been told to start since the last call. */
  async startUnits(httpsPort: number): Promise<void> {
    for (const address of this.#addresses) {
      const root = join(this.#folder, address)
      const log = join(root, 'systemctl.log')
      const told = existsSync(log) ? readFileSync(log, 'utf8') : ''
      rmSync(log, { force: true })
      for (const [, name = ''] of told.matchAll(/^(?:enable --now|restart) (.+)$/gm)) {
        if (name === 'caddy' || name === 'nginx') await this.#startProxy(root, name, httpsPort)
        else {
          await this.units.get(`${address} ${name}`)?.stop('SIGTERM')
          this.units.set(`${address} ${name}`, this.#service(root, name))
        }
      }
    }
  }

  async #startProxy(root: string, name: ProxyName, port: number): Promise<void> {
    await this.#proxy?.stop()
    const [{ file, run }, folder] = [proxies[name], join(root, 'etc', name)]
    const configuration = readFileSync(join(folder, file), 'utf8')
    this.#proxy = await run(configuration, { folder, host: 'tasks.example', port })
  }

  #service(root: string, name: string): Shell {
    const file = join(root, `etc/systemd/system/${name}.service`)
    const env = { ...process.env, ROOT: root }
    const unit = execFileSync('sh', ['-c', `${moved} ${file}`], { env, encoding: 'utf8' })
    const all = (field: string): string[] =>
      [...unit.matchAll(new RegExp(`^${field}=(.*)$`, 'gm'))].map(([, value = '']) => value)
    const one = (field: string): string => all(field)[0] ?? assert.fail(`${name} lacks ${field}`)
    const script = [
      `install -d -o ${one('User')} ${root}/var/lib/${one('StateDirectory')}`,
      'set -a',
      ...all('EnvironmentFile').map(path => `. ${path}`),
      ...all('Environment'),
      `exec setpriv --reuid ${one('User')} --regid 65534 --clear-groups ${one('ExecStart')}`
    ]
    return new Shell(all('WorkingDirectory')[0] ?? '/', script.join('\n'), this.variables)
  }
}
