/**
 * Edge peers as processes behind a real nginx or Caddy with TLS, all on loopback. The proxies read
 * the files of `src/cli/deploy/`, in which only names, ports and paths are replaced. The edge peers
 * are the program in `dist/`.
 */
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once, type EventEmitter } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '../../src/cli/start/listen.ts'
import { authorityOf, issueTicket } from '../../src/entry/nodejs.ts'
import { PeerProcess } from './peer-process.ts'
import { deployFile, poll, samplesOf } from './scrape.ts'
import { runCommand } from './test-terminal.ts'

export const cluster = 'shop'
const loopback = '127.0.0.1'

export interface Edge {
  readonly process: PeerProcess
  readonly webSocketPort: number
  metrics(): Promise<Readonly<Record<string, number>>>
}

/**
 * Each is started once, with a ticket for the id that `dynamesh id` has printed. Resolves when they
 * form one ring.
 */
export async function startEdges(
  folder: string,
  key: string,
  count: number
): Promise<readonly Edge[]> {
  const ports = [...(await freePorts(loopback, 3 * count))]
  const edges: Edge[] = []
  for (let number = 1; number <= count; number++) {
    const [port = 0, webSocketPort = 0, metricsPort = 0] = ports.splice(0, 3)
    const data = join(folder, `edge${number}`)
    const peerId = (await runCommand(['id', '--data', data])).text.trim()
    writeFileSync(`${data}.ticket`, issueTicket(key, { cluster, peerId, role: 'replica' }))
    const flags = [
      '--authority',
      authorityOf(key),
      '--ticket-file',
      `${data}.ticket`,
      '--proxy',
      loopback
    ]
    const process = new PeerProcess({
      name: `edge${number}`,
      cluster,
      folder: data,
      port,
      webSocketPort,
      logFile: `${data}.log`,
      flags: [...flags, '--metrics-port', String(metricsPort)]
    })
    await process.start(edges[0]?.process.addresses('tcp'))
    const metrics = async () =>
      samplesOf(await (await fetch(`http://${loopback}:${metricsPort}/metrics`)).text())
    edges.push({ process, webSocketPort, metrics })
  }
  await allReady(edges)
  return edges
}

export async function allReady(edges: readonly Edge[]): Promise<void> {
  for (const { process, metrics } of edges)
    await poll(`${process.name} is ready, and reaches the others`, async () => {
      const [members, samples] = [await process.members(), await metrics()]
      const up = members.filter(({ status }) => status === 'up')
      return (
        up.length >= edges.length && samples['ready'] === 1 && samples['servers_unreachable'] === 0
      )
    })
}

export interface Site {
  /** Holds the proxy's own files, and the pages in `site/`. */
  readonly folder: string
  /** Stands for `shop.example`. */
  readonly host: string
  readonly port: number
  readonly edges: readonly Edge[]
}

export interface Proxy {
  /** The certificate that a client must trust. */
  readonly certificateFile: string
  stop(): Promise<void>
}

/** `edit` plants a mistake in the configuration. */
export function startNginx(
  { folder, host, port, edges }: Site,
  edit = (text: string): string => text
): Promise<Proxy> {
  const [certificateFile, keyFile] = [join(folder, 'fullchain.pem'), join(folder, 'privkey.pem')]
  const subject = [
    '-subj',
    `/CN=${host}`,
    '-addext',
    `subjectAltName=DNS:${host}`,
    '-out',
    certificateFile,
    '-keyout',
    keyFile
  ]
  execFileSync(
    'openssl',
    ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', ...subject],
    { stdio: 'pipe' }
  )
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    name => `${name}_temp_path ${folder}/${name};`
  )
  const text = replaced(edit(deployFile('nginx.conf')), [
    ['user www-data', `user ${userInfo().username}`],
    ['http {', `http { ${temporary.join(' ')}`],
    [/(\/run|\/var\/log\/nginx|\/etc\/ssl\/shop\.example)\//g, `${folder}/`],
    [
      /(?:server edge\d:4302(.*)\s+)+/g,
      edges.map(({ webSocketPort }) => `server ${loopback}:${webSocketPort}$1\n`).join('')
    ],
    ['listen 443', `listen ${loopback}:${port}`],
    ['wss://shop.example', `wss://${host}:${port}`],
    ['server_name shop.example', `server_name ${host}`],
    ['/srv/shop', join(folder, 'site')]
  ])
  const file = join(folder, 'nginx.conf')
  writeFileSync(file, text)
  return running(
    'nginx',
    ['-c', file, '-e', join(folder, 'error.log'), '-g', 'daemon off;'],
    { folder, port },
    certificateFile
  )
}

export async function startCaddy({ folder, host, port, edges }: Site): Promise<Proxy> {
  // Caddy issues the certificate itself, asks no authority for it, and leaves the machine's trust
  // alone.
  const local = [
    'admin off',
    'local_certs',
    'skip_install_trust',
    'auto_https disable_redirects',
    `default_bind ${loopback}`
  ]
  const [httpPort] = await freePorts(loopback, 1)
  const options = [
    ...local,
    `https_port ${port}`,
    `http_port ${httpPort}`,
    `log {\noutput file ${folder}/caddy.log\n}`
  ]
  const text = replaced(deployFile('Caddyfile'), [
    ['shop.example {', `${host} {`],
    [
      'edge1:4302 edge2:4302 edge3:4302',
      edges.map(({ webSocketPort }) => `${loopback}:${webSocketPort}`).join(' ')
    ],
    ['wss://shop.example', `wss://${host}:${port}`],
    ['/srv/shop', join(folder, 'site')]
  ])
  const file = join(folder, 'Caddyfile')
  writeFileSync(file, `{\n${options.join('\n')}\n}\n${text}`)
  return running(
    'caddy',
    ['run', '--config', file],
    { folder, port },
    join(folder, 'caddy/pki/authorities/local/root.crt')
  )
}

function replaced(
  text: string,
  changes: readonly (readonly [from: string | RegExp, to: string])[]
): string {
  return changes.reduce((before, [from, to]) => {
    assert.notEqual(
      before.replace(from, ''),
      before,
      `the configuration no longer has ${String(from)}`
    )
    return before.replace(from, to)
  }, text)
}

async function running(
  program: string,
  words: readonly string[],
  { folder, port }: Pick<Site, 'folder' | 'port'>,
  certificateFile: string
): Promise<Proxy> {
  mkdirSync(join(folder, 'site'), { recursive: true })
  const env = { ...process.env, XDG_DATA_HOME: folder, XDG_CONFIG_HOME: folder }
  const child = spawn(program, words, { env, stdio: ['ignore', 'ignore', 'pipe'] })
  let said = ''
  child.stderr.on('data', chunk => (said += String(chunk)))
  const ended = once(child, 'exit')
  // Not SIGKILL, which would leave the workers of nginx behind.
  const end = (): void => void child.kill('SIGTERM')
  const [events, endings]: [EventEmitter, readonly string[]] = [
    process,
    ['exit', 'SIGINT', 'SIGTERM', 'SIGHUP']
  ]
  for (const ending of endings) events.prependOnceListener(ending, end)
  await poll(`${program} listens`, () =>
    child.exitCode === null ? isListening(port) : assert.fail(`${program} ended: ${said}`)
  )
  return {
    certificateFile,
    stop: async () => {
      for (const ending of endings) events.off(ending, end)
      end()
      await ended
    }
  }
}

async function isListening(port: number): Promise<boolean> {
  const socket = connect(port, loopback)
  return once(socket, 'connect')
    .then(
      () => true,
      () => false
    )
    .finally(() => socket.destroy())
}
