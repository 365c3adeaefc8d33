/**
 * `dynamesh browse`: serves a web page on this machine, in which an operator looks at the data.
 * There are two pages. The *console* runs no peer, and sends its questions to this command, which
 * reads and writes the cluster for it. The *peer page* is given the cluster's credentials, and
 * joins as a peer itself. Both prove themselves to this command by a token in their link.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { issueTicket } from '../../platforms/nodejs/authority.ts'
import { joinedPeer, leave } from '../access/client-peer.ts'
import { clusterOptions, hasInvite } from '../access/cluster-options.ts'
import { withAccess } from '../access/open-access.ts'
import { clusterKey, credentialOptions } from '../access/secrets.ts'
import { consoleAnswer, type Change } from '../console/routes.ts'
import { pageAddresses, peerPageAnswer, type Browsed } from '../console/browse-routes.ts'
import { pageFolder } from '../dev/demo/page-folder.ts'
import { openPageServer } from '../dev/demo/page-port.ts'
import { requireToken, createToken, type BrowseAnswer } from '../console/bearer-token.ts'
import { usageError } from '../shell/invocation/arguments.ts'
import type { Command, Invocation } from '../shell/invocation/command.ts'
import { accessFlags, commonFlags } from '../shell/invocation/shared-flags.ts'
import { modelFlags, modelOf } from '../data/model/load-model.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import { printableJson } from '../../store/support/escape.ts'
import { untilInterrupted, type Terminal } from '../shell/terminal/terminal.ts'

export const browseCommand: Command = {
  name: 'browse',
  summary: 'Look at the data of an app in a browser, and edit it.',
  description: [
    'Serves a console to this machine only, and prints its link. It shows each list as a table, finds an id, and lists the stuck actions. With --model, entries are read as the app reads them.',
    "It only reads, unless --edit is given. It then adds, edits and deletes the entries of the model's collections, and retries or abandons actions. Each change is printed.",
    'A table follows changes within three seconds. The console knows the names of up to 50,000 lists. It reads them at its start, and when you press "Read again".',
    'The collection\'s schema checks each edit. Use "Edit as JSON" for what a field of the form cannot say, such as null in place of a text. A collection with a codec is always edited as JSON. Deleting an entry leaves its files.',
    'Internal keys, plain keys, and lists that the model does not open cannot be edited. Nor can an entry that the model cannot read or that JSON would change, such as one with a Date, but you can delete it. Accounts and jobs cannot be opened, because they may have tokens and secret links.',
    "The link has an access token, which is new for each run. The console's page gets neither the cluster's key nor a ticket, and other sites cannot use the port. The console refuses a proxy, so from another machine, forward the port by SSH, with the same number at both ends.",
    "With --join, and with none of --model, --edit and --console, the link opens another page, which joins the cluster as a peer. So the browser must reach a server's WebSocket address. The page shows siblings, members and its own outbox, and can write, merge and delete plain values. It never becomes an owner, and keeps no data on the disk.",
    "That page gets the cluster's secret, or with --key-file a ticket for all keys. It fetches them from this command, and they are not in the link. So the link lets a user of this machine read and write everything, but opens nothing once the command has ended."
  ],
  arguments: [],
  flags: {
    ...modelFlags,
    edit: { kind: 'switch', help: 'Let the console write.' },
    console: { kind: 'switch', help: 'With --join, serve the console also without a model.' },
    ...accessFlags,
    port: {
      kind: 'integer',
      value: 'PORT',
      min: 0,
      max: 65_535,
      help: 'Port of the page. Default: a free one.'
    },
    ...commonFlags
  },
  examples: [
    ['dynamesh browse --data data --model model.ts', 'the app that runs on this folder'],
    ['dynamesh browse --data data --model model.ts --edit', 'the same, to correct an entry'],
    [
      'dynamesh browse --cluster shop --join ADDR --secret-file shop.secret',
      'a cluster with a secret'
    ],
    [
      'dynamesh browse --cluster shop --join https://shop.example --key-file shop.key',
      'one with an authority'
    ]
  ],
  run: async (invocation, terminal) => {
    // The peer page is served for `--join`, unless an invite is given or a flag asks for the
    // console.
    const isPeer =
      invocation.has('join') &&
      !hasInvite(invocation, terminal) &&
      !['model', 'data'].some(flag => invocation.has(flag)) &&
      !['edit', 'console'].some(flag => invocation.switch(flag))
    await (isPeer ? servePeerPage : serveConsole)(invocation, terminal)
    return exitCode.ok
  }
}

/**
 * Serves the console. Its page gets neither a secret nor a ticket, so it can do only what the
 * routes allow.
 */
