/**
 * The demo's relay, on the port of its page. A phone reaches the servers through it, so they stay
 * on loopback, and the phone has only one certificate to accept.
 */
import type { Relay } from '../../../entry/relay.ts'
import type { Listeners } from './listeners.ts'
import { loopbackNames } from './page-server.ts'

export const relayPath = '/relay'

export async function startPageRelay(
  { port, servers: [server, ...others] }: Listeners,
  lanOrigins: readonly string[]
): Promise<Relay> {
  const { startRelay } = await import('../../../entry/relay.ts')
  const origins = [...loopbackNames.map(name => `http://${name}:${port}`), ...lanOrigins]
  const relay = await startRelay({ server, path: relayPath, origins })
  for (const other of others) other.on('upgrade', (...parts) => server.emit('upgrade', ...parts))
  return relay
}
