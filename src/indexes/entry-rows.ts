/**
 * Computes the *rows* that one entry contributes to an index. It decodes the entry, calls the app's
 * function `keys`, and encodes each key together with the entry's id as one sortable text
 * (`key-order.ts`).
 *
 * An entry that cannot be decoded, or for which `keys` throws, gets an error in place of rows. So
 * one bad entry, which any member can write, does not stop the index. A wrong key costs only that
 * key: the entry keeps its other rows, and gets a *fault* row that says what is missing.
 */
import { isStoreError, StoreError } from '../dynamo/core/errors.ts'
import type { Collection } from '../store/api/collections.ts'
import type { RangeEntry, SiblingInfo } from '../store/api/requests.ts'
import { kindOf, reasonOf } from '../store/support/text.ts'
import { encodeFault, encodeKey, rowEndOf } from './key-order.ts'
import type { MaybeYield } from './sorted-rows.ts'
import type { IndexDefinition, IndexedEntry, IndexKey } from './types.ts'

const keysPerEntryMax = 10_000
/** The limit of an encoded key. A text part takes its length plus two, and a number takes nine. */
const keyCharactersMax = 2048
/** A thrown message may quote a whole entry, and a row must stay short. */
const faultCharactersMax = 500

export type AppFunction<Value> = (value: Value, entry: IndexedEntry<Value>) => unknown

/** How an index gets its keys. `indexOf`, `searchOf` and their like each make one. */
export interface Recipe<Value> extends Omit<IndexDefinition<Value, IndexKey>, 'keys'> {
  /** The app's functions that `keyBatches` calls. The index is known by them. */
  readonly functions: readonly AppFunction<Value>[]
  /** Gives an entry's keys in arrays, between which the page can draw. If it throws, they stay. */
  readonly keyBatches: (value: Value, entry: IndexedEntry<Value>) => Iterable<unknown>
}

export interface EntryRows {
  readonly id: string
  readonly rows: readonly string[]
  /** The ids of the writes that the rows were computed from. Equal dots mean an equal value. */
  readonly dots: readonly string[]
  readonly error: StoreError | undefined
  /**
   * The time at which the entry must be indexed again because a value expires, or else `Infinity`.
   *
   * Usually no such time is needed: each row carries the time at which the entry's last value
   * expires, and queries skip the row from then on. There are two exceptions. If one concurrent
   * value expires before another, the merged value changes at the first expiry. And an entry with
   * an error has no row that could carry the expiry, at which the error may end.
   */
  readonly changesAt: number
}

/** The rows of an entry, with its decoded value. */
export interface IndexedItem<Value> extends EntryRows {
  readonly item: ReturnType<Collection<Value>['decode']>
}

/** Computes an entry's rows from its *siblings*, which are its concurrent stored values. */
export type Indexer<Value> = (
  id: string,
  siblings: readonly SiblingInfo[],
  maybeYield: MaybeYield
) => Promise<IndexedItem<Value>>

export function indexer<Value>(
  collection: Pick<Collection<Value>, 'decode'>,
  { name, keyBatches }: Recipe<Value>,
  observers: Iterable<AppFunction<Value>>
): Indexer<Value> {
  return async (id, siblings, maybeYield) => {
    const item = collection.decode(id, siblings)
    const { value, error: readError, ...rest } = item
    const { firstExpiry, lastExpiry } = expiriesOf(siblings)
    const keys = new Set<string>()
    const causes: unknown[] = []
    try {
      if (value !== undefined) {
        const entry = { id, siblings, ...rest }
        for (const observe of observers) observe(value, entry)
        let batches = 0
        for (const batch of keyBatches(value, entry)) {
          addKeys(keys, batch, causes)
          if (batches++ > 0) await maybeYield()
        }
      }
    } catch (cause) {
      causes.push(cause)
    }
    const fault = causes.length === 0 ? undefined : faultOf(name, causes[0])
    const error = readError ?? (keys.size === 0 ? fault : undefined)
    if (fault !== undefined && error === undefined) keys.add(encodeFault(fault))
    const rowEnd = rowEndOf(id, lastExpiry)
    const rows = Array.from(keys, key => key + rowEnd)
    const changesAt = firstExpiry < lastExpiry || error !== undefined ? firstExpiry : Infinity
    return { id, rows, dots: siblings.map(({ dot }) => dot), error, changesAt, item }
  }
}

function faultOf(name: string | undefined, cause: unknown): StoreError {
  const index = name === undefined ? 'An index' : `The index ${JSON.stringify(name)}`
  return new StoreError(
    isStoreError(cause) ? cause.code : 'ERR_OPTIONS',
    `${index} lacks keys of this entry: ${reasonOf(cause).slice(0, faultCharactersMax)}`,
    { cause }
  )
}

/** When the first and the last of an entry's values expire. Deletes do not count. */
function expiriesOf(siblings: readonly SiblingInfo[]): { firstExpiry: number; lastExpiry: number } {
  let [firstExpiry, lastExpiry] = [Infinity, 0]
  for (const { value, expiresAt = Infinity } of siblings) {
    if (value === undefined) continue
    firstExpiry = Math.min(firstExpiry, expiresAt)
    lastExpiry = Math.max(lastExpiry, expiresAt)
  }
  return { firstExpiry, lastExpiry }
}

/** Indexes a page of a list. An item whose name is no text is no entry, and is skipped. */
export async function indexAll<Value>(
  index: Indexer<Value>,
  items: readonly RangeEntry[],
  maybeYield: MaybeYield
): Promise<readonly EntryRows[]> {
  const entries: EntryRows[] = []
  for (const { itemText, siblings } of items) {
    if (itemText !== undefined) entries.push(await index(itemText, siblings, maybeYield))
    const paused = maybeYield()
    if (paused !== undefined) await paused
  }
  return entries
}

/** Adds the good keys of a batch, encoded, and notes the first wrong one. It throws at the limit. */
function addKeys(keys: Set<string>, batch: unknown, causes: unknown[]): void {
  if (!Array.isArray(batch))
    throw new StoreError('ERR_OPTIONS', `keys must return an array of keys, got ${kindOf(batch)}.`)
  for (const key of batch) {
    const encoded = encodedOrNoted(key, causes)
    if (encoded === undefined || keys.has(encoded)) continue
    if (keys.size === keysPerEntryMax)
      throw new StoreError(
        'ERR_OPTIONS',
        `Only its first ${keysPerEntryMax} keys or words count. Split it into several entries.`
      )
    keys.add(encoded)
  }
}

function encodedOrNoted(key: unknown, causes: unknown[]): string | undefined {
  try {
    const encoded = encodeKey(key)
    if (encoded.length <= keyCharactersMax) return encoded
    throw new StoreError(
      'ERR_OPTIONS',
      `A key may take ${keyCharactersMax} characters, got ${encoded.length}. Shorten its texts.`
    )
  } catch (cause) {
    if (causes.length === 0) causes.push(cause)
    return undefined
  }
}

/**
 * True if the entry's rows cannot be stored, because it has an error or will change by an expiry.
 * The entry is then read again each time that the index is opened.
 */
export const mustBeReread = ({ error, changesAt }: EntryRows): boolean =>
  error !== undefined || changesAt !== Infinity

export const hasSameItems = (a: readonly string[], b: readonly string[]): boolean =>
  a.length === b.length && a.every(text => b.includes(text))
