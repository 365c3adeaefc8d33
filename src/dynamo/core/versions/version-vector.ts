/**
 * A version vector: for every actor, how many of its writes are known, none left out (the paper,
 * section 4.4, calls it a vector clock).
 *
 * `{ a: 3 }` stands for the write events a:1, a:2 and a:3. It cannot express a set with a hole,
 * such as a:1 and a:3. For that, `causal-context.ts` adds a list of single events. Vectors are
 * never changed in place, and their actors are kept in ascending order, so that equal sets look
 * equal.
 */
import type { Actor } from '../identifiers.ts'

/** What is known of one actor. */
export interface VectorEntry {
  /**
   * The actor's writes from 1 up to this number are known. It is 0 if write 1 is unknown, and the
   * context has only later writes of this actor, as single events.
   */
  readonly counter: number
  /**
   * When the actor was last active: it wrote, or one of its values was superseded. This is a
   * logical clock for each key: a write is stamped one above the highest stamp that its coordinator
   * knows. Its only use is that a vector which has grown too large drops the entries with the
   * lowest stamps.
   */
  readonly stamp: number
}

/** What is known by actor, in ascending order of actors. */
export type VersionVector = ReadonlyMap<Actor, VectorEntry>

export const emptyVector: VersionVector = new Map()

/**
 * The vector of all that `a` or `b` knows: `a` or `b` itself when one of them already knows it all.
 */
export function joinVectors(a: VersionVector, b: VersionVector): VersionVector {
  if (includes(a, b)) return a
  if (includes(b, a)) return b
  // Both vectors are sorted by actor, so they are merged like two sorted lists.
  const joined = new Map<Actor, VectorEntry>()
  const others = b.entries()
  let other = others.next()
  for (const [actor, entry] of a) {
    for (; !other.done && other.value[0] < actor; other = others.next()) joined.set(...other.value)
    const same = !other.done && other.value[0] === actor ? other.value[1] : undefined
    joined.set(actor, same === undefined ? entry : joinEntries(entry, same))
    if (same !== undefined) other = others.next()
  }
  for (; !other.done; other = others.next()) joined.set(...other.value)
  return joined
}

/** A vector of entries that come in any order. */
export function vectorOf(entries: readonly (readonly [Actor, VectorEntry])[]): VersionVector {
  return new Map(
    entries.length < 2 ? entries : entries.toSorted(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0))
  )
}

/** True when `a` has every entry of `b`, or a later one. */
function includes(a: VersionVector, b: VersionVector): boolean {
  if (a === b) return true
  if (a.size < b.size) return false
  for (const [actor, { counter, stamp }] of b) {
    const known = a.get(actor)
    if (known === undefined || known.counter < counter || known.stamp < stamp) return false
  }
  return true
}

function joinEntries(a: VectorEntry, b: VectorEntry): VectorEntry {
  return { counter: Math.max(a.counter, b.counter), stamp: Math.max(a.stamp, b.stamp) }
}
