/**
 * Sanitises the causal context of a client's write, before an owner applies it. A client is a
 * user's device, and may run modified code.
 *
 * A context lists the writes, or *dots*, that the new write supersedes. A forged context could name
 * a write that has yet to be made, and so delete it in advance. So a client is trusted only about
 * its own dots. Any other dot is kept only if the owner's copy *confirms* it, by knowing it too.
 *
 * An honest client can name an unconfirmed dot too. Say that Ada reads Ben's write at one owner,
 * and overwrites it at another, which has not received his write yet. That owner drops Ben's dot
 * from her context. But a write also lists the request ids of the writes that it supersedes, and
 * Ada's keeps that list. When Ben's write arrives, its id is found there, and so it is hidden
 * (`dynamo/core/versions/record.ts`).
 */
import type { Actor, PeerId, ReplicaId } from '../../core/identifiers.ts'
import { replicaOf } from '../../core/actor-names.ts'
import {
  counterOf,
  covers,
  nextStamp,
  withDots,
  type CausalContext
} from '../../core/versions/causal-context.ts'
import { compareDots, unconfirmedDot, unknownDot, type Dot } from '../../core/versions/dot.ts'
import { nameOfWatermark, resentSiblingsIn } from '../../core/versions/lost-dots.ts'
import { descends } from '../../core/versions/order.ts'
import type { Seen, StoredRecord, SupersededWrite } from '../../core/versions/record.ts'
import type { VectorEntry } from '../../core/versions/version-vector.ts'
import type { Task } from '../machine/task.ts'
import { isMintedBy } from '../../core/versions/client-dots.ts'

/**
 * A client's ticket may limit how many items a list has, so its write of an item first reserves a
 * free slot in the list. This is that reservation, or the reason why there is none. Release it when
 * the write has ended.
 */
export type ListReservation = { release(): void } | 'list-full' | 'overloaded'

export interface ListPlaces {
  reserve(key: Uint8Array, itemsMax: number): Task<ListReservation>
}

/**
 * The latest hybrid time that a client's write may claim, in the year 2109. Later writes need
 * higher times, so this stays well below the largest safe integer.
 */
const wallTimeMax = 2 ** 52

/**
 * The most watermarks (see `confirmedSeen`) of a write: one for each server that may have
 * coordinated the lost writes of its key.
 */
const watermarksMax = 3

/**
 * Returns the part of a client's context that `copy`, the owner's record of the key, confirms.
 *
 * The unconfirmed rest may name writes that the owners lost when they were restored from a backup.
 * Say that Ada has read Ben's write, the restore loses it, and she overwrites the key. Ben's device
 * sends the lost write again, which gets a new dot, and remembers its old one. Ada's context has
 * only the old dot, but her write should still supersede his, whichever arrives first:
 *
 * - If Ben's arrives first, it is in `copy` already (`resent`). It is added to the `writes` that
 *   Ada supersedes.
 * - If Ada's arrives first, it stores *watermarks*, each an actor with the highest counter that she
 *   has seen of it. Ben's old dot lies below one of them, which shows that his write is outdated. A
 *   watermark is stored as a fake request id in `writes` (`dynamo/core/versions/lost-dots.ts`).
 *
 * `self` is this owner's replica id, and its actors get no watermark. A replica takes a new id when
 * it is restored. So all dots under its present id were minted after the last restore, and none of
 * them can have been lost by it.
 */
export function confirmedSeen(
  client: PeerId,
  { context, writes }: Seen,
  copy: StoredRecord,
  self: ReplicaId
): Seen {
  const confirmed = confirmedContext(client, context, copy.context)
  const names = confirmedWrites(writes, confirmed, copy.context)
  if (descends(confirmed, context)) return { context: confirmed, writes: names }
  const resent = resentSiblingsIn(copy, context).map(({ request, dot }) => ({ request, dot }))
  const watermarks = [...context.vector]
    .filter(
      ([actor, { counter }]) => counter > counterOf(confirmed, actor) && replicaOf(actor) !== self
    )
    .sort(([, one], [, other]) => other.stamp - one.stamp)
    .slice(0, watermarksMax)
    .map(([actor, { counter }]) => ({
      request: nameOfWatermark({ actor, counter }),
      dot: unconfirmedDot
    }))
  return { context: confirmed, writes: [...names, ...watermarks, ...resent] }
}

