/**
 * The initial value of a live query: which server-rendered rows it accepts, and what it shows of
 * them before its first read.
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
 * Rows that were read before a change which this page has shown, as when a router has fetched them
 * ahead of a click. They are merged with the device's copy like any others, but never shown alone.
 */
export const outdatedRows: WeakSet<Rendered> = /* @__PURE__ */ new WeakSet()

export function isForPeer({ user, cluster }: RenderedRows, peer: object): boolean {
  return (hooksOf(peer).user ?? user) === user && Reflect.get(peer, 'cluster') === cluster
}

/**
 * Returns `initial` if it was rendered for this collection and this `part`, which is an entry's id
 * or a range. While there is no collection yet, rows of any list are accepted.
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
 * The range of item names that the server has read: `from` is inclusive, and `to` is exclusive. In
 * a page that has a `next`, that cursor ends the range.
 */
export function spanRead(rendered: Rendered): { readonly from: string; readonly to: string } {
  const aboveAllBytes = '\u0100'
  if ('id' in rendered) return { from: '', to: aboveAllBytes }
  const { reverse, next } = rendered
  const from = rendered.from ?? ''
  const to = rendered.to ?? aboveAllBytes
  return reverse ? { from: next ?? from, to } : { from, to: next ?? to }
}
