/** `dynamesh demo`: three servers and the page on one machine, to see the ring work. */
import process from 'node:process'
import { Demo } from '../dev/demo/demo.ts'
import { openBrowser } from '../dev/demo/browser.ts'
import { printLanInvite } from '../dev/demo/lan-invite.ts'
import { defaultPagePort } from '../dev/demo/page-port.ts'
import { usageError } from '../shell/invocation/arguments.ts'
import type { Command, Invocation } from '../shell/invocation/command.ts'
import { printableJson } from '../../store/support/escape.ts'
import { namedPath } from '../shell/terminal/named-file.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import { invocationText, shellQuoted, typedPath } from '../shell/invocation/invocation-text.ts'
import { commonFlags } from '../shell/invocation/shared-flags.ts'
import { shortPeer } from '../shell/report/short-peer.ts'
import { pairs, table } from '../shell/terminal/table.ts'
import { untilInterrupted, type Terminal } from '../shell/terminal/terminal.ts'

/** The most servers that a demo runs. Larger clusters are a matter for the simulator. */
const peersMax = 16
const demoFolderDefault = './dynamesh-demo'

export const demoCommand: Command = {
  name: 'demo',
  summary: 'Run servers and the page on this machine.',
  description: [
    'Starts servers as processes of their own and serves the page, in which every tab is a peer too. Runs until Ctrl-C, stops cleanly, and starts again with its data at the same addresses. A peer that dies is started again: try kill -9. To see a server hang, try kill -STOP, and wake it with kill -CONT.',
    "The page can stop and start each server but the last, through which new tabs join. A server that it has stopped stays down until you start it, or start the demo again. These controls need the demo's origin and its secret.",
    'It listens only on loopback, unless --lan is given. Without --lan, every program on this machine can get the secret.',
    'With --lan it listens on one TCP port of each private IPv4 address. That port serves the page, and a relay through which a phone reaches the other peers. The demo prints a link for each network, and the page shows the QR code under "Add a phone".',
    "Whoever has such a link can read and write everything, and stop servers. The address alone gives only static files. In a network that you do not trust, compare the certificate's fingerprint with the printed one.",
    'If a phone does not load the page, allow the port in the firewall, and check that the Wi-Fi is no guest network. Only Chromium is tested. Some versions of Safari do not apply the accepted certificate to WebSockets, and show the page without joining.'
  ],
  arguments: [],
  flags: {
    peers: {
      kind: 'integer',
      value: 'COUNT',
      min: 1,
      max: peersMax,
      help: 'Servers. Default: 3.'
    },
    data: {
      kind: 'text',
      value: 'FOLDER',
      help: `Folder for the data of all of them, the secret and the certificate. A new folder revokes the link. Default: ${demoFolderDefault}.`
    },
    cluster: { kind: 'text', value: 'NAME', help: 'Name of the cluster. Default: demo.' },
    port: {
      kind: 'integer',
      value: 'PORT',
      min: 0,
      max: 65_535,
      help: `Port of the page. Default: ${defaultPagePort}, or the next free one.`
    },
    serverless: {
      kind: 'switch',
      help: 'Run no servers: each browser stores everything, and edits wait at a relay, encrypted. Its mailbox is in the folder relay of --data.'
    },
    lan: {
      kind: 'switch',
      help: 'Serve the page to the local network too, over HTTPS, and print a QR code for a phone.'
    },
    open: { kind: 'switch', help: 'Open the page in the browser.' },
    ...commonFlags
  },
  examples: [
    ['dynamesh demo', 'three servers and the page'],
    ['dynamesh demo --peers 5 --open', 'five, and the page in the browser'],
    ['dynamesh demo --lan', 'a phone joins by a QR code'],
    ['dynamesh demo --lan --serverless', 'the same with no server that can read'],
    ['dynamesh demo --data /tmp/demo --port 9000', 'elsewhere']
  ],
  run: async (invocation, terminal) => {
    const folder = namedPath(terminal, invocation.text('data') ?? demoFolderDefault)
    const peers = invocation.switch('serverless') ? 0 : (invocation.number('peers') ?? 3)
    if (peers === 0 && (invocation.has('peers') || invocation.has('cluster')))
      throw usageError(
        '--serverless runs no servers, and names the cluster after its secret. Leave out --peers and --cluster.'
      )
    const demo = await Demo.start({
      folder,
      cluster: invocation.text('cluster') ?? 'demo',
      peers,
      isOnLan: invocation.switch('lan'),
      port: invocation.number('port'),
      note: text => terminal.note(text),
      signal: terminal.interrupted
    })
    try {
      await announce(demo, folder, invocation, terminal)
      await untilInterrupted(terminal)
    } finally {
      if (!invocation.switch('json')) terminal.note('stopping…')
      await demo.stop()
    }
    if (!invocation.switch('json'))
      terminal.note(
        `stopped; the data is kept in ${peers === 0 ? 'the browsers and in ' : ''}${typedPath(terminal.folder, folder)}`
      )
    return exitCode.ok
  }
}

