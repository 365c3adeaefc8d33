/**
 * The first value of a live query in a page that a server has rendered.
 *
 * The server reads some entries of a list with `renderedEntries`, or one with `renderedEntry`, and
 * sends them with the page as plain JSON. These are the *rendered rows*. The page passes them to a
 * live query as the option `initial`, so that it has something to show before its own first read.
 * This file checks that the rows belong to that query, and turns them into the query's value.
 */
import { hooksOf } from '../extension/hooks.ts'
import { fromMapKey, toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { partBytes } from '../support/key-input.ts'
import { remarksOf } from './remarks.ts'
import type { CollectionReads, LiveEntries, LiveEntry } from './collections.ts'
import type { KeyPart } from './keys.ts'
import type { Rendered, RenderedRows } from './rendered.ts'
import type { WatchRangeOptions } from './requests.ts'
import { unknownEntries, unknownEntry } from './unknown.ts'

export type LiveRows<Value> = LiveEntries<Value> | LiveEntry<Value>

/**
 * Rendered rows that the server read before a change which this page has already shown. Say that a
 * router fetches the rows ahead of Ada's click, and she renames a task meanwhile. Showing those
 * rows as they are would bring the old name back. So they are shown only after they have been
 * merged with the device's copy.
 */
export const outdatedRows: WeakSet<Rendered> = /* @__PURE__ */ new WeakSet()

/** True if the rows were rendered for this peer's cluster, and for its user if it has one. */
export function isForPeer({ user, cluster }: RenderedRows, peer: object): boolean {
  return (hooksOf(peer).user ?? user) === user && Reflect.get(peer, 'cluster') === cluster
}

/**
 * Returns `initial` if it was rendered for this collection and this `part`, which is an entry's id
 * or a range. A page has no collection until its peer has loaded. Until then, only `part` is
 * compared.
 */
export function renderedForQuery<Value>(
  initial: Rendered<Value> | null | undefined,
  collection: Pick<CollectionReads<unknown>, 'peer' | 'list'> | undefined,
  part: string | WatchRangeOptions
): Rendered<Value> | undefined {
  if (initial === undefined || initial === null) return undefined
  if (!Array.isArray(initial.writes))
    throw new StoreError(
      'ERR_OPTIONS',
      'initial must be the result of renderedEntries or renderedEntry.'
    )
  const isOfList =
    collection === undefined ||
    (collection.list === initial.list && isForPeer(initial, collection.peer))
  const isOfPart = hasPart(initial, part)
  return isOfList && isOfPart ? initial : undefined
}

function hasPart(rendered: Rendered, part: string | WatchRangeOptions): boolean {
  if ('id' in rendered) return rendered.id === part
  return (
    typeof part !== 'string' &&
    rendered.from === boundText(part.from) &&
    rendered.to === boundText(part.to) &&
    rendered.reverse === (part.reverse ?? false)
  )
}

/**
 * Encodes the bound of a range as rendered rows carry it: a text with one character for each byte.
 */
export function boundText(bound: KeyPart | undefined): string | null {
  return bound === undefined ? null : toMapKey(partBytes(bound))
}

export function boundBytes(text: string | null): Uint8Array | undefined {
  return text === null ? undefined : fromMapKey(text)
}

const firstValues = /* @__PURE__ */ new WeakMap<Rendered, LiveRows<unknown>>()

/**
 * What a live value shows before its first read. It is always the same object, so a caller can tell
 * that the live value has not read yet.
 */
export function firstValue<Value>(rendered: Rendered<Value>): LiveRows<Value> {
  if (!firstValues.has(rendered)) firstValues.set(rendered, showing(rendered, rendered.entries))
  return firstValues.get(rendered) as LiveRows<Value>
}

/**
 * The value of a live query that shows these entries, in the shape of the rendered range or entry.
 */
export function showing<Value>(
  rendered: Rendered<Value>,
  entries: RenderedRows<Value>['entries']
): LiveRows<Value> {
  const [first] = entries
  if ('id' in rendered)
    return { ...unknownEntry, value: first?.value, ...remarksOf(first ?? {}), isKnown: true }
  const next = boundBytes(rendered.next)
  return { ...unknownEntries, entries, next, isWhole: next === undefined, isKnown: true }
}

/**
 * The range of item names that the server has read: `from` is inclusive, and `to` is exclusive. If
 * a limit has cut the rows short, the range ends at their cursor `next`. Names are relative to the
 * query, so a single entry has the empty name, and its range is unbounded.
 */
export function spanRead(rendered: Rendered): { readonly from: string; readonly to: string } {
  const aboveAllBytes = '\u0100'
  if ('id' in rendered) return { from: '', to: aboveAllBytes }
  const { reverse, next } = rendered
  const from = rendered.from ?? ''
  const to = rendered.to ?? aboveAllBytes
  return reverse ? { from: next ?? from, to } : { from, to: next ?? to }
}
