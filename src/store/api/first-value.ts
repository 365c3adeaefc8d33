/**
 * The initial value of a live query: which server-rendered rows it accepts, and what it shows of
 * them before its first read.
 */
import { hooksOf } from '../extension/hooks.ts'
import { fromMapKey, toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { partBytes } from '../support/key-input.ts'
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

/** `initial`, if it has this range or entry of the collection. Before there is one, any list fits. */
export function fitting<Value>(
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
  const isOfPart =
    'id' in initial
      ? initial.id === part
      : typeof part !== 'string' &&
        initial.from === boundText(part.from) &&
        initial.to === boundText(part.to) &&
        initial.reverse === (part.reverse ?? false)
  return isOfList && isOfPart ? initial : undefined
}

export function boundText(bound: KeyPart | undefined): string | null {
  return bound === undefined ? null : toMapKey(partBytes(bound))
}

export function boundBytes(text: string | null): Uint8Array | undefined {
  return text === null ? undefined : fromMapKey(text)
}

const firstValues = /* @__PURE__ */ new WeakMap<Rendered, LiveRows<unknown>>()

/** Always the same object, by which a caller can tell that a live value has not read yet. */
export function firstValue<Value>(rendered: Rendered<Value>): LiveRows<Value> {
  if (!firstValues.has(rendered)) firstValues.set(rendered, showing(rendered, rendered.entries))
  return firstValues.get(rendered) as LiveRows<Value>
}

export function showing<Value>(
  rendered: Rendered<Value>,
  entries: RenderedRows<Value>['entries']
): LiveRows<Value> {
  if ('id' in rendered) return { ...unknownEntry, value: entries[0]?.value, isKnown: true }
  const next = boundBytes(rendered.next)
  return { ...unknownEntries, entries, next, isWhole: next === undefined, isKnown: true }
}

/** The names that the server has read, from `from` up to, but without, `to`. */
export function spanRead(rendered: Rendered): { readonly from: string; readonly to: string } {
  const aboveAllBytes = '\u0100'
  if ('id' in rendered) return { from: '', to: aboveAllBytes }
  const { reverse, next } = rendered
  return {
    from: (reverse ? next : null) ?? rendered.from ?? '',
    to: (reverse ? null : next) ?? rendered.to ?? aboveAllBytes
  }
}
