/**
 * The dependencies of an `Album`, which holds one group's files at a relay. Node.js and a
 * Cloudflare Worker provide them in different ways.
 *
 * When a group replaces its invite link, it gets a new album. The new album does not copy the
 * files, but *borrows* them (`sharing.ts`). The album to which a file was uploaded is the file's
 * *home*, and keeps its bytes. An album *lists* the files that members can download from it,
 * whether they are borrowed or its own. That includes a file which the group no longer needs, until
 * it is deleted. Any other album that it calls is a *neighbour*.
 */
import type { HashFunction } from '../../dynamo/core/bytes/hash.ts'
import type { Clock } from '../../dynamo/ports/clock.ts'
import type { Bucket } from '../../store/support/bucket.ts'
import type { FileLimits } from './limits.ts'
import type { FileLedger } from './quotas.ts'

export type AlbumBucket = Pick<Bucket, 'replace' | 'read' | 'list' | 'delete'>

/**
 * Gives the objects that are written to a bucket an order. It also stops a relay process once a
 * newer process has taken that bucket over. On Node.js, albums share the fence of the mailboxes,
 * which is the class `Claim`. In a Worker, the fence is a plain counter.
 */
export interface Fence {
  /** Returns a stamp for a new object: 20 hexadecimal digits that sort after all earlier stamps. */
  nextStamp(): string
  /** Rejects unless all writes so far are durable, and any later process will see them. */
  confirm(): Promise<void>
}

/** What an album tells other albums about its files. */
export interface Inventory {
  /** Each file that the album lists, with the id of the album that has its bytes. */
  readonly homes: readonly (readonly [name: string, home: string])[]
  /** The files whose bytes the album has. */
  readonly own: readonly string[]
}

/**
 * The calls that one album makes to another album. In a Worker, they go to another Durable Object.
 */
export interface Neighbour {
  inventory(): Promise<Inventory>
  /**
   * Records a loan, and resolves to the files whose bytes this album stores. The album keeps those
   * bytes for as long as `borrower` lists the files.
   */
  lend(borrower: string): Promise<readonly string[]>
  /** Reads one MiB of a file. Resolves to `undefined` if this album lacks those bytes. */
  chunk(name: string, index: number): Promise<Uint8Array | undefined>
  /**
   * Called after a read has met a damaged chunk. Reads the file again, and drops it unless it is
   * intact.
   */
  verify(name: string): Promise<void>
}

export type AlbumEvent = 'stored' | 'lost' | 'expired'

export interface AlbumHost {
  readonly bucket: AlbumBucket
  readonly clock: Pick<Clock, 'wallMs'>
  readonly limits: FileLimits
  readonly sha256: HashFunction
  readonly fence: Fence
  /** Knows the size of all albums, and applies the quotas of each IP address and of the relay. */
  readonly ledger: FileLedger
  readonly hasMailbox: (id: string) => Promise<boolean>
  readonly neighbour: (id: string) => Neighbour
  /** Adds to the metric of the files that were stored, were lost, or have expired. */
  readonly count: (event: AlbumEvent, files: number) => void
}
