/**
 * Describes what a tab is watching. A *mirror* (`mirror.ts`) is a tab's in-memory copy of watched
 * data, which the running peer keeps current with *patches*. Its *subject* says which data that is,
 * and how to start the stream of patches.
 *
 * A subject is either a range of a list (`rangeSubject`) or one key (`keySubject`). A key is
 * treated as a range with one item, so that one class of mirror serves both.
 *
 * Keys are bytes, but a mirror handles them as *names*: strings with one character for each byte
 * (`toMapKey`), which sort as the bytes do. An item's name is its key without the subject's
 * `prefix`. For the key `['tasks', 'milk']` in a range of `tasks`, that is the name of `milk`.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { listPrefix } from '../../../dynamo/core/ring/two-part-key.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import type { CheckedRange } from '../../engine/input/options.ts'
import type { EngineLink } from '../service/engine-link.ts'
import { received, type ReceivedItem, type ReceivedPatch } from './view-item.ts'
import { backwards, forwards, type Order } from '../../engine/runtime/sorted-rows.ts'
import { mapped } from '../../engine/runtime/iterators.ts'
import type { RangeState } from '../../sync/watch/patches.ts'

/**
 * Rows that a server has rendered into the page. A mirror shows them before the running peer has
 * sent any, and they are later merged with this device's stored copy (`rendered-subject.ts`).
 */
export interface FirstRows {
  /**
   * True while a new mirror may begin with these rows, without waiting for the device's copy. That
   * ends once the rows have been merged with that copy, because the user may then have seen newer
   * values.
   */
  readonly isAlone: boolean
  readonly items: readonly ReceivedItem[]
  readonly state: RangeState
  /**
   * True if an edit may be based on the item as it is shown, even though no owner has confirmed
   * that this is its current value.
   */
  isEditable(name: string): boolean
  /**
   * Returns a test for those siblings of the device's copy that are older than these rows, and so
   * may be outdated. Returns `undefined` if these rows say nothing about the item.
   */
  staleIn(name: string): ((sibling: SiblingInfo) => boolean) | undefined
}

export interface Subject {
  /** What the keys of its items begin with, as a name. */
  readonly prefix: string
  /** The names of its items are at least `from`, and less than `to`. */
  readonly from: string
  readonly to: string
  readonly order: Order
  readonly first?: FirstRows
  /** Starts the stream `id` at the running peer. */
  patches(
    engineLink: EngineLink,
    id: string,
    limit: number,
    signal: AbortSignal
  ): AsyncIterable<ReceivedPatch>
}

export function rangeSubject(range: CheckedRange): Subject {
  const prefix = toMapKey(listPrefix(range.list))
  return {
    prefix,
    from: range.from === undefined ? forwards.start : toMapKey(range.from),
    to: range.to === undefined ? forwards.end : toMapKey(range.to),
    order: range.reverse ? backwards : forwards,
    patches: (engineLink, id, limit, signal) =>
      mapped(engineLink.call('watchList', { signal }, { ...range, limit }, id), patch =>
        received(engineLink, prefix, patch)
      )
  }
}

/** The subject of a single key. Its one item has the empty name. */
export function keySubject(key: Uint8Array): Subject {
  return {
    prefix: toMapKey(key),
    from: '',
    to: forwards.after(''),
    order: forwards,
    async *patches(engineLink, id, _limit, signal) {
      for await (const change of engineLink.call('watch', { signal }, key, id)) {
        const { siblings, from, isKnown, isEditable, mark } = change
        const only = {
          name: '',
          item: new Uint8Array(0),
          bytes: siblings.reduce((sum, { value }) => sum + (value?.length ?? 0), 0),
          siblings,
          get context() {
            return change.context
          }
        }
        // Each patch replaces the one item, so none has to begin a full listing (`isFirst`). `view`
        // passes on the state of the key's watch as that of a range (`RangeState`).
        yield {
          isFirst: false,
          changed: [only],
          removed: [],
          view: { from, isWhole: isKnown, next: undefined, isKnown, isEditable, mark }
        }
      }
    }
  }
}

/** The name that a key has in a subject; `undefined` if it lies outside. */
export function nameIn({ prefix, from, to }: Subject, key: string): string | undefined {
  const name = key.slice(prefix.length)
  return key.startsWith(prefix) && name >= from && name < to ? name : undefined
}

export function isSameSubject(a: Subject, b: Subject): boolean {
  return (
    a.prefix === b.prefix &&
    a.from === b.from &&
    a.to === b.to &&
    a.order === b.order &&
    a.first === b.first
  )
}
