/**
 * Builds the result of a put (`PutOutcome`) for the cases in which no coordinator has answered it.
 * For example, Ada writes while she is offline, and her call resolves as soon as the write is in
 * the outbox on her disk. The result has the same shape as the protocol's answer, so that the code
 * above the outbox treats both alike.
 *
 * Such a write has no dot (its event in the version vector) yet. The result has a *provisional* dot
 * in its place, which is computed from the request id (`provisional.ts`).
 */
import type { RequestId } from '../../../dynamo/core/identifiers.ts'
import { hybridTime } from '../../../dynamo/core/versions/hybrid-clock.ts'
import type { PutOutcome } from '../../../dynamo/protocol/machine/effect.ts'
import { nothingWritten } from '../../../dynamo/protocol/wire/messages.ts'
import type { Run } from '../../engine/driver/run.ts'
import { holdersOf } from '../local/unsent.ts'
import type { Entries } from './entries.ts'
import type { OutboxEntry } from './entry.ts'
import { provisionalDot } from './provisional.ts'

type Dependencies = Pick<Run, 'options' | 'protocol' | 'ringPeer'>

/**
 * True for a write that some peers have stored, and that has missed its quorum only because other
 * owners are away. A device counts that as a success. It does not if the owners were overloaded,
 * because they will soon accept a retry.
 */
export function lacksAbsentPeers({ status, acknowledged, isOverload }: PutOutcome): boolean {
  return status === 'quorum' && acknowledged.length > 0 && !isOverload
}

/** The outcome of a write that no peer was asked to take. */
export function unsentOutcome(
  { protocol, options }: Pick<Run, 'options' | 'protocol'>,
  { key, request }: OutboxEntry,
  status: PutOutcome['status']
): PutOutcome {
  const outcome = {
    kind: 'put',
    status,
    mayHaveHappened: false,
    coordinator: undefined,
    durable: false,
    request,
    w: options.w
  } as const
  return { ...nothingWritten, ...outcome, n: protocol.owners(key).length }
}

/**
 * The outcome of a write that was never acknowledged, but that a read has found at the key's
 * owners. The device has cached that read, so the entry needs no real dot, and leaves the outbox.
 */
export function foundOutcome(dependencies: Dependencies, entry: OutboxEntry): PutOutcome {
  const found = {
    mayHaveHappened: true,
    dot: provisionalDot(entry.request),
    stamp: 1,
    siblings: 1,
    durable: holdersOf(dependencies).areAllOnServer
  }
  return { ...unsentOutcome(dependencies, entry, 'ok'), ...found }
}

/**
 * The outcome of a write that is on this device's disk. `request` is the request id of the caller's
 * write. It differs from the entry's own id if this entry has taken the place of that write.
 */
export function storedHereOutcome(
  dependencies: Dependencies,
  entries: Entries,
  entry: OutboxEntry,
  request: RequestId,
  w: number
): PutOutcome {
  const { protocol } = dependencies
  const { key, name, receipt } = entry
  const self = protocol.peerId
  const owners = protocol.owners(key)
  const others = entries.of(name).filter(other => other !== entry && other.stage === 'waiting')
  return {
    ...unsentOutcome(dependencies, entry, 'ok'),
    mayHaveHappened: true,
    request,
    dot: (request === entry.request ? receipt?.dot : undefined) ?? provisionalDot(request),
    stamp: receipt?.stamp ?? 1,
    wallTime: hybridTime(entry.madeAtMs, []),
    coordinator: self,
    acknowledged: [self],
    hinted: owners.includes(self) ? [] : [self],
    durable:
      entry.stage === 'delivered' &&
      (receipt?.isFromServer === true || holdersOf(dependencies).areAllOnServer),
    siblings: 1 + others.filter(other => !entry.hasSeen(other) && !other.hasSeen(entry)).length,
    w: Math.min(protocol.writeQuorum(key, w), Math.max(owners.length, 1))
  }
}