/**
 * Sanitises a whole `record` that a client hands off, and returns what the owner may merge into its
 * `copy`. The access check has already ensured that all siblings of `record` are the client's.
 */
export function confirmedRecord(
  client: PeerId,
  record: StoredRecord,
  copy: StoredRecord
): StoredRecord {
  const context = confirmedContext(client, record.context, copy.context)
  const siblings = record.siblings.flatMap(sibling => {
    // If the owner knows this dot already, its own sibling is used. So a client cannot change the
    // value of a write by sending the same dot again.
    if (covers(copy.context, sibling.dot))
      return copy.siblings.filter(held => compareDots(held.dot, sibling.dot) === 0)
    // The client's times are not trusted either. `clusterMs` tells when a tombstone is old enough
    // to be reaped, and is reset to 0, which stands for an unknown time.
    const superseded = confirmedWrites(sibling.superseded, context, copy.context)
    return [
      { ...sibling, superseded, clusterMs: 0, wallTime: Math.min(sibling.wallTime, wallTimeMax) }
    ]
  })
  // A context without a write would delete values and leave no tombstone.
  return siblings.length === 0 ? copy : { context, siblings }
}

/**
 * The part of a claimed context that counts: the client's own dots, and those that `held` has. A
 * context is a version vector plus *loose* dots, which lie beyond a gap.
 *
 * Each actor also has a *stamp*, the logical time of its last activity. A context that grows too
 * long keeps only the actors with the highest stamps. So the claimed stamps are capped too, or
 * forged ones could push the real actors out.
 */
function confirmedContext(
  client: PeerId,
  claimed: CausalContext,
  held: CausalContext
): CausalContext {
  const own = new Set([...claimed.vector.keys()].filter(actor => isMintedBy(client, actor)))
  const loose = [
    ...claimed.loose.filter(dot => own.has(dot.actor) || covers(held, dot)),
    ...held.loose.filter(dot => covers(claimed, dot))
  ]
  const withLoose = new Set(loose.map(({ actor }) => actor))
  const stampMax = nextStamp(held)
  const vector = new Map<Actor, VectorEntry>()
  for (const [actor, entry] of claimed.vector) {
    const counter = own.has(actor) ? entry.counter : Math.min(entry.counter, counterOf(held, actor))
    if (counter > 0 || withLoose.has(actor))
      vector.set(actor, { counter, stamp: Math.min(entry.stamp, stampMax) })
  }
  // The last argument is a stamp for the loose dots. Their actors have capped stamps already.
  return withDots({ vector, loose: [] }, loose, 0)
}

/**
 * `writes` are those that a client's write claims to supersede, each a request id with a dot. If no
 * `known` context confirms such a dot, it is replaced by the placeholder `unconfirmedDot`. The
 * other placeholder, `unknownDot`, is left as it is: it stands for a write that is known only by
 * its request id, and so names no real dot.
 *
 * Cleaning the context alone is not enough, because a context is later built from these dots: for a
 * retry, and for a record that travels in parts. A forged dot would get into a context that way.
 * The request id stays, because readers may hold that write, and only its id tells them that it is
 * superseded.
 */
function confirmedWrites(
  writes: readonly SupersededWrite[],
  ...known: readonly CausalContext[]
): readonly SupersededWrite[] {
  const isKnown = (dot: Dot): boolean =>
    compareDots(dot, unknownDot) === 0 || known.some(context => covers(context, dot))
  return writes.map(write => (isKnown(write.dot) ? write : { ...write, dot: unconfirmedDot }))
}
