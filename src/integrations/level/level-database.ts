/**
 * An `abstract-level` database on one list. It has no atomic batches and no snapshots, and of
 * concurrent writes the last one wins.
 */
import { AbstractIterator, AbstractLevel, type AbstractDatabaseOptions } from 'abstract-level'
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { callsAtOnceMin } from '../../dynamo/core/limits.ts'
import type { KeyPart } from '../../store/api/keys.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { RequestOptions } from '../../store/api/requests.ts'
import { keyBytes, partBytes, valueBytes } from '../../store/support/key-input.ts'
import { lastWritten } from '../../store/support/last-write-wins.ts'
import { KeyedMutex } from '../../store/support/mutex.ts'
import { itemOf, LevelCursor, type LevelEntry, type LevelRange } from './level-cursor.ts'

/** Level's own options, such as `valueEncoding`, and those for every request of the database. */
export interface DynameshLevelOptions<Key, Value>
  extends AbstractDatabaseOptions<Key, Value>, Pick<RequestOptions, 'sloppy' | 'timeoutMs'> {}

type Operation =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'del'; readonly key: Uint8Array }

const manifest = {
  encodings: { view: true },
  permanence: true,
  seek: true,
  has: true,
  getSync: false,
  implicitSnapshots: false,
  explicitSnapshots: false,
  createIfMissing: false,
  errorIfExists: false,
  // Level has no flag for this: it takes atomic batches for granted.
  atomicBatches: false
}

/**
 * A Level database whose entries are the items of one list. All peers that open the same list share
 * it. Closing it does not stop the peer. Calls reject with the peer's `StoreError`s. Each owner of
 * the list stores the whole database, and a write costs a read and a put.
 *
 * It has sublevels, encodings, hooks and iterators, and passes the test suite of `abstract-level`.
 * That suite has one writer and no failures, and these things differ from LevelDB:
 *
 * - A batch is not atomic. If its error has `outcome: 'indeterminate'`, repeat it. A batch with a
 *   bad key or value writes nothing.
 * - The last write wins, by the clocks of the peers. Until the key's next write,
 *   `peer.get([list, '/' + key])` still shows all concurrent values.
 * - Offline, a read sees what the device knows, or fails with `ERR_NOT_KNOWN_YET`, as does an
 *   iterator at a gap. With `sloppy: false`, calls fail unless a quorum of owners answers.
 * - Events and hooks see only the writes of this object. `peer.watchRange(list)` follows all peers.
 * - A key and the list's name have at most 1,020 bytes together, and a value has 1 MiB.
 * - There are no snapshots, `getSync`, `createIfMissing` or `errorIfExists`, as `db.supports`
 *   declares.
 *
 * @example
 * const db = new DynameshLevel<string, number>(peer, 'stock', { valueEncoding: 'json' })
 * await db.put('apples', 3)
 * for await (const [name, count] of db.iterator({ gte: 'a' })) console.log(name, count)
 */
export class DynameshLevel<Key = string, Value = string> extends AbstractLevel<
  Uint8Array,
  Key,
  Value
