/**
 * Starts the relay of `dynamesh demo`, on the same port that serves the demo's page. A phone in the
 * local network reaches the demo's servers through this relay. So those servers can listen on
 * loopback only, and the phone has to accept just one certificate, which is that of the page.
 */
import { join } from 'node:path'
import type { Relay, RelayOptions } from '../../../entry/relay.ts'
import type { Listeners } from './listeners.ts'
import { loopbackNames } from './page-server.ts'

export const relayPath = '/relay'

export async function startPageRelay(
  { port, servers: [server, ...others] }: Listeners,
  lanOrigins: readonly string[],
  mailboxes: RelayOptions['mailboxes']
): Promise<Relay> {
  const { startRelay } = await import('../../../entry/relay.ts')
  const origins = [...loopbackNames.map(name => `http://${name}:${port}`), ...lanOrigins]
  const relay = await startRelay({ server, path: relayPath, origins, mailboxes })
  for (const other of others) {
    // The page's port may have several HTTP listeners. The relay is attached only to the first, so
    // the others pass all their requests on to that one.
    other.removeAllListeners('request')
    other.on('request', (...parts) => server.emit('request', ...parts))
    other.on('upgrade', (...parts) => server.emit('upgrade', ...parts))
  }
  return relay
}

/**
 * The options for the relay's *mailbox*, in which a group's encrypted edits wait. With `--lan`,
 * neighbours reach the relay too, so it stores only for the demo's own group.
 */
export async function groupMailbox(
  folder: string,
  secret: string,
  cluster: string
): Promise<RelayOptions['mailboxes']> {
  const { mailboxKeys } = await import('../../../store/mailbox/format/keys.ts')
  const { id } = mailboxKeys(secret, cluster)
  return { storage: join(folder, 'relay'), admit: ({ mailbox }) => mailbox === id }
}
