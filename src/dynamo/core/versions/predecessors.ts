/**
 * Makes a tombstone for the *predecessors* of a record's values: the earlier writes that those
 * values have superseded.
 *
 * Ada replaces "draft" by "final", which expires at noon, and exports a backup in the afternoon.
 * The backup leaves the expired "final" out. If the backup had nothing for that key, Ben, who was
 * away with "draft", would bring "draft" back after a restore. So the backup stores this tombstone.
 * The tombstone must not cover "final" itself: Ada's clock may be ahead, and the value still valid
 * for everybody else.
 */
import { toHex } from '../bytes/bytes.ts'
import { encodeUtf8 } from '../bytes/codec.ts'
import { sha256 } from '../bytes/hash.ts'
import { requestOf, type ReplicaId, type RequestId } from '../identifiers.ts'
import { actorOf } from '../actor-names.ts'
import { supersededWritesMax } from '../limits.ts'
import { withDots, withoutDots } from './causal-context.ts'
import { formatDot } from './dot.ts'
import { isAboutExpiry } from './overdue.ts'
import { emptyRecord, expiring, mergeRecords, namesOf, type StoredRecord } from './record.ts'

/**
 * Returns a record with one tombstone, whose context is the given record's context without the dots
 * of its siblings. So the tombstone supersedes the earlier writes, but is concurrent with the
 * siblings. Returns `undefined` if the record has no value, or its siblings have superseded
 * nothing.
 */
export function tombstoneOfPredecessors({
  context,
  siblings
}: StoredRecord): StoredRecord | undefined {
  const values = siblings.filter(({ value }) => value !== undefined)
  const dots = siblings.map(({ dot }) => dot)
  const covered = withoutDots(context, dots)
  const [first] = values
  if (first === undefined || covered.vector.size === 0) return undefined
  // The tombstone's actor and request id derive from the siblings' dots, so two backups of one
  // record have the same tombstone.
  const hash = toHex(sha256(encodeUtf8(`dynamesh predecessors ${dots.map(formatDot).join()}`)))
  const dot = { actor: actorOf(hash.slice(0, 16) as ReplicaId, 1), counter: 1 }
  // A write that was retried may exist under a second dot, which the context does not cover. Only
  // its request id shows that it is the same write. So the tombstone also lists the request ids
  // that the siblings have superseded. Two kinds of id are left out: the markers of a value's
  // creation time and expiry (`isAboutExpiry`), which are no writes, and the siblings' own ids, because
  // the tombstone must not supersede the siblings.
  const superseded = namesOf(siblings, [], Infinity)
    .filter(
      write => !isAboutExpiry(write) && !siblings.some(({ request }) => request === write.request)
    )
    .slice(0, supersededWritesMax)
  const tombstone = {
    dot,
    request: requestOf(hash.slice(0, 32) as RequestId, undefined),
    // Nobody has deleted the values, so this tombstone must not win by last-write-wins. So it is
    // dated just before the oldest value. It also takes the first value's expiry time, if there is
    // one, which marks it as the delete of an expired value, and not as a user's delete.
    wallTime: Math.max(Math.min(...values.map(({ wallTime }) => wallTime)) - 1, 0),
    ...expiring(first.expiresAtMs ?? 0),
    clusterMs: first.clusterMs,
    value: undefined,
    superseded
  }
  // The merge truncates the context to the limits of the wire format.
  return mergeRecords(emptyRecord, { context: withDots(covered, [dot]), siblings: [tombstone] })
}
