/**
 * The mailboxes of a Node.js relay: a `MailboxServer` whose storage is a *bucket*, which is a
 * folder or S3. A mailbox is a group's log of encrypted *segments*.
 *
 * At first use, the store *claims* the bucket, which fences off older relay processes (`claim.ts`),
 * and loads the names of all segments into a *catalog* (`catalog.ts`). It does both again if the
 * bucket was emptied. If the bucket is too full even for the claim, the store only reads, and
 * claims again once there is space. It has no timer, so the relay calls `maintain` every minute.
 */
import { Counts } from '../../dynamo/core/containers/counts.ts'
import type { Clock } from '../../dynamo/ports/clock.ts'
import type { Bucket } from '../../store/support/bucket.ts'
import { Mutex } from '../../store/support/mutex.ts'
import { Catalog, type MailboxEvent } from './catalog.ts'
import { Claim } from './claim.ts'
import { mailboxLimitDefaults, type MailboxLimits } from './limits.ts'
import { MailboxServer } from './mailbox-server.ts'
import { monitored, type MonitoredBucket } from './monitored-bucket.ts'
import { refusal } from './refusal.ts'

/**
 * How often the heartbeats on members' WebSockets make this process check its claim. Each check
 * lists the claims, which S3 bills, so checks should be rare.
 *
 * But they must not be too rare. Say that a newer process has claimed the bucket, and Ada removes
 * Cy by announcing a new link through that process. This process does not see her append. Its
 * answers to Ben's heartbeats (*pongs*) tell him that nothing has changed, so he goes on syncing
 * with Cy. A member may act on such an answer for 30 seconds, and this process checks twice as
 * often.
 */
const claimCheckEveryMs = 15_000

export interface MailboxStoreOptions {
  readonly bucket: Bucket
  readonly clock: Pick<Clock, 'wallMs'>
  /** A random id, which tells apart two processes that start on the bucket at once. */
  readonly runId: string
  readonly limits?: Partial<MailboxLimits>
  /** Warns the operator. It is called for each occurrence, so the host should limit each `kind`. */
  readonly warn?: (kind: string, message: string) => void
}

export interface MailboxCounts {
  readonly mailboxes: number
  readonly storedBytes: number
  readonly events: ReadonlyMap<MailboxEvent, number>
}

export class MailboxStore extends MailboxServer {
  readonly #options: MailboxStoreOptions
  readonly #bucket: MonitoredBucket
  readonly #events = new Counts<MailboxEvent>()
  readonly #maintenance = new Mutex()
  #catalog: Catalog | undefined
  #loading: Promise<Catalog> | undefined
  #claimCheckedWallMs = -Infinity

  constructor(options: MailboxStoreOptions) {
    super(options.clock, async access =>
      access === 'read' ? this.#current() : this.#writable(await this.#current())
    )
    this.#options = options
    this.#bucket = monitored(options.bucket)
  }

  get counts(): MailboxCounts {
    return { mailboxes: 0, storedBytes: 0, ...this.#catalog?.counts, events: this.#events }
  }

  /** True once another process has claimed the bucket. This process then refuses every call. */
  get isSuperseded(): boolean {
    return this.#catalog?.claim.state === 'superseded'
  }

  /** True after a write has found the bucket full, until a write succeeds. Reads still work. */
  get isFull(): boolean {
    return this.#bucket.isFull()
  }

  /**
   * Claims and lists the bucket, as any first call does. A full bucket is only listed. Rejects with
   * any other error of the bucket.
   */
  async open(): Promise<void> {
    await this.#current()
  }

  /**
   * Resolves to the current claim, which also fences the albums in this bucket. The claim is
   * replaced after the bucket was emptied.
   */
  async claim(): Promise<Claim> {
    return (await this.#current()).claim
  }

  /**
   * Checks in the background whether another process has claimed the bucket. After a deployment, a
   * proxy sends all new requests to the new process, but open sockets stay with this one. No append
   * would tell it that it is superseded, so the sockets' heartbeats make this check. The present
   * pong does not wait for the bucket. If the check finds a newer claim, the next heartbeat is
   * refused.
   */
  override checkFreshness(): void {
    const nowMs = this.#options.clock.wallMs()
    if (Math.abs(nowMs - this.#claimCheckedWallMs) < claimCheckEveryMs) return
    this.#claimCheckedWallMs = nowMs
    // The claim keeps the result as its state, and `maintain` reports a bucket that fails.
    this.#catalog?.claim.confirm().catch(() => undefined)
  }

  /**
   * Notices a successor or an emptied bucket, expires idle mailboxes, and repeats failed deletes.
   * Rejects with the bucket's error.
   */
  maintain(): Promise<void> {
    this.evictRecent()
    return this.#maintenance.run(async () => {
      const catalog = await this.#writable(await this.#current())
      await catalog.maintain(this.#options.clock.wallMs())
      await this.#bucket.probeIfFull()
    })
  }

  /**
   * Waits for the writes that are under way, so that the storage can be moved or deleted after an
   * orderly stop. Without a flush, the reads since the last `maintain` do not postpone any expiry.
   */
  async flush(): Promise<void> {
    await this.#maintenance.settled()
    await this.#catalog?.flush()
  }

  /**
   * Returns a catalog that takes writes. If the bucket was too full for the claim, the catalog is
   * read-only. Its claim is then abandoned, which makes `#current` claim the bucket anew. Rejects
   * while the bucket is still full.
   */
  async #writable(catalog: Catalog): Promise<Catalog> {
    if (!catalog.claim.isReadOnly) return catalog
    await this.#bucket.probeIfFull()
    await catalog.claim.abandon()
    return this.#current()
  }

  async #current(): Promise<Catalog> {
    if (this.isSuperseded) throw refusal('superseded')
    if (this.#catalog !== undefined && this.#catalog.claim.state !== 'lost') return this.#catalog
    this.#loading ??= this.#load(this.#catalog?.claim.epoch ?? 0).finally(() => {
      this.#loading = undefined
    })
    return this.#loading
  }

  async #load(afterEpoch: number): Promise<Catalog> {
    const bucket = this.#bucket
    const { runId, warn } = this.#options
    const limits = { ...mailboxLimitDefaults, ...this.#options.limits }
    const claim = await Claim.take(bucket, runId, afterEpoch)
    if (claim.isOverwritable)
      warn?.(
        'conditions',
        `${bucket.location} ignores If-None-Match, so each append takes one more request. Never start two relays on it at once.`
      )
    const catalog = new Catalog(bucket, claim, limits, (event, message) => {
      this.#events.add(event, 1)
      if (message !== undefined) warn?.(event, `An upload to a mailbox was refused: "${message}"`)
    })
    const writtenEpoch = await catalog.load()
    // Each claim has a higher *epoch* than the one before, and of a mailbox's objects the one with
    // the highest epoch counts as the newest. If the bucket has lost its claims and kept its
    // segments, this claim may be too low, and new segments would sort before old ones. So the
    // bucket is claimed again, above the segments' epoch.
    if (writtenEpoch >= claim.epoch) return this.#load(writtenEpoch)
    this.#catalog = catalog
    return catalog
  }
}
