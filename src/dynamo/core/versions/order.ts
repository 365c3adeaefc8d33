/**
 * The causal order of contexts and records (happened-before), and whether a record has seen a
 * request.
 */
import type { RequestId } from '../identifiers.ts'
import { counterOf, covers, type CausalContext } from './causal-context.ts'
import type { Dot } from './dot.ts'
import {
  equalRecords,
  mergeRecords,
  type Sibling,
  type StoredRecord,
  type ValueSize
} from './record.ts'

/**
 * True if the context `a` covers every write that `b` covers. If neither descends from the other,
 * the two are concurrent.
 *
 * @example const isNewer = descends(withDots(clock, [dot]), clock)
 */
export function descends(a: CausalContext, b: CausalContext): boolean {
  if (a === b) return true
  // A context has a `vector`, whose counter covers all of an actor's writes up to that number, and
  // `loose` dots, which are single writes after a gap. A loose dot is always at least two past its
  // actor's counter. So if `a` has the counter 3, its loose dots begin at 5 or later, and it lacks
  // write 4. Any higher counter in `b` covers write 4. That is why the counters can be compared
  // without looking at the loose dots of `a`.
  for (const [actor, { counter }] of b.vector) if (counterOf(a, actor) < counter) return false
  return b.loose.every(dot => covers(a, dot))
}

/**
 * How the knowledge in `a` relates to that in `b`; `newer` means that merging `b` into `a` changes
 * nothing.
 */
export function compareRecords(
  a: StoredRecord,
  b: StoredRecord
): 'equal' | 'newer' | 'older' | 'concurrent' {
  if (equalRecords(a, b)) return 'equal'
  const merged = mergeRecords(a, b)
  if (merged === a) return 'newer'
  return merged === b ? 'older' : 'concurrent'
}

/** What a request has written. */
export interface EarlierWrite<Value extends ValueSize = ValueSize> {
  readonly dot: Dot
  /**
   * The sibling that holds the write, or that has superseded it. `writeOf` always sets it. Code
   * that finds an earlier write in another way may know only the dot, and leaves this `undefined`.
   */
  readonly current: Sibling<Value> | undefined
}

/**
 * The write that `request` made in this record, even if since superseded. Keeps a retry from being
 * written again.
 */
export function writeOf<Value extends ValueSize>(
  record: StoredRecord<Value>,
  request: RequestId
): EarlierWrite<Value> | undefined {
  const own = record.siblings.find(sibling => sibling.request === request)
  if (own !== undefined) return { dot: own.dot, current: own }
  for (const current of record.siblings) {
    const earlier = current.superseded.find(write => write.request === request)
    if (earlier !== undefined) return { dot: earlier.dot, current }
  }
  return undefined
}
