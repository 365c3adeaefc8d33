/**
 * Opens and maintains all *albums* of a Node.js relay. An album holds one group's encrypted files
 * (`album.ts`). The albums lie in the same *bucket*, a folder or S3, as the mailboxes with the
 * groups' edits. The store has no timer, so the relay calls `maintain` every minute.
 *
 * Only one relay process may write a bucket. Each process takes a *claim* on it, with a higher
 * number (*epoch*) than the process before, and that fences the older process off
 * (`mailboxes/claim.ts`). The albums take no claim of their own, and use that of the mailboxes,
 * which this file calls the `fence`. What the relay remembers of its albums is valid only under one
 * claim. So it all lives in an `AlbumCatalog`, which `AlbumStore` replaces when the claim changes.
 *
 * A *head* is the object in the bucket that lists an album's files. The *ledger* counts the albums'
 * bytes against their quotas. A *neighbour* is another album, whose stored files an album may share
 * in place of a copy.
 */
import { wordAsHex } from '../../dynamo/core/bytes/bytes.ts'
import { sha256, type HashFunction } from '../../dynamo/core/bytes/hash.ts'
import { Counts } from '../../dynamo/core/containers/counts.ts'
import type { Clock } from '../../dynamo/ports/clock.ts'
import { epochOf } from '../mailboxes/claim.ts'
import type { MailboxStore } from '../mailboxes/mailbox-store.ts'
import { Album } from './album.ts'
import type { AlbumBucket, AlbumEvent, AlbumHost, Fence, Neighbour } from './host.ts'
import { dayMs, fileLimitDefaults, type FileLimits } from './limits.ts'
import { headsIn, headsPrefix, shards, type Head } from './objects.ts'
import { LocalLedger } from './quotas.ts'
import { RecordCache } from './record-cache.ts'

export interface AlbumStoreOptions {
  readonly bucket: AlbumBucket
  readonly clock: Pick<Clock, 'wallMs'>
  /** The mailboxes in the same bucket. Their claim fences the albums too. */
  readonly mailboxes: Pick<MailboxStore, 'has' | 'claim'>
  readonly limits?: Partial<FileLimits>
  readonly sha256?: HashFunction
}

export interface AlbumCounts {
  readonly albums: number
  readonly storedBytes: number
  /** How many files were stored, were lost, or have expired. */
  readonly events: ReadonlyMap<AlbumEvent, number>
}

/**
 * One call of `maintain` visits this many albums. With one call a minute, a relay gets through
 * 16,384 albums in about four hours.
 */
const albumsOfMaintenanceMax = 64

export class AlbumStore {
  readonly #options: AlbumStoreOptions
  readonly #events = new Counts<AlbumEvent>()
  #catalog: AlbumCatalog | undefined

  constructor(options: AlbumStoreOptions) {
    this.#options = options
  }

  get counts(): AlbumCounts {
    return { albums: 0, storedBytes: 0, ...this.#catalog?.ledger.counts, events: this.#events }
  }

  /**
   * Runs `work` on the album, which stays in memory meanwhile. Reading an unknown id stores
   * nothing.
   */
  async use<Result>(id: string, work: (album: Album) => Promise<Result>): Promise<Result> {
    return (await this.#current()).use(id, work)
  }

  /** Maintains some of the albums that have waited for a day. Rejects with the first failure. */
  async maintain(signal?: AbortSignal): Promise<void> {
    const catalog = await this.#current()
    const failures: unknown[] = []
    for (const id of catalog.takeDue())
      if (signal?.aborted !== true)
        await catalog
          .use(id, album => album.maintain())
          .catch((error: unknown) => failures.push(error))
    if (failures.length > 0) throw failures[0]
  }

  /** Waits for the changes that are under way. */
  async flush(): Promise<void> {
    await this.#catalog?.settled()
  }

  /**
   * Returns the catalog for the current claim. The mailboxes take a new claim when the bucket was
   * emptied or restored, and the albums must then be listed again.
   */
  async #current(): Promise<AlbumCatalog> {
    const fence = await this.#options.mailboxes.claim()
    if (this.#catalog?.fence !== fence)
      this.#catalog = new AlbumCatalog(this.#options, fence, (event, files) =>
        this.#events.add(event, files)
      )
    const catalog = this.#catalog
    await catalog.load()
    return catalog
  }
}

interface OpenAlbum {
  readonly album: Album
  /** How many calls are using the album. */
  users: number
  maintainedMs: number
}

/** The albums of a bucket, for as long as one claim holds. */
class AlbumCatalog {
  readonly fence: Fence
  readonly ledger: LocalLedger
  readonly #host: AlbumHost
  readonly #cache = new RecordCache()
  readonly #albums = new Map<string, OpenAlbum>()
  #loading: Promise<void> | undefined
  /**
   * The lowest epoch for new *stamps*. A stamp is the id of an object in the bucket. It begins with
   * the epoch. If an album has several heads, the one with the highest stamp is the current one
   * (`objects.ts`). If a bucket loses its claims and keeps its albums, the epochs begin anew, and
   * each new head would lose against an old one. So stamps use an epoch above all that the stored
   * heads have.
   */
  #epochMin = 0

