/**
 * Edge peers as processes behind a real nginx or Caddy with TLS, all on loopback. The proxies read
 * the files of `src/cli/deploy/`, with a folder of pages in place of the app server and its login.
 * The edge peers are the program in `dist/`.
 */
import { writeFileSync } from 'node:fs'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { authorityOf, issueTicket } from '../../../src/entry/nodejs.ts'
import { replaced, runCaddy, runNginx, type Proxy, type ProxyPlace } from './local-proxies.ts'
import { PeerProcess } from '../processes/peer-process.ts'
import { poll } from '../poll.ts'
import { deployFile, samplesOf } from '../scrape.ts'
import { runCommand } from '../processes/test-terminal.ts'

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

/** Its pages are in `site/` of its folder. */
export interface Site extends ProxyPlace {
  readonly edges: readonly Edge[]
}

const addressesOf = ({ edges }: Site): readonly string[] =>
  edges.map(({ webSocketPort }) => `${loopback}:${webSocketPort}`)

/** `edit` plants a mistake in the configuration. */
export function startNginx(site: Site, edit = (text: string): string => text): Promise<Proxy> {
  const servers = addressesOf(site).map(address => `server ${address}$1\n`)
  const text = replaced(edit(deployFile('nginx.conf')), [
    ['user www-data', `user ${userInfo().username}`],
    [/(?:server [\d.]+:4302(.*)\s+)+/g, servers.join('')],
    [/auth_basic.*/g, ''],
    ['proxy_pass http://127.0.0.1:3000', `root ${site.folder}/site`]
  ])
  return runNginx(text, site)
}

export function startCaddy(site: Site): Promise<Proxy> {
  const text = replaced(deployFile('Caddyfile'), [
    [/([\d.]+:4302 )+/, `${addressesOf(site).join(' ')} `],
    [/basicauth \{[^}]*\}/, ''],
    [/reverse_proxy 127\.0\.0\.1:3000 \{\n.*\s*\}/, `root * ${site.folder}/site\nfile_server`]
  ])
  return runCaddy(text, site)
}
