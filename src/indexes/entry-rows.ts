/**
 * Computes the *rows* that one entry contributes to an index. It decodes the entry, calls the app's
 * function `keys`, and encodes each key together with the entry's id as one sortable text
 * (`key-order.ts`).
 *
 * An entry that cannot be decoded, or for which `keys` throws, gets an error in place of rows. So
 * one bad entry, which any member can write, does not stop the index.
 */
import { isStoreError, StoreError } from '../dynamo/core/errors.ts'
import type { Collection } from '../store/api/collections.ts'
import type { RangeEntry, SiblingInfo } from '../store/api/requests.ts'
import { kindOf, reasonOf } from '../store/support/text.ts'
import { encodeKey, rowEndOf } from './key-order.ts'
import type { MaybeYield } from './sorted-rows.ts'
import type { IndexDefinition, IndexKey } from './types.ts'

const keysPerEntryMax = 10_000
/** The limit of an encoded key. A text part takes its length plus two, and a number takes nine. */
const keyCharactersMax = 2048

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
export type Indexer<Value> = (id: string, siblings: readonly SiblingInfo[]) => IndexedItem<Value>

export function indexer<Value>(
  collection: Pick<Collection<Value>, 'decode'>,
  { name, keys }: IndexDefinition<Value, IndexKey>
): Indexer<Value> {
  return (id, siblings) => {
    const item = collection.decode(id, siblings)
    const { value, error: readError, ...rest } = item
    const { firstExpiry, lastExpiry } = expiriesOf(siblings)
    let rows: readonly string[] = []
    let error = readError
    try {
      if (value !== undefined)
        rows = rowsOf(keys(value, { id, siblings, ...rest }), rowEndOf(id, lastExpiry))
    } catch (cause) {
      error ??= new StoreError(
        isStoreError(cause) ? cause.code : 'ERR_OPTIONS',
        `The function keys of the index ${JSON.stringify(name)} has failed for an entry: ${reasonOf(cause)}`,
        { cause }
      )
    }
    const changesAt = firstExpiry < lastExpiry || error !== undefined ? firstExpiry : Infinity
    return { id, rows, dots: siblings.map(({ dot }) => dot), error, changesAt, item }
  }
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
    if (itemText !== undefined) entries.push(index(itemText, siblings))
    const paused = maybeYield()
    if (paused !== undefined) await paused
  }
  return entries
}

function rowsOf(keys: unknown, rowEnd: string): readonly string[] {
  if (!Array.isArray(keys) || keys.length > keysPerEntryMax)
    throw new StoreError(
      'ERR_OPTIONS',
      `It must return an array of at most ${keysPerEntryMax} keys, got ${Array.isArray(keys) ? keys.length : kindOf(keys)}.`
    )
  const rows = new Set<string>()
  for (const key of keys) {
    const encoded = encodeKey(key)
    if (encoded.length > keyCharactersMax)
      throw new StoreError(
        'ERR_OPTIONS',
        `A key may take ${keyCharactersMax} characters, got ${encoded.length}. Shorten its texts.`
      )
    rows.add(encoded + rowEnd)
  }
  return [...rows]
}

/**
 * True if the entry's rows cannot be stored, because it has an error or will change by an expiry.
 * The entry is then read again each time that the index is opened.
 */
export const mustBeReread = ({ error, changesAt }: EntryRows): boolean =>
  error !== undefined || changesAt !== Infinity

export const hasSameItems = (a: readonly string[], b: readonly string[]): boolean =>
  a.length === b.length && a.every(text => b.includes(text))
