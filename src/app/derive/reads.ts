/**
 * The reads by which a materialized view computes its rows. Each must see every write that a change
 * feed has announced.
 *
 * A feed follows one of a list's owners (the peers that store it), so it can announce a write that
 * only this owner has so far. The view then reads the entry, to compute its row. A quorum read
 * could miss that owner and return the old value. The feed announces the write only once, so the
 * row would stay wrong. Therefore these reads ask all owners.
 *
 * While an owner is away, the reads are *degraded*: they take a quorum, and the callers repeat
 * their work later.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { isFullyReplicated } from '../../dynamo/core/ring/full-replication.ts'
import type { Collection } from '../../store/api/collections.ts'
import type { GetOptions, GetResult, RangeResult, Source } from '../../store/api/requests.ts'
import { hasCode, isOutage, type Lifetime } from './lifetime.ts'
import type { Lists } from './types.ts'

/** Stands for a value that cannot be decoded. */
export class Unreadable {
  readonly error: unknown

  constructor(error: unknown) {
    this.error = error
  }
}

export interface Range {
  readonly from?: Uint8Array | undefined
  readonly to?: Uint8Array | undefined
}

interface Page {
  /** The readable entries come first, in order. */
  readonly values: ReadonlyMap<string, unknown>
  readonly next: Uint8Array | undefined
}

type Read<Result> = (options: GetOptions) => Promise<Result>

const pageLimits = { limit: 500, bytesMax: 512 * 1024 }
const allOwnersTimeoutMs = 3000
const probeMs = 2000
const decodingErrors = /^ERR_(?:VALUE_|DECRYPTION|OPTIONS)/

export class Reads {
  isDegraded = false
  /** Counts the degraded reads. Work during which it has risen may have seen stale values. */
  degradedCount = 0
  readonly #lifetime: Lifetime

  constructor(lifetime: Lifetime) {
    this.#lifetime = lifetime
  }

  /**
   * The quorum `r` to pass to an `update`, which reads the row by itself before it writes. Normally
   * that is all owners. While reads are degraded it is `undefined`, which means the default quorum.
   * The getter then raises `degradedCount`, because that update may read a stale value.
   */
  get quorum(): number | undefined {
    if (!this.isDegraded) return this.#allOwners().r
    this.degradedCount += 1
    return undefined
  }

  record(key: string | readonly [string, string]): Promise<GetResult> {
    return this.#read(options => this.#lifetime.peer.get(key, options))
  }

  records(list: string, range: Range & { readonly reverse?: boolean }): Promise<RangeResult> {
    const { peer } = this.#lifetime
    return this.#read(options => peer.range(list, { ...options, ...pageLimits, ...range }))
  }

  /** Resolves to the value, to `undefined`, or to an `Unreadable`. */
  async value(list: Lists<unknown>, id: string): Promise<unknown> {
    try {
      const { value, error } = await this.#read(options => list.get(id, options))
      return error === undefined ? value : new Unreadable(error)
    } catch (error) {
      if (hasCode(error, decodingErrors)) return new Unreadable(error)
      // An id that makes no valid key cannot have an entry.
      if (hasCode(error, /^ERR_KEY_/)) return undefined
      throw error
    }
  }

  async page(list: Lists<unknown>, range: Range): Promise<Page> {
    try {
      if (!hasEntries(list)) return await this.#pageOfWrapper(list, range)
      const { entries, unreadable, next } = await this.#read(options =>
        list.entries({ ...options, ...pageLimits, ...range })
      )
      const values = new Map(entries.map(({ id, value }) => [id, value]))
      for (const { id, error } of unreadable) values.set(id, new Unreadable(error))
      return { values, next }
    } catch (error) {
      if (hasCode(error, /^ERR_KEY_/)) return { values: new Map(), next: undefined }
      throw error
    }
  }

  async *pages(list: Lists<unknown>, { from, to }: Range): AsyncGenerator<Page['values']> {
    do {
      const { values, next } = await this.page(list, { from, to })
      yield values
      from = next
    } while (from !== undefined)
  }

  /** Reads a page entry by entry, for an app's wrapper of a collection that has no `entries`. */
  async #pageOfWrapper(list: Lists<unknown>, range: Range): Promise<Page> {
    const { entries, next } = await this.records(list.list, range)
    const values = new Map<string, unknown>()
    for (const { itemText: id } of entries)
      if (id !== undefined) values.set(id, await this.value(list, id))
    return { values, next }
  }

  async #read<Result extends { readonly from?: Source }>(read: Read<Result>): Promise<Result> {
    if (!this.isDegraded)
      try {
        return fromOwners(await read(this.#allOwners()))
      } catch (error) {
        // `#allOwners` sets no `r` if the list has a single owner, or under full replication. The
        // failed read has then needed only one replica. A degraded read could not do with fewer, so
        // the error is passed on.
        if (!isOutage(error) || this.#allOwners().r === undefined) throw error
        this.#degradeUntil(read)
      }
    this.degradedCount += 1
    return fromOwners(await read({}))
  }

  /**
   * Opens a circuit breaker: reads are degraded from now on. In the background, the failed read is
   * repeated as a probe until all owners answer again.
   */
  #degradeUntil(probe: Read<unknown>): void {
    if (this.isDegraded) return
    this.isDegraded = true
    this.#lifetime.spawn(async () => {
      while (this.isDegraded) {
        await this.#lifetime.sleep(probeMs)
        this.isDegraded = await probe(this.#allOwners()).then(() => false, isOutage)
      }
    })
  }

  /** The options with which a read waits for every owner. */
  #allOwners(): GetOptions {
    const ring = this.#lifetime.peer.ring()
    // With full replication the feed and the reads both use this member's own replica.
    if (isFullyReplicated(ring)) return {}
    if (ring.owners[0]?.length === 1) return { sloppy: false }
    return { r: ring.replicas, sloppy: false, timeoutMs: allOwnersTimeoutMs }
  }
}

/**
 * Throws if no owner has answered, and the result is from this peer's cache (`'kept'`). The cache
 * may have an entry that another back end has since deleted, and the view would write its row
 * again.
 */
function fromOwners<Result extends { readonly from?: Source }>(result: Result): Result {
  if (result.from !== 'kept') return result
  throw new StoreError('ERR_READ_QUORUM', 'No owner answers, so the derived list waits.')
}

function hasEntries(list: object): list is Pick<Collection<unknown>, 'entries'> {
  return 'entries' in list
}
