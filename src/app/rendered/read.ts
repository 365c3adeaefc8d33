/**
 * Server-side rendering: reads the first rows of a page at a back end, with the permissions
 * (*grants*) of the page's user. The result has the plain values, and also the writes behind them,
 * so that the browser can edit the rows and tell which of its own copies are older.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { remarksOf } from '../../store/api/remarks.ts'
import type { Collection } from '../../store/api/collections.ts'
import { boundText } from '../../store/api/first-value.ts'
import type { Peer } from '../../store/api/peer.ts'
import type {
  RenderedEntries,
  RenderedEntry,
  RenderedRows,
  RenderedWrite
} from '../../store/api/rendered.ts'
import type { RangeOptions, SiblingInfo, Source } from '../../store/api/requests.ts'
import { keyBytes, partBytes } from '../../store/support/key-input.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { checkedLogin, mustGrantKey, mustGrantList, type Login } from '../http/login.ts'
import type { HttpLogin } from '../http/options.ts'
import { plainEntries } from './plain-entries.ts'

type Readable<Value> = Pick<Collection<Value>, 'peer' | 'list' | 'decode' | 'isEncrypted'>

/** The options of `renderedEntry`. */
export interface RenderedEntryOptions {
  /** How long the page may wait for its rows. @default 1,000 */
  readonly timeoutMs?: number | undefined
}

/** The options of `renderedEntries`. */
export interface RenderedEntriesOptions
  extends RenderedEntryOptions, Pick<RangeOptions, 'from' | 'to' | 'reverse'> {
  /** How many entries are read, 1..1,000. The read also ends at a megabyte. @default 100 */
  readonly limit?: number | undefined
}

/**
 * The limits of one read. The browser hydrates all rendered rows at once, and does nothing else
 * meanwhile, so they must be few.
 */
const rowsMax = { entries: 1000, bytes: 1_000_000 } as const
const waitMs = 1000

/**
 * Reads the first entries of a list for the page of a user, who must have a grant for it. The
 * result is plain JSON, for the option `initial`. Fails with `ERR_FORBIDDEN`, with `ERR_USAGE` for
 * an encrypted collection, and with `ERR_READ_QUORUM` if the owners do not answer.
 *
 * It takes `from`, `to`, `reverse` and `limit`, and reads 100 entries by default, and at most 1,000
 * or a megabyte. Give the same range to the hook that gets `initial`, or it ignores the rows. The
 * hook's own `limit` may be larger, or missing.
 *
 * @example const initial = await renderedEntries(items, { user: 'ada', grants: [{ prefix: 'items', read: true }] }, { limit: 50 })
 */
export async function renderedEntries<Value>(
  collection: Readable<Value>,
  login: HttpLogin,
  options: RenderedEntriesOptions = {}
): Promise<RenderedEntries<Value>> {
  const names = ['from', 'to', 'reverse', 'limit', 'timeoutMs']
  const reader = new OptionReader('renderedEntries options', options, names)
  const limit = reader.integer('limit', 100, 1, rowsMax.entries)
  reader.finish()
  const { peer, who, head } = begin(collection, login)
  mustGrantList(who, partBytes(collection.list))
  const { from, to, reverse = false, timeoutMs = waitMs } = options
  const range = { from, to, reverse, limit, timeoutMs, bytesMax: rowsMax.bytes }
  const { entries, next } = await fromOwners(peer.range(collection.list, range))
  const items = entries.flatMap(({ itemText: id, siblings }) =>
    id === undefined ? [] : [{ id, siblings }]
  )
  return {
    ...head,
    ...rowsOf(collection, items),
    from: boundText(from),
    to: boundText(to),
    reverse,
    next: next === undefined ? null : toMapKey(next)
  }
}

/**
 * Reads one entry for the page of a user, like `renderedEntries`. Give the result to
 * `useEntry(collection, id, { initial })`.
 *
 * @example const initial = await renderedEntry(items, 'milk', { user: 'ada', grants: [{ prefix: 'items', read: true }] })
 */
export async function renderedEntry<Value>(
  collection: Readable<Value>,
  id: string,
  login: HttpLogin,
  options: RenderedEntryOptions = {}
): Promise<RenderedEntry<Value>> {
  new OptionReader('renderedEntry options', options, ['timeoutMs']).finish()
  const { peer, who, head } = begin(collection, login)
  const key = [collection.list, id] as const
  mustGrantKey(who, keyBytes(key), 'read')
  const { siblings } = await fromOwners(peer.get(key, { timeoutMs: options.timeoutMs ?? waitMs }))
  return { ...head, ...rowsOf(collection, [{ id, siblings }]), id }
}

/** Checks the collection and the login. `head` has the fields that all results share. */
function begin(
  collection: Readable<unknown>,
  login: HttpLogin
): { peer: Peer; who: Login; head: Omit<RenderedRows, 'entries' | 'writes'> } {
  const { list, isEncrypted } = collection
  if (isEncrypted === true)
    throw new StoreError(
      'ERR_USAGE',
      `The collection ${JSON.stringify(list)} is encrypted, and its rows would be plain text in ` +
        'the HTML. Render the page without them, and let the browser read them.'
    )
  if (!login)
    throw new StoreError('ERR_NOT_ADMITTED', 'Nobody is logged in. Render the page without rows.')
  const peer = collection.peer as Peer
  const who = checkedLogin(login)
  return { peer, who, head: { cluster: peer.cluster, user: who.user, list, readAt: Date.now() } }
}

/**
 * Passes a result on only if the owners have given it, and rejects one from the back end's cache.
 * The rendered rows are dated with the time of this read. So a device would take an old cached copy
 * for newer than its own data, and hide the entries that the cached copy lacks.
 */
async function fromOwners<Result extends { readonly from: Source }>(
  reading: Promise<Result>
): Promise<Result> {
  const result = await reading.catch((error: unknown) => {
    if ((error as StoreError).code !== 'ERR_NOT_KNOWN_YET') throw error
  })
  if (result?.from === 'owners') return result
  throw new StoreError(
    'ERR_READ_QUORUM',
    'The servers have not answered in time. Render the page without rows.'
  )
}

function rowsOf<Value>(
  collection: Readable<Value>,
  items: readonly { readonly id: string; readonly siblings: readonly SiblingInfo[] }[]
): Pick<RenderedRows<Value>, 'entries' | 'writes'> {
  return {
    entries: plainEntries(
      collection.list,
      items.flatMap(({ id, siblings }) => {
        const { value, ...read } = collection.decode(id, siblings)
        return value === undefined ? [] : [{ id, value, ...remarksOf(read) }]
      })
    ),
    writes: items.map(({ id, siblings }) => [id, siblings.map(writeOf)])
  }
}

function writeOf({ dot, requestId, hybridTime, expiresAt, value }: SiblingInfo): RenderedWrite {
  return [dot, requestId, hybridTime, expiresAt ?? null, value ? toMapKey(value) : null]
}
