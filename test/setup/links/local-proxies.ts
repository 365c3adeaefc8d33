/** A real nginx or Caddy with TLS on loopback, for a configuration like those of `src/cli/deploy/`. */
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once, type EventEmitter } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { poll } from '../poll.ts'
import { WatchedProcess } from '../processes/watched-process.ts'

const loopback = '127.0.0.1'

export interface ProxyPlace {
  /** Holds the proxy's own files, among them `users`. */
  readonly folder: string
  /** Stands for `tasks.example`. */
  readonly host: string
  readonly port: number
}

export interface Proxy {
  /** The certificate that a client must trust. */
  readonly certificateFile: string
  stop(): Promise<void>
}

export async function runNginx(
  configuration: string,
  { folder, host, port }: ProxyPlace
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
  const [httpPort] = await freePorts(loopback, 1)
  const text = replaced(configuration, [
    ['http {', `http { ${temporary.join(' ')}`],
    [
      / (\/run|\/var\/log\/nginx|\/etc\/ssl\/tasks\.example|\/etc\/nginx(?=\/users))\//g,
      ` ${folder}/`
    ],
    ['listen 80', `listen ${loopback}:${httpPort}`],
    ['listen 443', `listen ${loopback}:${port}`],
    [/tasks\.example/g, host]
  ])
  const file = join(folder, 'local.conf')
  writeFileSync(file, text)
  return running(
    'nginx',
    ['-c', file, '-e', join(folder, 'error.log'), '-g', 'daemon off;'],
    { folder, port },
    certificateFile
  )
}

export async function runCaddy(
  configuration: string,
  { folder, host, port }: ProxyPlace
): Promise<Proxy> {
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
  const text = replaced(configuration, [['tasks.example {', `${host} {`]])
  const file = join(folder, 'Caddyfile.local')
  writeFileSync(file, `{\n${options.join('\n')}\n}\n${text}`)
  return running(
    'caddy',
    ['run', '--config', file],
    { folder, port },
    join(folder, 'caddy/pki/authorities/local/root.crt')
  )
}

export function replaced(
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
  { folder, port }: Pick<ProxyPlace, 'folder' | 'port'>,
  certificateFile: string
): Promise<Proxy> {
  const env = { ...process.env, XDG_DATA_HOME: folder, XDG_CONFIG_HOME: folder }
  const child = spawn(program, words, { env, stdio: ['ignore', 'ignore', 'pipe'] })
  const proxy = new WatchedProcess(child)
  const ended = once(child, 'exit')
  // Not SIGKILL, which would leave the workers of nginx behind.
  const end = (): void => void child.kill('SIGTERM')
  const [events, endings]: [EventEmitter, readonly string[]] = [
    process,
    ['exit', 'SIGINT', 'SIGTERM', 'SIGHUP']
  ]
  for (const ending of endings) events.prependOnceListener(ending, end)
  await poll(`${program} listens`, () =>
    child.exitCode === null ? isListening(port) : assert.fail(`${program} ended: ${proxy.output}`)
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