/**
 * Prints that the demo is ready, and opens the browser if asked to. The demo keeps running if the
 * printing fails.
 */
async function announce(
  demo: Demo,
  folder: string,
  invocation: Invocation,
  terminal: Terminal
): Promise<void> {
  const isJson = invocation.switch('json')
  const { lanInvite } = demo
  await terminal
    .print(isJson ? readyJson(demo, folder) : readyText(demo, folder, terminal))
    .catch(() => {})
  if (!isJson && lanInvite !== undefined) await printLanInvite(lanInvite, terminal).catch(() => {})
  if (!invocation.switch('open') || demo.url === undefined) return
  const isOpen = await openBrowser(demo.url)
  if (!isOpen) terminal.note(`the browser could not be opened; go to ${demo.url}`)
}

/**
 * The output for `--json`. `demo.edges` are the demo's servers, each with the `plan` by which its
 * process is started.
 */
function readyJson(demo: Demo, folder: string): string {
  const peers = demo.edges.map(({ plan, pid, addresses }) => ({
    name: plan.name,
    peerId: plan.peerId,
    data: plan.data,
    pid,
    addresses
  }))
  const { url = null, cluster, lanInvite: lan } = demo
  return printableJson({ event: 'ready', url, data: folder, cluster, peers, lan })
}

function readyText(demo: Demo, folder: string, terminal: Terminal): string {
  if (demo.edges.length === 0)
    return `${pairs([['page', demo.url ?? '']])}\n\nTabs meet at a relay on this port, and each stores all keys. Edits wait there, encrypted:\nadd an item, close the tab, and open the page in another browser.\n\nCtrl-C stops the page and the relay.`
  const call = invocationText(terminal.environment, process.argv[1] ?? 'dynamesh', terminal.folder)
  const dataOf = (index: number): string =>
    shellQuoted(
      typedPath(terminal.folder, demo.edges[index % demo.edges.length]?.plan.data ?? folder)
    )
  const columns = [
    { title: 'PEER' },
    { title: 'ID' },
    { title: 'TCP', align: 'right' },
    { title: 'WEBSOCKET', align: 'right' },
    { title: 'PROCESS', align: 'right' }
  ] as const
  const rows = demo.edges.map(({ plan, pid }) => [
    plan.name,
    shortPeer(plan.peerId),
    String(plan.port),
    String(plan.webSocketPort),
    String(pid ?? '-')
  ])
  const head = pairs([
    ['page', demo.url ?? '(not built)'],
    ['cluster', demo.cluster],
    ['data', `${typedPath(terminal.folder, folder)} (kept when the demo stops)`]
  ])
  const tries = [
    `${call} put hello --value world --data ${dataOf(0)}`,
    `${call} get hello --data ${dataOf(1)}`,
    `${call} ring --data ${dataOf(0)}`
  ]
  return `${head}\n\n${table(columns, rows)}\n\nTry, in another terminal in this folder:\n${tries.map(line => `  ${line}`).join('\n')}\n\nCtrl-C stops everything.`
}
