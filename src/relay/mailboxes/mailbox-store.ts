/**
 * A `MailboxServer` whose storage is a bucket. At first use it *claims* the bucket, which fences
 * off older relay processes (`claim.ts`), and loads the listings into a *catalog* (`catalog.ts`).
 * It does both again if the bucket was emptied. It has no timer, so its host calls `maintain`.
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
 * Each check lists the bucket's claims, which S3 bills. The interval is half the time for which a
 * member relies on a check of her group's *roster*, the mailbox that would announce a new link.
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
   * Checks in the background whether another process has claimed the bucket. A socket stays with
   * this process when a proxy sends all requests to the new one, so heartbeats make this check. No
   * pong waits for the bucket, and the next pong has the result.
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

  /** Repeats a claim that a full bucket has refused. Rejects while the bucket is still full. */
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
    // Each claim has a higher *epoch* than the one before, and segments are stamped with it. If the
    // bucket has lost its claims and kept its segments, it is claimed again above their epoch.
    if (writtenEpoch >= claim.epoch) return this.#load(writtenEpoch)
    this.#catalog = catalog
    return catalog
  }
}
