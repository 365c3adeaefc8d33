/** `dynamesh browse`: the page, opened on a cluster of one's own to look at its data. */
import { StoreError } from '../../core/errors.ts'
import { issueTicket } from '../../platforms/nodejs/authority.ts'
import { joinedPeer, leave } from '../access/client-peer.ts'
import { clusterKey, entryOptions } from '../access/secrets.ts'
import { browseRoutes, createPass, pageAddresses, type Browsed } from '../demo/browse-routes.ts'
import { pageFolder } from '../demo/page-folder.ts'
import { openPageServer } from '../demo/page-port.ts'
import { usageError } from '../invocation/arguments.ts'
import type { Command, Invocation } from '../invocation/command.ts'
import { clusterFlags, commonFlags } from '../invocation/shared-flags.ts'
import { exitCode } from '../outcome/exit-code.ts'
import { printableJson } from '../../support/escape.ts'
import { untilInterrupted, type Terminal } from '../terminal/terminal.ts'

export const browseCommand: Command = {
  name: 'browse',
  summary: 'Look at the data of a cluster in a browser.',
  description: [
    'Serves the page to this machine only, and prints its link. The page shows the lists and keys of the cluster, their values and siblings, and its own outbox. It owns no partition, and keeps nothing on the disk.',
    'Whoever has the link can read and write everything from this machine, until the command ends.'
  ],
  arguments: [],
  flags: {
    ...clusterFlags,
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
    const cluster = invocation.text('cluster')
    if (cluster === undefined || !invocation.has('join'))
      throw usageError('Name the cluster to browse with --cluster NAME and --join ADDR.')
    const folder = await pageFolder()
    if (folder === undefined)
      throw new StoreError('ERR_IO', 'The page is not built. `npm run build` builds it.')
    const entry = await pageEntry(invocation, terminal, cluster)
    const peer = await joinedPeer(invocation, terminal, cluster)
    try {
      await serve(folder, { peer, join: invocation.list('join'), ...entry }, invocation, terminal)
    } finally {
      await leave(peer)
    }
    return exitCode.ok
  }
}

/** How the page gets in. */
async function pageEntry(
  invocation: Invocation,
  terminal: Terminal,
  cluster: string
): Promise<Pick<Browsed, 'entry' | 'ticketFor'>> {
  const { secret, open, authority } = await entryOptions(invocation, terminal)
  const held = authority === undefined ? undefined : await clusterKey(invocation, terminal)
  const grants = [{ prefix: [], read: true, write: true }]
  return {
    entry: { secret, open, authority },
    ticketFor: held && (peerId => issueTicket(held.key, { cluster, peerId, grants }))
  }
}

async function serve(
  folder: string,
  browsed: Browsed,
  invocation: Invocation,
  terminal: Terminal
): Promise<void> {
  if (pageAddresses(browsed).length === 0)
    throw new StoreError(
      'ERR_NETWORK',
      'No server of this cluster has a WebSocket address, and a page needs one. Start one with --ws-port.'
    )
  const pass = createPass()
  // By default the port is new each time, so that no service worker of another app on localhost can
  // answer for the page.
  const server = await openPageServer(folder, invocation.number('port') ?? 0, 0, {
    routes: browseRoutes(browsed, pass)
  })
  try {
    const url = `http://localhost:${server.port}/?browse#pass=${pass}`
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
