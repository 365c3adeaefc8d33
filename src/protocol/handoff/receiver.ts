/** Takes the copies that another peer hands off, for whatever reason, and acknowledges those that are durable. */
import type { PeerId } from '../../core/identifiers.ts'
import { bytesAtHand, isWhole, siblingsAlone } from '../../core/versions/record-values.ts'
import { sizesOnly } from '../../core/versions/record-excerpts.ts'
import type { StoredRecord } from '../../core/versions/record.ts'
import { recordHash } from '../../core/versions/record-hash.ts'
import { isMintedBy, type ListPlaces } from '../access/client-writes.ts'
import type { Gate } from '../access/gate.ts'
import type { Io } from '../machine/io.ts'
import { all, wait, type Task } from '../machine/task.ts'
import type { ComparisonServer } from '../partition/comparison-server.ts'
import { ownersOf, type Routing } from '../partition/routing.ts'
import type { ReplicaOperations } from '../replica/replica-operation.ts'
import type { KeyCopy, MessageOf } from '../wire/messages.ts'
import type { HintedHandoff } from './hinted-handoff.ts'

export interface ReceiverParts {
  readonly io: Io
  readonly routing: Routing
  readonly gate: Gate
  readonly listSizes: ListPlaces
  readonly operations: ReplicaOperations
  readonly hints: HintedHandoff
  readonly comparisonServer: ComparisonServer
}

export function* receiveHandoff(parts: ReceiverParts, from: PeerId, { id, entries }: MessageOf<'handoff'>): Task {
  const results = yield* all(entries, entry => store(parts, from, entry))
  const stored = results.flatMap((result, index) => (result === 'stored' ? [index] : []))
  parts.io.send(from, { type: 'handed-off', id, stored, copies: results.filter(result => typeof result !== 'string') })
}

/** For an offer whose values are missing here, the result is the copy that is here. The sender then sends the rest. */
function* store(parts: ReceiverParts, from: PeerId, { key, record }: KeyCopy): Task<'stored' | 'refused' | KeyCopy> {
  const { routing, operations, hints, comparisonServer, gate } = parts
  if (!gate.mayHandOff(from, { key, record })) return 'refused'
  const isMember = gate.isMember(from)
  // The sender may drop its copy. If non-owners accepted, two peers with different rings could rely on each other and both drop it.
  if (!ownersOf(routing, key).includes(routing.self)) return 'refused'
  const itemsMax = record.siblings.some(({ value }) => value !== undefined) ? gate.itemsMax(from, key) : undefined
  const place = itemsMax === undefined ? undefined : yield* parts.listSizes.reserve(key, itemsMax)
  if (typeof place === 'string') return 'refused'
  // An owner that offers an older version is owed the newer one.
  const isStale = (merged: StoredRecord): boolean =>
    !isWhole(record) && ownersOf(routing, key).includes(from) && recordHash(merged) !== recordHash(record)
  let here: KeyCopy | 'refused' | undefined
  const result = yield* wait<'stored' | 'refused' | KeyCopy>(resume =>
    operations.merge({ peer: from, as: 'handoff' }, key, record, {
      hints: merged => (isStale(merged) ? hints.store([from], key, merged) : []),
      // A client may have no grant to read, so it is told only of its own writes.
      lacks: copy =>
        (here = {
          key,
          record: sizesOnly(isMember ? copy : siblingsAlone(copy.siblings.filter(({ dot }) => isMintedBy(from, dot.actor))))
        }),
      refused: () => (here = 'refused'),
      settled: () => resume(here ?? 'stored'),
      fail: () => resume('refused')
    })
  )
  place?.release()
  if (result === 'stored' && isMember) comparisonServer.took(from, key, key.length + bytesAtHand(record))
  return result
}
