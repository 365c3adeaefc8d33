/**
 * Decommissions this peer for `peer.leave()`: it hands its copies to the remaining members, its
 * *heirs*, and leaves the ring. All callers share one departure, and a caller can stop waiting
 * without cancelling it.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { otherMembers } from '../../../dynamo/protocol/partition/routing.ts'
import type { Run } from '../driver/run.ts'
import { untilAborted } from '../../support/wait.ts'

export interface Departure {
  /**
   * Resolves when the peer has left. Rejects with `ERR_ABORTED` when the signal ends the wait,
   * `ERR_CLOSED` when the peer stops before.
   */
  left(signal: AbortSignal | undefined): Promise<void>
  /** The peer stops. */
  close(): void
}

/** The members that would get this peer's copies now. */
export function heirsOf({ ringPeer }: Run): readonly PeerId[] {
  return otherMembers(ringPeer)
}

/**
 * Begins to leave. `heirs` are the other members at the time when `leave()` was called.
 *
 * The caller passes them in, because `leave()` first waits for the outbox to be sent, and the ring
 * may change meanwhile. Say that Ada's only heir, Ben, is evicted during that wait. By the present
 * ring she is simply the last member, who may leave at once. But she has the only copies, and Ben
 * may come back for them. Knowing of Ben, the protocol does not let her leave end.
 */
export function depart(
  { driver, events, options, ringPeer }: Run,
  heirs: readonly PeerId[] = []
): Departure {
  const isWaitedFor = (peer: PeerId): boolean =>
    peer !== ringPeer.self && ringPeer.isDurable(peer) && !ringPeer.isReachable(peer)
  const peers = ringPeer
    .ring()
    .members.flatMap(({ peerId }) => (isWaitedFor(peerId) ? [peerId] : []))
  // A peer with the weight 0, such as a client, has nothing to hand over, and so gets no warning.
  if (peers.length > 0 && options.weight > 0)
    options.logger.warn(
      'leaving waits for members that do not answer: ' +
        'start them, or evict those that are gone for good',
      { peers }
    )
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  // Avoids an unhandled rejection when no caller is waiting.
  promise.catch(() => undefined)
  const over = new AbortController()
  void promise.finally(() => over.abort()).catch(() => undefined)
  events.addEventListener('member:left', event => (event.detail.self ? resolve() : undefined), {
    signal: over.signal
  })
  driver.begin(() => ringPeer.leave(heirs), reject)
  return {
    left: signal => (signal === undefined ? promise : unlessAborted(promise, signal)),
    close: () =>
      reject(
        new StoreError(
          'ERR_CLOSED',
          'The peer was stopped before it had left; started again, it is a member as before.'
        )
      )
  }
}

async function unlessAborted(left: Promise<void>, signal: AbortSignal): Promise<void> {
  if ((await untilAborted([signal], () => left.then(() => true))) === true) return
  const message = 'The wait was interrupted; the peer goes on giving its copies away while it runs.'
  throw new StoreError('ERR_ABORTED', message, { cause: signal.reason })
}