  constructor(options: AlbumStoreOptions, fence: Fence, count: AlbumHost['count']) {
    const limits = { ...fileLimitDefaults, ...options.limits }
    this.fence = fence
    this.ledger = new LocalLedger(limits)
    this.#host = {
      bucket: options.bucket,
      clock: options.clock,
      sha256: options.sha256 ?? sha256,
      limits,
      fence: { nextStamp: () => this.#nextStamp(), confirm: () => fence.confirm() },
      count,
      ledger: this.ledger,
      hasMailbox: id => options.mailboxes.has(id),
      neighbour: id => this.#neighbour(id)
    }
  }

  load(): Promise<void> {
    return (this.#loading ??= this.#scan().catch((error: unknown) => {
      this.#loading = undefined
      throw error
    }))
  }

  async use<Result>(id: string, work: (album: Album) => Promise<Result>): Promise<Result> {
    const open = this.#albums.get(id) ?? this.#add(id, [], this.#host.clock.wallMs())
    open.users++
    try {
      return await work(open.album)
    } finally {
      if (--open.users === 0 && open.album.isAbsent) this.#albums.delete(id)
    }
  }

  /**
   * Returns the next albums to maintain, and counts them as maintained now. An album that `#scan`
   * has found is due at once. So is one whose last maintenance seems a day or more in the future,
   * because the clock was set back.
   */
  takeDue(): readonly string[] {
    const wallMs = this.#host.clock.wallMs()
    const due = [...this.#albums]
      .filter(([, { maintainedMs }]) => Math.abs(wallMs - maintainedMs) >= dayMs)
      .slice(0, albumsOfMaintenanceMax)
    for (const [, open] of due) open.maintainedMs = wallMs
    return due.map(([id]) => id)
  }

  async settled(): Promise<void> {
    await Promise.all(Array.from(this.#albums.values(), ({ album }) => album.settled()))
  }

  /**
   * Lists all albums, and enters them in the ledger. A head's name has the album's size and the IP
   * address whose quota it counts against, so no object needs to be read.
   */
  async #scan(): Promise<void> {
    const headsById = new Map<string, Head[]>()
    for (const shard of shards)
      for (const head of headsIn(await this.#host.bucket.list(headsPrefix(shard))))
        headsById.set(head.id, [...(headsById.get(head.id) ?? []), head])
    for (const [id, heads] of headsById) {
      this.#add(id, heads, -Infinity)
      for (const head of heads) {
        this.#epochMin = Math.max(this.#epochMin, epochOf(head.stamp) + 1)
        await this.ledger.settle(id, head)
      }
    }
  }

  #nextStamp(): string {
    const stamp = this.fence.nextStamp()
    const epoch = wordAsHex(Math.max(epochOf(stamp), this.#epochMin))
    return epoch + stamp.slice(epoch.length)
  }

  #add(id: string, heads: readonly Head[], maintainedMs: number): OpenAlbum {
    const open = { album: new Album(id, heads, this.#host, this.#cache), users: 0, maintainedMs }
    this.#albums.set(id, open)
    return open
  }

  #neighbour(id: string): Neighbour {
    return {
      inventory: () => this.use(id, album => album.inventory()),
      lend: borrower => this.use(id, album => album.lend(borrower)),
      chunk: (name, index) => this.use(id, album => album.chunk(name, index)),
      verify: name => this.use(id, album => album.verify(name))
    }
  }
}