async function serveConsole(invocation: Invocation, terminal: Terminal): Promise<void> {
  const folder = await builtPage()
  const model = await modelOf(invocation, terminal)
  const mayEdit = invocation.switch('edit')
  if (mayEdit && model === undefined)
    terminal.note("Without the app's --model FILE, no entry can be edited.")
  const onChange = (change: Change): void => {
    const { event, list, user, id } = change
    const text = `${event} ${printableJson([list ?? user, id])}`
    // The change has been made, so a closed output must not fail it.
    terminal.print(invocation.switch('json') ? printableJson(change) : text).catch(() => undefined)
  }
  await withAccess(invocation, terminal, async access => {
    const { cluster, firstCluster = cluster } = await access.status()
    const answer = consoleAnswer({ access, cluster, firstCluster, model, mayEdit, onChange })
    await serve({ folder, mode: 'console', answer }, invocation, terminal)
  })
}

async function servePeerPage(invocation: Invocation, terminal: Terminal): Promise<void> {
  const cluster = await clusterOptions(invocation, terminal)
  if (cluster === undefined)
    throw usageError('Name the cluster to browse with --cluster NAME and --join ADDR.')
  const folder = await builtPage()
  const entry = await pageCredentials(invocation, terminal, cluster.cluster)
  const peer = await joinedPeer(invocation, terminal, cluster)
  try {
    const browsed = { peer, join: invocation.list('join'), ...entry }
    if (pageAddresses(browsed).length === 0)
      throw new StoreError(
        'ERR_NETWORK',
        'No server of this cluster has a WebSocket address, and a page needs one. Start one with --ws-port, or add --console.'
      )
    await serve({ folder, mode: 'browse', answer: peerPageAnswer(browsed) }, invocation, terminal)
  } finally {
    await leave(peer)
  }
}

async function builtPage(): Promise<string> {
  const folder = await pageFolder()
  if (folder !== undefined) return folder
  throw new StoreError('ERR_IO', 'The page is not built. `npm run build` builds it.')
}

/** The credentials with which the page joins. */
async function pageCredentials(
  invocation: Invocation,
  terminal: Terminal,
  cluster: string
): Promise<Pick<Browsed, 'entry' | 'ticketFor'>> {
  const { secret, open, authority } = await credentialOptions(invocation, terminal)
  const signingKey = authority === undefined ? undefined : await clusterKey(invocation, terminal)
  // The empty prefix covers every key.
  const grants = [{ prefix: [], read: true, write: true }]
  return {
    entry: { secret, open, authority },
    ticketFor: signingKey && (peerId => issueTicket(signingKey.key, { cluster, peerId, grants }))
  }
}

interface Served {
  readonly folder: string
  /** The word in the link that tells the page what it is. */
  readonly mode: 'console' | 'browse'
  readonly answer: BrowseAnswer
}

async function serve(
  { folder, mode, answer }: Served,
  invocation: Invocation,
  terminal: Terminal
): Promise<void> {
  const token = createToken()
  // By default the port is 0, which means a new one each time, so that no service worker of another
  // app on localhost can answer for the page. The second 0 is where a search for a free port would
  // begin, and is unused because a port is always given.
  const server = await openPageServer(folder, invocation.number('port') ?? 0, 0, {
    routes: requireToken(token, answer)
  })
  try {
    const url = `http://localhost:${server.port}/?${mode}#pass=${token}`
    await terminal.print(
      invocation.switch('json')
        ? printableJson({ event: 'ready', url })
        : `Open ${url}\nCtrl-C stops it.`
    )
    await untilInterrupted(terminal)
  } finally {
    await server.close()
  }
}
