/**
 * Move detection by content digests, much as git detects a renamed file. An app moves a card by
 * deleting it from one list and putting it into another. The card's CRDT counters must then keep
 * their per-actor counts (`known-counts.ts`), or two devices that make the same move would double
 * them.
 *
 * Equal totals do not prove a move: Cara and Dan may each have had two beers at table 7. So this
 * file compares a counter's *enclosing values*, which are the records and maps that contain it. A
 * new counter counts as moved if the whole removed value was written again, under the same id or
 * map key.
 */
import { toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import { utf8 } from '../support/text.ts'
import type { DataType, DotNode } from '../api/data-types.ts'
import { isEntry, sortedJson } from './dot-store.ts'
import { below, collectionOf, type NodeAddress } from './moves.ts'

/** The digests of a value that contains a counter. They cover no CRDT metadata. */
export interface EnclosingValue {
  /** Its id, or its key in a map. */
  readonly key: string
  /** A record has one digest for each field. Any other value has a single digest. */
  readonly digests: readonly string[]
}

/** A position in a walk down the CRDT tree of an entry (`dot-store.ts`). */
export interface Cursor {
  readonly place: NodeAddress
  /** `undefined` in a field that only another version of the app's schema has. */
  readonly type: DataType<unknown> | undefined
  /**
   * The values that contain this node, the outermost first. The list begins at the entry or the
   * map's key that is created or removed as a whole. It is computed at the first call.
   */
  enclosing(): readonly EnclosingValue[]
}

/** A JSON text of up to this length is its own digest, which saves most reads the hashing. */
const unhashedLengthMax = 64

export function cursorAt(
  place: NodeAddress,
  type: Cursor['type'],
  node: DotNode,
  outer?: Cursor
): Cursor {
  let values: readonly EnclosingValue[] | undefined
  // A record's field that is itself no record or map (it has no `shape`) adds no digest, because a
  // counter's digest would only be its total.
  const ofThisNode = (): readonly EnclosingValue[] =>
    type === undefined || (place.field !== '' && type.shape === undefined)
      ? []
      : [{ key: place.key, digests: digestsOf(type, node, place) }]
  return {
    place,
    type,
    enclosing: () => (values ??= [...(outer?.enclosing() ?? []), ...ofThisNode()])
  }
}

/**
 * Descends to the child `name`. `isParentStaying` says that the parent exists both before and after
 * the edit. A key of a map is then added or removed by itself, so the values above the key do not
 * count as enclosing.
 */
export function cursorBelow(
  parent: Cursor,
  name: string,
  node: DotNode,
  isParentStaying: boolean
): Cursor {
  const outer = isParentStaying && isEntry(name) ? undefined : parent
  return cursorAt(below(parent.place, name, node), parent.type?.typeAt?.(name), node, outer)
}

/**
 * Compares the enclosing values of two counters. Returns true if the outermost value around one
 * counter is contained in some value around the other, which must have the same key and all of its
 * fields. Equality would be too strict: an app that moves a card to its trash may wrap the card in
 * another record, or add a field such as `deletedAt`.
 */
export function isSameValue(a: readonly EnclosingValue[], b: readonly EnclosingValue[]): boolean {
  const isContainedIn = ([outermost]: typeof a, others: typeof a): boolean =>
    others.some(
      ({ key, digests }) =>
        key === outermost?.key && outermost.digests.every(each => digests.includes(each))
    )
  return isContainedIn(a, b) || isContainedIn(b, a)
}

function digestsOf(type: DataType<unknown>, node: DotNode, place: NodeAddress): readonly string[] {
  const value = type.read(node)
  // Only a record has `fallbackOf`, and it gets one digest for each field. Any other value gets one
  // in all. A bare number is digested with its collection's name, because 3 likes are not 3 views.
  const parts = type.fallbackOf
    ? Object.entries(value as object)
    : [[type.shape ?? collectionOf(place), value]]
  return parts
    .map(part => sortedJson(part))
    .map(text => (text.length > unhashedLengthMax ? toBase64Url(sha256(utf8(text))) : text))
}
