/**
 * Flushes the outbox before the peer stops. A TanStack DB collection, or *table*, writes through
 * the outbox, so its transaction can resolve while the rows are only on this device (`options.ts`).
 * If a script awaited its transactions and then stopped the peer at once, those rows would not
 * reach a server. So the stop waits for them to be sent.
 */
import type { Peer } from '../../store/api/peer.ts'
import { actionsName } from '../../app/keys/action-keys.ts'
import { pause } from '../../store/support/pause.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { addBeforeStopHook, type BeforeStop } from '../../store/extension/hooks.ts'

const checkEveryMs = 100

const hookedPeers = new WeakSet<Peer>()

export function sendBeforeStop(peer: Peer): void {
  if (hookedPeers.has(peer)) return
  hookedPeers.add(peer)
  addBeforeStopHook(peer, options => {
    // In this state a durable peer has all of this device's writes, so nothing is left to send.
    if (peer.sync().snapshot() === 'on the server') return undefined
    // If the peer has already ended for another reason, `outbox()` rejects, and nothing can be
    // sent.
    return awaitSent(peer, options).catch(() => {})
  })
}

/**
 * The unsent writes without the actions, which are no rows of a table, and may be waiting for a
 * long upload.
 */
async function writesOf(peer: Peer): ReturnType<Peer['outbox']> {
  return (await peer.outbox()).filter(({ list }) => list?.startsWith(`${actionsName}:`) !== true)
}

/**
 * Waits while the unsent writes keep reaching a server. It gives up if the peer is offline, or when
 * no write has got through for `timeoutMs`.
 */
async function awaitSent(
  peer: Peer,
  { timeoutMs, logger }: Parameters<BeforeStop>[0]
): Promise<void> {
  let unsent = await writesOf(peer)
  // An app that goes on writing must not keep its peer from stopping.
  const dueIds = new Set(unsent.map(({ id }) => id))
  let fewestLeft = dueIds.size
  for (let quietMs = 0; ; quietMs += checkEveryMs) {
    const left = unsent.filter(({ id, state }) => state === 'waiting' && dueIds.has(id)).length
    if (left < fewestLeft) {
      fewestLeft = left
      quietMs = 0
    }
    if (left === 0 || quietMs >= timeoutMs || peer.status().connections.length === 0) break
    await pause(realEnvironment, checkEveryMs)
    unsent = await writesOf(peer)
  }
  // A `'held'` write has reached other peers, although no durable one, and gets no warning.
  const writes = unsent.filter(({ state }) => state !== 'held').length
  if (writes > 0)
    logger.warn('the peer stops with writes of a table that no server has: see peer.outbox()', {
      writes
    })
}
