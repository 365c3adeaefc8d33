/**
 * The deduplication table of a replica. It remembers the writes that were recently overwritten
 * (*superseded*), by key and request id, with the *dot* (the version id) that each was given.
 * `replica-operation.ts` consults it, so that a retry of such a write is not stored as a new one.
 *
 * Say that Ada's put of "red" is stored, while a second attempt of it is stuck on a slow link. Ben
 * overwrites "red" with "blue". When the second attempt arrives, "red" must not come back beside
 * "blue". A record lists only a bounded number of the writes that it has superseded, and this table
 * recognises some that the record no longer lists.
 *
 * The table is in memory and bounded: every overwrite adds an entry, which evicts the oldest once
 * the table is full. So a request that is known to have an attempt under way
 * (`../requests/stray-puts.ts`) is *pinned* in a second table, where only other pins evict it.
 */
import { toMapKey } from '../../core/bytes/bytes.ts'
import { RecentMap } from '../../core/containers/recent-map.ts'
import { withoutValue, type RequestId } from '../../core/identifiers.ts'
import { rememberedRequestsMax } from '../../core/limits.ts'
import type { StoredRecord, SupersededWrite } from '../../core/versions/record.ts'

export class SupersededWrites {
  readonly #recent = new RecentMap<string, SupersededWrite>(rememberedRequestsMax)
  readonly #pinned = new RecentMap<string, { write: SupersededWrite | undefined }>(
    rememberedRequestsMax
  )

  get(key: Uint8Array, request: RequestId): SupersededWrite | undefined {
    const name = nameOf(key, request)
    return this.#recent.get(name) ?? this.#pinned.get(name)?.write
  }

  /**
   * Call when a key's record changes. Remembers the writes in `before` that `after` has dropped.
   */
  remember(key: Uint8Array, before: StoredRecord, after: StoredRecord): void {
    if (before === after || before.siblings.length === 0) return
    for (const { request, dot } of before.siblings) {
      if (after.siblings.some(each => each.request === request)) continue
      const name = nameOf(key, request)
      this.#recent.set(name, { request, dot })
      const pin = this.#pinned.get(name)
      if (pin !== undefined) pin.write = { request, dot }
    }
  }

  /**
   * Keeps a request from being evicted by ordinary writes. If the request's write is not superseded
   * yet, the pin starts out empty, and `remember` fills it in once that happens. Returns false if
   * the request was pinned before.
   */
  pin(key: Uint8Array, request: RequestId): boolean {
    const name = nameOf(key, request)
    if (this.#pinned.get(name) !== undefined) return false
    this.#pinned.set(name, { write: this.#recent.get(name) })
    return true
  }
}

/** An entry's name includes the key, because callers may use one request id for several keys. */
function nameOf(key: Uint8Array, request: RequestId): string {
  return withoutValue(request) + toMapKey(key)
}
