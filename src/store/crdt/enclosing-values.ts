/**
 * Move detection by content digests. A new counter counts as moved if the whole value that was
 * removed has been written again, under the same id or key. An equal sum proves nothing, because
 * Cara and Dan may each have had two beers at table 7.
 */
import { toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import { utf8 } from '../support/text.ts'
import type { DataType, DotNode } from '../api/data-types.ts'
import { isEntry, sortedJson } from './dot-store.ts'
import { below, collectionOf, type Place } from './moves.ts'

/** A value around a counter, as the app reads it. */
export interface EnclosingValue {
  /** Its id, or its key in a map. */
  readonly key: string
  /** One for each field of a record, and one in all for any other value. */
  readonly digests: readonly string[]
}

/** A position in a walk through an entry. */
export interface Cursor {
  readonly place: Place
  /** `undefined` in a field of another version. */
  readonly type: DataType<unknown> | undefined
  /** From the value that is created or removed as a whole, down to this node. */
  enclosing(): readonly EnclosingValue[]
}

/** A shorter text is its own digest, which saves most reads the hashing. */
const unhashedLengthMax = 64

export function cursorAt(
  place: Place,
  type: Cursor['type'],
  node: DotNode,
  outer?: Cursor
): Cursor {
  let values: readonly EnclosingValue[] | undefined
  // The field of a counter says no more than its sum.
  const own = (): readonly EnclosingValue[] =>
    type === undefined || (place.field !== '' && type.shape === undefined)
      ? []
      : [{ key: place.key, digests: digestsOf(type, node, place) }]
  return { place, type, enclosing: () => (values ??= [...(outer?.enclosing() ?? []), ...own()]) }
}

/** With `isParentStaying`, a key of a map comes or goes by itself. */
export function cursorBelow(
  parent: Cursor,
  name: string,
  node: DotNode,
  isParentStaying: boolean
): Cursor {
  const outer = isParentStaying && isEntry(name) ? undefined : parent
  return cursorAt(below(parent.place, name, node), parent.type?.typeAt?.(name), node, outer)
}

/** True if one side has the other's whole value. A trash may wrap a card, or add fields to it. */
export function isSameValue(a: readonly EnclosingValue[], b: readonly EnclosingValue[]): boolean {
  const isIn = ([whole]: typeof a, others: typeof a): boolean =>
    others.some(
      ({ key, digests }) =>
        key === whole?.key && whole.digests.every(each => digests.includes(each))
    )
  return isIn(a, b) || isIn(b, a)
}

function digestsOf(type: DataType<unknown>, node: DotNode, place: Place): readonly string[] {
  const value = type.read(node)
  // A bare number has its meaning from its collection: 3 likes are not 3 views.
  const parts = type.fallbackOf
    ? Object.entries(value as object)
    : [[type.shape ?? collectionOf(place), value]]
  return parts
    .map(part => sortedJson(part))
    .map(text => (text.length > unhashedLengthMax ? toBase64Url(sha256(utf8(text))) : text))
}
