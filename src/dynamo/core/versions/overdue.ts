/**
 * Expiry on read: what a record shows at a given time. A value whose expiry has come is gone for
 * every reader and editor, also before its delete arrives.
 */
import { wallTimeMs } from './hybrid-clock.ts'
import {
  maximalSiblings,
  type Sibling,
  type StoredRecord,
  type SupersededWrite,
  type ValueSize
} from './record.ts'

/**
 * When a value was begun, and how many values of its key had been deleted or had expired before, as
 * far as its writer knew.
 */
export type Beginning = readonly [generation: number, wallMs: number]

/**
 * The record with deletes in place of its overdue values, or the record itself if it has none. The
 * dots stay, so a write that has read the result supersedes the overdue values. The result is only
 * for showing: never store it, merge it or send it.
 *
 * A value outlasts its own time while a concurrent one {@link renews} it.
 */
export function withoutOverdue<Value extends ValueSize>(
  record: StoredRecord<Value>,
  wallMs: number
): StoredRecord<Value> {
  const isAlive = ({ value, expiresAtMs = Infinity }: Sibling): boolean =>
    value !== undefined && expiresAtMs > wallMs
  const isOverdue = (sibling: Sibling): boolean =>
    sibling.value !== undefined &&
    !isAlive(sibling) &&
    !maximalSiblings(record).some(other => isAlive(other) && renews(other, sibling))
  const { context, siblings } = record
  if (!siblings.some(isOverdue)) return record
  return {
    context,
    siblings: siblings.map(sibling =>
      isOverdue(sibling) ? { ...sibling, value: undefined } : sibling
    )
  }
}

/**
 * Concurrent values expire together, unless the lasting one was begun after the other had expired
 * or was deleted.
 */
function renews(lasting: Sibling, due: Sibling): boolean {
  const [generation, begunMs] = beginningOf(lasting)
  const [dueGeneration, dueBegunMs] = beginningOf(due)
  return (
    begunMs < (due.expiresAtMs as number) && (generation <= dueGeneration || begunMs <= dueBegunMs)
  )
}

/**
 * The first half of a name that stands for a beginning (`beginning.ts`): "begun at" in ASCII. Five
 * digits of generation and a time follow.
 */
export const beginningPrefix = '626567756e206174'

/** True for a name that stands for a beginning, and not for a write. */
export function isBeginning({ request }: SupersededWrite): boolean {
  return request.startsWith(beginningPrefix)
}

/**
 * The first such name is that of the sibling's own writer. A sibling that has none counts as begun
 * by its own write.
 */
export function beginningOf({
  superseded,
  wallTime
}: Pick<Sibling, 'superseded' | 'wallTime'>): Beginning {
  const name = superseded.find(isBeginning)?.request
  return name === undefined
    ? [0, wallTimeMs(wallTime)]
    : [Number.parseInt(name.slice(16, 21), 16), Number.parseInt(name.slice(21), 16)]
}

/**
 * The expiry that an update of these siblings keeps: a merged value lives as long as the
 * longest-lived of its parts. 0 for ever.
 */
export function keptExpiryMs(
  siblings: readonly { readonly value: unknown; readonly expiresAt: number | undefined }[]
): number {
  const times = siblings.flatMap(({ value, expiresAt = 0 }) =>
    value === undefined ? [] : [expiresAt]
  )
  return times.includes(0) ? 0 : Math.max(0, ...times)
}
