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
 * owners. The device has cached the record that it has read, which shows the write under its real
 * dot. So the entry leaves the outbox, and a provisional dot is enough for this outcome.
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
 * write. It differs from the entry's own id if the outbox has replaced the caller's write by a
 * later one, for which the caller now waits.
 *
 * The outcome names this device as the coordinator, and as the only peer that has acknowledged. If
 * some peer has acknowledged the entry already, it has a `receipt`, whose dot is used. The write
 * counts as `durable` only once it is delivered and a server has it.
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
    // A stamp is the logical time of the dot's actor. Without a receipt it is the lowest, 1.
    stamp: receipt?.stamp ?? 1,
    wallTime: hybridTime(entry.madeAtMs, []),
    coordinator: self,
    acknowledged: [self],
    // A device that is no owner is reported like a fallback, which holds the write for the owners.
    hinted: owners.includes(self) ? [] : [self],
    durable:
      entry.stage === 'delivered' &&
      (receipt?.isFromServer === true || holdersOf(dependencies).areAllOnServer),
    siblings: 1 + others.filter(other => !entry.hasSeen(other) && !other.hasSeen(entry)).length,
    w: Math.min(protocol.writeQuorum(key, w), Math.max(owners.length, 1))
  }
}
