/**
 * Time to live, applied on read: what a record shows at a given time. An expired (*overdue*) value
 * is hidden from every reader and editor, even before its tombstone arrives.
 *
 * The hard case is a key with concurrent values. Say that Ada's version of a cart expires at noon,
 * and Ben has concurrently edited the same cart and given it until evening. His value continues
 * hers, so both are shown until evening. But if Ben created a new cart under that key after noon,
 * Ada's stays expired. A value's creation marker, its *beginning* (`beginning.ts`), tells the two
 * cases apart.
 */
import { afterCuts, isExpiryMarker, ownMarkerOf } from './expiry-origins.ts'
import { wallTimeMs } from './hybrid-clock.ts'
import {
  maximalSiblings,
  type Sibling,
  type StoredRecord,
  type SupersededWrite,
  type ValueSize
} from './record.ts'

/**
 * A value's creation marker. The generation counts the values of its key that had been deleted or
 * had expired before, as far as its writer knew.
 */
export type Beginning = { readonly generation: number; readonly createdMs: number }

/**
 * Returns the record with deletes in place of its expired values, or the record itself if it has
 * none. The dots (version ids) stay, so a write that has read the result supersedes the expired
 * values. The result is only for showing: never store it, merge it or send it.
 *
 * A value outlives its expiry while a concurrent one {@link renews} it. A value whose writer has
 * only kept an expiry gets the one that a concurrent writer has named (`expiry-origins.ts`).
 */
export function withoutOverdue<Value extends ValueSize>(
  stored: StoredRecord<Value>,
  wallMs: number
): StoredRecord<Value> {
  const record = withCutExpiries(stored)
  const isAlive = ({ value, expiresAtMs = Infinity }: Sibling): boolean =>
    value !== undefined && expiresAtMs > wallMs
  const isExpired = (sibling: Sibling): boolean =>
    sibling.value !== undefined &&
    !isAlive(sibling) &&
    !maximalSiblings(record).some(other => isAlive(other) && renews(other, sibling))
  const { context, siblings } = record
  if (!siblings.some(isExpired)) return record
  return {
    context,
    siblings: siblings.map(sibling =>
      isExpired(sibling) ? { ...sibling, value: undefined } : sibling
    )
  }
}

function withCutExpiries<Value extends ValueSize>(
  record: StoredRecord<Value>
): StoredRecord<Value> {
  if (record.siblings.length < 2) return record
  const siblings = record.siblings.map(sibling => afterCuts(sibling, record.siblings))
  return siblings.every(each => record.siblings.includes(each)) ? record : { ...record, siblings }
}

/**
 * True if the unexpired value `live` keeps the expired value `due` visible. It does so if both are
 * versions of the same thing, such as one cart. It does not if `live` was created anew, either
 * after `due` had expired, or after `due` was deleted.
 *
 * The markers show such a delete. A writer who edits a value passes its marker on, but a writer who
 * finds the key deleted makes a new marker, with the next generation and the present time. So
 * `live` counts as created after a delete if both its generation and its creation time are higher
 * than those of `due`.
 *
 * Nor does `live` renew `due` if it has no history in common with it, and nobody has named its
 * expiry. Ben's blind booking stays, and Ada's door code still ends. Her value must have an origin
 * marker for that, so that what 0.10.0 has stored keeps its meaning.
 */
function renews(live: Sibling, due: Sibling): boolean {
  const isBlind = !live.superseded.some(
    write => isBeginning(write) || due.superseded.some(({ request }) => request === write.request)
  )
  if (isBlind && !live.expiresAtMs && ownMarkerOf(due)) return false
  const { generation, createdMs } = beginningOf(live)
  const { generation: dueGeneration, createdMs: dueCreatedMs } = beginningOf(due)
  const beganBeforeExpiry = createdMs < (due.expiresAtMs as number)
  const beganBeforeDelete = generation <= dueGeneration || createdMs <= dueCreatedMs
  return beganBeforeExpiry && beganBeforeDelete
}

/**
 * A marker is stored as a fake request id in a sibling's list of superseded writes. The id begins
 * with these 16 hex digits, "begun at" in ASCII. Five digits of generation and eleven of time
 * follow.
 */
export const beginningPrefix = '626567756e206174'

/** True for an entry that is a creation marker rather than a write. */
export function isBeginning({ request }: SupersededWrite): boolean {
  return request.startsWith(beginningPrefix)
}

/**
 * Returns a sibling's creation marker. The first marker in its list is that of its own writer. A
 * sibling without a marker counts as created by its own write.
 */
export function beginningOf({
  superseded,
  wallTime
}: Pick<Sibling, 'superseded' | 'wallTime'>): Beginning {
  const marker = superseded.find(isBeginning)?.request
  if (marker === undefined) return { generation: 0, createdMs: wallTimeMs(wallTime) }
  return {
    generation: Number.parseInt(marker.slice(16, 21), 16),
    createdMs: Number.parseInt(marker.slice(21), 16)
  }
}

/**
 * The expiry that an update of these siblings keeps: a merged value lives as long as the
 * longest-lived of its parts. The result is 0 if it never expires.
 */
export function keptExpiryMs(
  siblings: readonly { readonly value: unknown; readonly expiresAt: number | undefined }[]
): number {
  let latestMs = 0
  for (const { value, expiresAt = 0 } of siblings) {
    if (value === undefined) continue
    if (expiresAt === 0) return 0
    latestMs = Math.max(latestMs, expiresAt)
  }
  return latestMs
}

/** True for an entry of a list of superseded writes that is about the expiry, and is no write. */
export function isAboutExpiry(write: SupersededWrite): boolean {
  return isBeginning(write) || isExpiryMarker(write)
}