> {
  readonly #peer: Peer
  readonly #list: Uint8Array
  readonly #request: RequestOptions
  /**
   * Lock striping: the keys are hashed onto a fixed number of mutexes, the *stripes*. A key always
   * takes the same stripe, so its calls keep their order. And only one call runs in each stripe, so
   * a burst cannot overload the peer.
   */
  readonly #stripes = new KeyedMutex<number>()
  readonly #clearing = new Set<Promise<void>>()

  /** @throws `ERR_KEY_*` for a bad name of the list */
  constructor(
    peer: Peer,
    list: KeyPart,
    { sloppy = true, timeoutMs, ...options }: DynameshLevelOptions<Key, Value> = {}
  ) {
    super(manifest, options)
    this.#peer = peer
    this.#list = partBytes(list)
    this.#request = { sloppy, ...(timeoutMs === undefined ? {} : { timeoutMs }) }
  }

  protected async _close(): Promise<void> {
    await Promise.allSettled([this.#stripes.settled(), ...this.#clearing])
  }

  protected async _get(key: Uint8Array): Promise<Uint8Array | undefined> {
    const storeKey = this.#keyOf(key)
    const { siblings } = await this.#queued(storeKey, () => this.#peer.get(storeKey, this.#request))
    return lastWritten(siblings)?.value
  }

  protected _getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    return Promise.all(keys.map(key => this._get(key)))
  }

  protected async _has(key: Uint8Array): Promise<boolean> {
    return (await this._get(key)) !== undefined
  }

  protected _hasMany(keys: readonly Uint8Array[]): Promise<boolean[]> {
    return Promise.all(keys.map(key => this._has(key)))
  }

  protected async _put(key: Uint8Array, value: Uint8Array): Promise<void> {
    return this.#writeAll([{ type: 'put', key, value }])
  }

  protected async _del(key: Uint8Array): Promise<void> {
    return this.#writeAll([{ type: 'del', key }])
  }

  protected async _batch(operations: readonly Operation[]): Promise<void> {
    await this.#writeAll(operations).catch(partlyWritten)
  }

  /**
   * Checks all operations first, so a bad key or value throws before anything is written. Of
   * several operations on one key, only the last is written. Once a write has failed, the writes
   * that are still queued are skipped.
   */
  #writeAll(operations: readonly Operation[]): Promise<void> {
    const checked = operations.map(operation => ({
      key: this.#keyOf(operation.key),
      value: operation.type === 'put' ? valueBytes(operation.value) : undefined
    }))
    const writes = [...new Map(checked.map(write => [toMapKey(write.key), write])).values()]
    const errors: unknown[] = []
    return Promise.all(
      writes.map(({ key, value }) =>
        this.#queued(key, async () => {
          if (errors.length === 0)
            await this.#write(key, value).catch((error: unknown) => errors.push(error))
        })
      )
    ).then(() => {
      if (errors.length > 0) throw errors[0]
    })
  }

  protected async _clear(range: LevelRange): Promise<void> {
    const clearing = this.#clear(range)
    this.#clearing.add(clearing)
    await clearing.catch(partlyWritten).finally(() => this.#clearing.delete(clearing))
  }

  protected _iterator(range: LevelRange): AbstractIterator<this, Uint8Array, Uint8Array> {
    return new LevelIterator(this, range, this.#cursor(range))
  }

  async #clear(range: LevelRange): Promise<void> {
    const cursor = this.#cursor(range)
    const deletes: Operation[] = []
    // Level gives a negative limit for "no limit".
    for (let count = 0; range.limit < 0 || count < range.limit; count++) {
      const entry = await cursor.next()
      if (entry === undefined) break
      deletes.push({ type: 'del', key: entry[0] })
      if (deletes.length === callsAtOnceMin) await this.#writeAll(deletes.splice(0))
    }
    await this.#writeAll(deletes)
  }

  async #write(key: Uint8Array, value: Uint8Array | undefined): Promise<unknown> {
    if (value === undefined)
      return this.#peer.delete(key, undefined, { ...this.#request, force: true })
    const read = await this.#peer.get(key, this.#request).catch((error: unknown) => {
      // An offline device takes the write all the same. It becomes a sibling of whatever the owners
      // hold.
      if (isStoreError(error) && error.code === 'ERR_NOT_KNOWN_YET') return undefined
      throw error
    })
    return this.#peer.put(key, read?.context, value, this.#request)
  }

  #queued<Result>(key: Uint8Array, call: () => Promise<Result>): Promise<Result> {
    // A polynomial hash of the key, modulo a prime, picks the stripe.
    const index = key.reduce((hash, byte) => (hash * 31 + byte) % 65_521, 0) % callsAtOnceMin
    return this.#stripes.run(index, call)
  }

  #keyOf(key: Uint8Array): Uint8Array {
    return keyBytes([this.#list, itemOf(key)])
  }

  #cursor(range: LevelRange): LevelCursor {
    return new LevelCursor(
      page => this.#peer.range(this.#list, { ...this.#request, ...page }),
      range
    )
  }
}

class LevelIterator<Database> extends AbstractIterator<Database, Uint8Array, Uint8Array> {
  readonly #cursor: LevelCursor

  constructor(database: Database, range: LevelRange, cursor: LevelCursor) {
    super(database, range)
    this.#cursor = cursor
  }

  protected _next(): Promise<LevelEntry | undefined> {
    return this.#cursor.next()
  }

  protected _seek(key: Uint8Array): void {
    this.#cursor.seek(key)
  }
}

/**
 * Wraps the error of a batch. The outcome of the one request that failed says nothing about the
 * others.
 */
function partlyWritten(cause: unknown): never {
  if (!isStoreError(cause)) throw cause
  const message =
    'Some keys of this call may have been written; repeat the whole call. One request failed: ' +
    cause.message
  throw new StoreError(cause.code, message, { outcome: 'indeterminate', cause })
}
