/**
 * `npm run long -- deployment [prometheus service container relay compose]`: the files of
 * `src/cli/deploy/` with the real tools.
 *
 * For Linux, as root. On Debian: `apt-get install prometheus buildah systemd`. `docker-compose`
 * must be of version 2 or later, and needs no engine. No image is downloaded.
 */
import assert from 'node:assert/strict'
import { execFileSync, spawn, type ChildProcess, type SpawnOptions } from 'node:child_process'
import { once } from 'node:events'
import {
  chmodSync,
  chownSync,
  cpSync,
  existsSync,
  mkdirSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { dirname, join } from 'node:path'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { createInvite, createPeer, text } from '../../../src/entry/nodejs.ts'
import { createSecret } from '../../../src/platforms/secret.ts'
import { newFolder } from '../../setup/folders.ts'
import { poll } from '../../setup/poll.ts'
import { RunningPeer } from '../../setup/processes/program-process.ts'
import { runCommand } from '../../setup/processes/test-terminal.ts'
import { installProject, run, type InstalledProject } from '../../setup/installed.ts'
import { projectFolder, readText } from '../../setup/project.ts'
import { deployFile, scrape, urlOf } from '../../setup/scrape.ts'

const folder = newFolder('deployment')
const children: ChildProcess[] = []
const user = 1000
let project: InstalledProject | undefined
chmodSync(folder, 0o755)
process.on('exit', () => {
  for (const child of children) child.kill()
  project?.dispose()
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
})

const output = (program: string, ...words: readonly string[]): string =>
  execFileSync(program, words, { encoding: 'utf8', stdio: 'pipe' }).trim()
const isOk = (url: string): Promise<boolean> =>
  fetch(url).then(
    ({ ok }) => ok,
    () => false
  )

function background(
  program: string,
  words: readonly string[],
  options: SpawnOptions = {}
): ChildProcess {
  const child = spawn(program, words, { stdio: ['ignore', 'pipe', 'inherit'], ...options })
  children.push(child)
  return child
}

function saved(name: string, text: string): string {
  writeFileSync(join(folder, name), text)
  return join(folder, name)
}

function usersFolder(name: string): string {
  mkdirSync(join(folder, name), 0o700)
  chownSync(join(folder, name), user, user)
  return join(folder, name)
}

async function prometheus(): Promise<void> {
  const rules = join(projectFolder, 'src/cli/deploy/alerts.yml')
  console.log(output('promtool', 'check', 'rules', rules))
  console.log(output('promtool', 'test', 'rules', join(import.meta.dirname, 'alert-tests.yml')))
  const flags = ['--cluster', 'shop', '--metrics-port', '0']
  const first = new RunningPeer(join(folder, 'first'), flags)
  children.push(first.child)
  const second = new RunningPeer(join(folder, 'second'), [
    ...flags,
    '--join',
    (await first.addresses())[0] ?? ''
  ])
  children.push(second.child)
  await first.knows([second])
  execFileSync('promtool', ['check', 'metrics'], { input: await scrape(first) })
  const targets = [(await urlOf(first)).host, (await urlOf(second)).host]
  const config = {
    global: { scrape_interval: '1s', evaluation_interval: '1s' },
    rule_files: [rules],
    scrape_configs: [{ job_name: 'dynamesh', static_configs: [{ targets }] }]
  }
  const host = `127.0.0.1:${(await freePorts('127.0.0.1', 1)).join()}`
  const server = background('prometheus', [
    `--config.file=${saved('prometheus.yml', JSON.stringify(config))}`,
    `--storage.tsdb.path=${join(folder, 'series')}`,
    `--web.listen-address=${host}`,
    '--log.level=error'
  ])
  await poll('Prometheus', () => isOk(`http://${host}/-/ready`))
  const hasData = (query: string): Promise<void> =>
    poll(query, async () => {
      await runCommand([
        'put',
        'key',
        '--value',
        'value',
        '--w',
        '1',
        '--r',
        '1',
        '--data',
        first.data
      ])
      const reply = await fetch(`http://${host}/api/v1/query?query=${encodeURIComponent(query)}`)
      const { data } = (await reply.json()) as { data: { result: { value: [number, string] }[] } }
      return data.result.some(({ value }) => value[1] !== 'NaN')
    })
  const { panels } = JSON.parse(deployFile('dashboard.json')) as {
    panels: { targets: { expr: string }[] }[]
  }
  const shown = panels
    .flatMap(panel => panel.targets)
    .map(({ expr }) => expr.replaceAll('$instance', '.+').replaceAll('$__rate_interval', '1m'))
  const measured = [...deployFile('alerts.yml').matchAll(/expr: (.+) (?:==|<|>) [\d.]+$/gm)].map(
    ([, withoutThreshold = '']) => withoutThreshold
  )
  for (const query of [...shown, ...measured]) await hasData(query)
  await second.stop('SIGKILL')
  for (const name of ['DynameshDown', 'DynameshServerUnreachable'])
    await hasData(`ALERTS{alertname="${name}"}`)
  server.kill()
  await Promise.all([once(server, 'exit'), first.stop()])
  console.log(
    `prometheus: the metrics pass promtool; ${shown.length} dashboard queries and ${measured.length} rules have data; a kill makes two alerts pending`
  )
}

async function service(): Promise<void> {
  project ??= installProject()
  chmodSync(dirname(project.folder), 0o755)
  const { folder: installed } = project
  const state = usersFolder('state')
  const moved = (text: string): string =>
    text
      .replaceAll('/opt/dynamesh', installed)
      .replaceAll('/etc/dynamesh', folder)
      .replaceAll('/var/lib/dynamesh', state)
  const unit = moved(deployFile('dynamesh.service'))
  assert.deepEqual(run(folder, 'systemd-analyze', ['verify', saved('dynamesh.service', unit)]), {
    exitCode: 0,
    stdout: '',
    stderr: ''
  })
  saved(
    'config.json',
    moved(/^echo '(.*)'/m.exec(readText('docs/operating/servers.md'))?.[1] ?? '')
  )
  chownSync(saved('secret', createSecret()), user, user)
  chmodSync(join(folder, 'secret'), 0o400)
  cpSync(process.execPath, join(folder, 'node'))
  const [program = '', ...words] = /^ExecStart=(.*)$/m.exec(unit)?.[1]?.split(' ') ?? []
  const child = background(program, [...words, '--port', '0', '--ws-port', '0'], {
    uid: user,
    gid: user,
    cwd: '/',
    env: { PATH: folder }
  })
  await poll('/ready', () => isOk('http://127.0.0.1:4303/ready'))
  child.kill('SIGTERM')
  assert.deepEqual(await once(child, 'exit'), [0, null])
  console.log(
    'service: systemd-analyze has no complaint; ExecStart gets ready as an unprivileged user, and exits with 0 on SIGTERM'
  )
}

/**
 * What the recipe needs of `node:26-slim`, from this machine: Node.js, npm, a shell, their
 * libraries and the user `node`.
 */
function baseFiles(tarball: string): string {
  const root = join(folder, 'base')
  const copy = (from: string, to = from): void =>
    cpSync(realpathSync(from), join(root, to), { recursive: true })
  const tools = ['/bin/sh', '/bin/mkdir', '/bin/chown', '/usr/bin/env']
  for (const file of new Set([
    ...tools,
    ...(output('ldd', process.execPath, ...tools).match(/\/\S+(?= \()/g) ?? [])
  ]))
    copy(file)
  copy(process.execPath, '/bin/node')
  copy(join(realpathSync(output('which', 'npm')), '../..'), '/npm')
  copy(tarball, '/dynamesh.tgz')
  symlinkSync('/npm/bin/npm-cli.js', join(root, 'bin/npm'))
  mkdirSync(join(root, 'etc'))
  saved('base/etc/passwd', `root:x:0:0::/:/bin/sh\nnode:x:${user}:${user}::/:/bin/sh\n`)
  saved('base/etc/group', `root:x:0:\nnode:x:${user}:\n`)
  return root
}

const store = [
  '--root',
  join(folder, 'images'),
  '--runroot',
  join(folder, 'running'),
  '--storage-driver',
  'vfs'
]
const buildah = (...words: readonly string[]): string => output('buildah', ...store, ...words)

function commitBaseImage(tarball: string): void {
  const base = buildah('from', 'scratch')
  buildah('copy', base, baseFiles(tarball), '/')
  // The install of the project has filled npm's cache, so a build needs no network.
  const variables = [
    'PATH=/bin:/usr/bin',
    'npm_config_offline=true',
    'npm_config_cache=/cache',
    `npm_config_registry=${output('npm', 'config', 'get', 'registry')}`
  ]
  buildah('config', ...variables.map(each => `--env=${each}`), base)
  buildah('commit', '--rm', '--format=docker', base, 'base')
}

interface ImageConfig {
  readonly Entrypoint: readonly string[]
  readonly Healthcheck?: { readonly Test: readonly string[] }
}

/** `recipe` is the folder of a Dockerfile in the installed package. */
function buildImage(tag: string, recipe: string): ImageConfig {
  project ??= installProject()
  if (!existsSync(join(folder, 'base'))) commitBaseImage(project.tarball)
  buildah(
    'build',
    '--isolation=chroot',
    '--format=docker',
    '--pull-never',
    `--tag=${tag}`,
    '--build-arg=BASE=localhost/base',
    '--build-arg=PACKAGE=/dynamesh.tgz',
    `--volume=${output('npm', 'config', 'get', 'cache')}:/cache`,
    join(project.folder, 'node_modules/dynamesh', recipe)
  )
  const image = JSON.parse(buildah('inspect', '--type=image', tag)) as {
    Docker: { config: ImageConfig }
  }
  return image.Docker.config
}

async function container(): Promise<void> {
  const config = buildImage('edge', 'src/cli/deploy')
  const { Test: healthCheck } = config.Healthcheck ?? assert.fail('the image has no health check')
  const inside = [
    'run',
    '--isolation=chroot',
    `--volume=${usersFolder('volume')}:/data`,
    `--env=DYNAMESH_SECRET=${createSecret()}`,
    buildah('from', '--pull-never', 'edge'),
    '--'
  ]
  const checkHealth = (): string => buildah(...inside, ...healthCheck.slice(1))
  assert.equal(buildah(...inside, 'node', '-p', 'process.getuid()'), String(user))
  for (const isFirst of [true, false]) {
    assert.throws(checkHealth)
    const child = background('buildah', [
      ...store,
      ...inside,
      ...config.Entrypoint,
      '--cluster',
      'shop',
      '--port',
      '0',
      '--ws-port',
      '0',
      '--json'
    ])
    let printed = ''
    child.stdout?.on('data', chunk => (printed += String(chunk)))
    await poll('the peer', () => printed.includes('"pid"'))
    try {
      checkHealth()
      if (isFirst) buildah(...inside, 'dynamesh', 'put', 'hello', '--value', 'world')
      assert.equal(buildah(...inside, 'dynamesh', 'get', 'hello'), 'world')
    } finally {
      process.kill(Number(/"pid":(\d+)/.exec(printed)?.[1]), 'SIGTERM')
    }
    assert.deepEqual(await once(child, 'exit'), [0, null])
  }
  console.log(
    'container: built; runs unprivileged; healthy only while the peer runs; exits with 0 on SIGTERM; the volume keeps a value'
  )
}

/** Ada leaves an edit in the first container, and Ben finds it in a second one on that volume. */
async function relay(): Promise<void> {
  const { Entrypoint } = buildImage('relay', 'src/cli/deploy/relay')
  const [port = 0] = await freePorts('127.0.0.1', 1)
  const url = `http://127.0.0.1:${port}`
  const invite = createInvite({ relays: url })
  const start = (volume: string): readonly string[] => [
    ...store,
    'run',
    '--isolation=chroot',
    `--volume=${volume}:/data`,
    `--env=PORT=${port}`,
    buildah('from', '--pull-never', 'relay'),
    '--',
    ...Entrypoint,
    '--json'
  ]

  // Some hosts mount a new volume for root.
  mkdirSync(join(folder, 'roots-volume'), 0o755)
  const refused = run(folder, 'buildah', start(join(folder, 'roots-volume')))
  assert.notEqual(refused.exitCode, 0)
  assert.match(refused.stderr, /\/data\/mailboxes cannot be made/)

  const volume = usersFolder('relay-volume')
  for (const isFirst of [true, false]) {
    const child = background('buildah', start(volume))
    let printed = ''
    child.stdout?.on('data', chunk => (printed += String(chunk)))
    await poll('the relay', () => printed.includes('"event":"metrics"'))
    const pid = firstProcess(child.pid ?? assert.fail())
    const peer = await createPeer({ ...invite, mailbox: true, storage: 'memory', listen: [] })
    try {
      assert.equal(statSync(`/proc/${pid}`).uid, user)
      assert.equal(await isOk(`${url}/health`), true)
      assert.equal(await isOk(`${url}/metrics`), false)
      assert.equal(await isOk('http://127.0.0.1:4311/metrics'), true)
      const items = peer.collection('items', { of: text() })
      if (isFirst) await items.put('tea', 'green')
      await poll('the mailbox', () => peer.status().mailboxes?.[0]?.state === 'synced')
      assert.deepEqual(await items.keys(), ['tea'])
      await poll('the WebSocket', () => peer.status().relays?.[0]?.connected === true)
    } finally {
      // The peer is still connected, which must not hold the relay up.
      process.kill(pid, 'SIGTERM')
    }
    assert.deepEqual(await once(child, 'exit'), [0, null])
    await peer.stop()
  }
  console.log(
    "relay: built; runs unprivileged on PORT; its metrics are private; exits with 0 on SIGTERM; the volume keeps an edit; a volume of root's is named"
  )
}

/** The process that an engine would signal: the first below buildah's own. */
function firstProcess(pid: number): number {
  const child = Number(output('pgrep', '--parent', String(pid)))
  return output('ps', '-o', 'args=', String(child)).startsWith('buildah')
    ? firstProcess(child)
    : child
}

interface ComposeModel {
  readonly services: Readonly<
    Record<
      string,
      {
        command?: string[]
        ports?: unknown
        networks?: { default: { ipv4_address: string } }
        volumes: { source: string; target: string }[]
      }
    >
  >
  readonly networks: {
    readonly default: { readonly ipam: { readonly config: readonly { readonly subnet: string }[] } }
  }
}

/**
 * Compose reads the file. The commands of its edge peers then run as processes, at once and with
 * ports in place of their names.
 */
async function compose(): Promise<void> {
  const printed = async (...words: readonly string[]): Promise<string> =>
    (await runCommand(words)).text.trim()
  const keyFile = join(folder, 'shop.key')
  saved(
    '.env',
    `PACKAGE=https://files.example/dynamesh.tgz\nAUTHORITY=${await printed('key', keyFile)}\n`
  )
  const file = saved('compose.yaml', deployFile('compose.yaml'))
  const { services, networks } = JSON.parse(
    output('docker-compose', '--file', file, 'config', '--format', 'json')
  ) as ComposeModel
  const names = Object.keys(services).filter(name => name !== 'proxy')
  const [, edit = ''] = /^# +sed -i '(.*)' Caddyfile/m.exec(deployFile('compose.yaml')) ?? []
  assert.deepEqual(
    output('sed', edit, saved('Caddyfile', deployFile('Caddyfile'))).match(/[\d.]+(?=:4302)/g),
    names.map(name => services[name]?.networks?.default.ipv4_address)
  )
  const ports = await freePorts('127.0.0.1', names.length)
  const starts: (() => RunningPeer)[] = []
  for (const [index, name] of names.entries()) {
    const { command = [], ports: published, volumes } = services[name] ?? assert.fail(name)
    assert.equal(published, undefined)
    assert.ok(command.includes(`--proxy=${networks.default.ipam.config[0]?.subnet}`))
    const source = (target: string): string =>
      volumes.find(each => each.target === target)?.source ?? assert.fail(target)
    const [data, tickets] = [join(folder, source('/data')), source('/ticket')]
    const peerId = await printed('id', '--data', data)
    mkdirSync(tickets, { recursive: true })
    writeFileSync(
      join(tickets, 'edge.ticket'),
      await printed('ticket', peerId, '--cluster=shop', '--key-file', keyFile, '--role=replica')
    )
    const words = command.map(word =>
      word
        .replace('=/ticket/', `=${tickets}/`)
        .replace(
          /(\w+)\/tcp\/4301/,
          (_, host: string) => `localhost/tcp/${ports[names.indexOf(host)]}`
        )
    )
    starts.push(() => new RunningPeer(data, words, undefined, ports[index]))
  }
  const peers = starts.map(start => start())
  children.push(...peers.map(({ child }) => child))
  for (const peer of peers) await peer.knows(peers.filter(other => other !== peer))
  for (const peer of peers) assert.equal(await peer.stop(), 0)
  console.log(
    'compose: the file is valid; the commands of its edge peers form one cluster at their first start'
  )
}

const checks: Readonly<Record<string, () => Promise<void>>> = {
  prometheus,
  service,
  container,
  relay,
  compose
}
for (const name of process.argv.length > 2 ? process.argv.slice(2) : Object.keys(checks))
  await (checks[name] ?? assert.fail(`the checks are: ${Object.keys(checks).join(', ')}`))()
