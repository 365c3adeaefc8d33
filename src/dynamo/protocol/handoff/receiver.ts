/**
 * The receiving side of hinted handoff, rebalancing and anti-entropy: merges the copies that
 * another peer sends, and acknowledges those that are durable.
 */
import { Counts } from '../../core/containers/counts.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { isWhole, siblingsAlone } from '../../core/versions/record-values.ts'
import { bytesAtHand } from '../../core/versions/record-excerpts.ts'
import type { StoredRecord } from '../../core/versions/record.ts'
import { sizesOnly } from '../../core/versions/record-excerpts.ts'
import { recordHash } from '../../core/versions/record-hash.ts'
import { isMintedBy } from '../../core/versions/client-dots.ts'
import type { ListPlaces } from '../access/client-writes.ts'
import type { Gate } from '../access/gate.ts'
import type { Rights } from '../access/rights.ts'
import type { Io } from '../machine/io.ts'
import { spawn, wait, type Task } from '../machine/task.ts'
import type { ComparisonServer } from '../partition/comparison-server.ts'
import { ownersOf, partitionOfKey, type Routing } from '../partition/routing.ts'
import type { ReplicaOperations } from '../replica/replica-operation.ts'
import type { KeyCopy, MessageOf } from '../wire/messages.ts'
import type { HintedHandoff } from './hinted-handoff.ts'
import type { FirstSync } from '../serverless/first-sync.ts'

export interface ReceiverDependencies {
  readonly io: Io
  readonly routing: Routing
  readonly gate: Gate
  readonly rights: Rights
  /** Reserves a slot for an item in a list whose size a client's ticket limits. */
  readonly listSizes: ListPlaces
  readonly operations: ReplicaOperations
  readonly firstSync: Pick<FirstSync, 'unstoredRows' | 'receiving'>
  readonly hints: HintedHandoff
  readonly comparisonServer: ComparisonServer
}

/**
 * What became of one offered copy. A large copy is first offered without its values. If they are
 * missing here, the result is this peer's own copy, so that the sender knows what to send.
 */
type Result = 'stored' | 'refused' | KeyCopy

interface Offer extends KeyCopy {
  readonly partition: number
}

export function* receiveHandoff(
  dependencies: ReceiverDependencies,
  from: PeerId,
  { id, entries, source }: MessageOf<'handoff'>
): Task {
  // `source` describes the sender's data. A full replica uses it to decide whether it must wait for
  // that data before it counts as synced (`../serverless/first-sync.ts`).
  if (source !== undefined) dependencies.firstSync.receiving(from, source)
  const ring = dependencies.routing.ring()
  // Each key is copied, because a view of the message's buffer would keep the whole message in
  // memory, and its ring position would not be cached.
  const offers = entries.map(({ key: view, record }) => {
    const key = view.slice()
    return { key, record, partition: partitionOfKey(ring, key) }
  })
  const results: Result[] = []
  // This uses callbacks, because a task for each copy would cost a joining peer a twentieth of its
  // time.
  yield* wait(resume => {
    let open = offers.length
    if (open === 0) resume()
    for (const [index, offer] of offers.entries())
      admit(dependencies, from, offer, result => {
        results[index] = result
        if (--open === 0) resume()
      })
  })
  const stored = [...results.keys()].filter(index => results[index] === 'stored')
  if (dependencies.gate.isMember(from))
    recordReceived(
      dependencies,
      from,
      offers.filter((_, index) => results[index] === 'stored')
    )
  dependencies.io.send(from, {
    type: 'handed-off',
    id,
    stored,
    copies: results.filter(result => typeof result !== 'string')
  })
}

/**
 * Stores an offered copy if its sender may hand it off, and this peer owns it. If the sender is a
 * client whose ticket limits the size of the list, the list must also have space for the item.
 */
function admit(
  dependencies: ReceiverDependencies,
  from: PeerId,
  offer: Offer,
  done: (result: Result) => void
): void {
  const { routing, rights, listSizes } = dependencies
  const { key, record, partition } = offer
  if (!rights.mayHandOff(from, offer)) return done('refused')
  // The sender may drop its copy once it is acknowledged, so only an owner accepts one. Otherwise
  // Ada and Ben, who see different rings, could each hand the copy to the other, and both drop it.
  if (!routing.ring().isOwner(routing.self, partition)) return done('refused')
  const itemsMax = record.siblings.some(({ value }) => value !== undefined)
    ? rights.itemsMax(from, key)
    : undefined
  if (itemsMax === undefined) return store(dependencies, from, offer, done)
  spawn(listSizes.reserve(key, itemsMax), reservation => {
    // A string is the reason for a refusal.
    if (typeof reservation === 'string') return done('refused')
    store(dependencies, from, offer, result => {
      reservation?.release()
      done(result)
    })
  })
}

function store(
  dependencies: ReceiverDependencies,
  from: PeerId,
  { key, record }: KeyCopy,
  done: (result: Result) => void
): void {
  const { routing, operations, hints, gate, firstSync } = dependencies
  const isMember = gate.isMember(from)
  // `isStale` tells whether the sender needs a copy back. It is asked only of an offer without its
  // values, which Ada makes, for example, if she knows that this peer has another version of the
  // key. If the merged record differs from her offer, she lacks a write. If she is also an owner,
  // this peer stores a hint for her, and so sends her the merged record.
  const isStale = (merged: StoredRecord): boolean =>
    !isWhole(record) &&
    ownersOf(routing, key).includes(from) &&
    recordHash(merged) !== recordHash(record)
  let result: Result = 'stored'
  operations.merge({ peer: from, as: 'handoff' }, key, record, {
    // All rows that `hints` returns are stored in one commit with the copy. So `unstoredRows` is
    // added, which records that a full replica's first download is under way, unless that is on the
    // disk already. Otherwise a crash could leave half a download that looks finished.
    hints: merged => [
      ...(isStale(merged) ? hints.store([from], key, merged) : []),
      ...firstSync.unstoredRows
    ],
    // `lacks` is called if the offer has left out values that this peer needs. The reply then
    // describes this peer's `copy`. A client may have no grant to read, so it is told only of its
    // own writes.
    lacks: copy => {
      const visible = isMember
        ? copy
        : siblingsAlone(copy.siblings.filter(({ dot }) => isMintedBy(from, dot.actor)))
      result = { key, record: sizesOnly(visible) }
    },
    refused: () => (result = 'refused'),
    settled: () => done(result),
    fail: () => done('refused')
  })
}

/**
 * Reports how much of each partition has arrived from this sender. If the sender is the partition's
 * donor, that shows that it is still at work, and counts as the transfer's progress.
 */
function recordReceived(
  { comparisonServer }: ReceiverDependencies,
  from: PeerId,
  offers: readonly Offer[]
): void {
  const records = new Counts<number>()
  const bytes = new Counts<number>()
  for (const { key, record, partition } of offers) {
    records.add(partition, 1)
    bytes.add(partition, key.length + bytesAtHand(record))
  }
  for (const [partition, count] of records)
    comparisonServer.took(from, partition, count, bytes.get(partition) ?? 0)
}
