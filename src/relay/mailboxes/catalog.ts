/**
 * Reads and changes the mailboxes of a Node.js relay, for `mailbox-store.ts`. A mailbox is a
 * group's log of encrypted *segments*, and all mailboxes lie in one *bucket*, a folder or S3.
 *
 * A catalog lasts as long as this process holds its *claim*, which fences off other relay processes
 * (`claim.ts`). Nobody else changes the bucket meanwhile, so the names of all segments are kept in
 * memory, and a visit that finds nothing new costs no call to the bucket. `claim.confirm()` rejects
 * if another process has taken the bucket over. It is called before an append is acknowledged, and
 * before a mailbox is emptied.
 *
 * Each segment is one object, whose *label* has the segment's name, an ascending *stamp*, and the
 * *payer*, the address whose quota the mailbox counts for. A mailbox's newest object is its *head*,
 * and writing the head commits an append (`objects.ts`). An append may replace earlier segments, so
 * the head also says which of them stay. The others are *garbage*, and are deleted afterwards.
 *
 * A mailbox that has lost a segment is emptied. Its members have all the data, and refill it.
 */
import type { AppendResult } from '../../dynamo/ports/mailbox.ts'
import type { SegmentHeader } from '../../relay-formats/envelope.ts'
import { isIntact, segmentName } from '../../relay-formats/listing.ts'
import type { Bucket } from '../../store/support/bucket.ts'
import { KeyedMutex } from '../../store/support/mutex.ts'
import { Semaphore } from '../../store/support/semaphore.ts'
import { payerOf } from '../limits/payers.ts'
import { checkAppend } from './append-rule.ts'
import { epochOf, type Claim } from './claim.ts'
import { Garbage } from './garbage.ts'
import { IdleDays } from './idle-days.ts'
import { evictableAfterDays, type MailboxLimits } from './limits.ts'
import { committedLabels, labelOf, nameIn, pathOf } from './objects.ts'
import { scan, segmentIn, stampIn, withTrailer } from './objects.ts'
import { Quotas, usageOf, usageOfNames, type Shortage } from './quotas.ts'

/** A mailbox was emptied, or a quota has refused an append. */
export type MailboxEvent = 'damaged' | 'expired' | Shortage['reason']

/** Recoveries are limited, because each recovery has a whole segment in memory. */
const recoveriesAtOnce = 4

export class Catalog {
  readonly claim: Claim
  readonly #bucket: Bucket
  readonly #limits: MailboxLimits
  readonly #report: (event: MailboxEvent, message?: string) => void
  readonly #quotas: Quotas
  readonly #garbage: Garbage
  readonly #idleDays: IdleDays
  /** The labels of each mailbox, joined by spaces: one string takes far less memory than many. */
  readonly #labels = new Map<string, string>()
  /**
   * The mailboxes that nobody has used since the start. A crash may have left garbage among their
   * labels, which their first use removes.
   */
  readonly #unrecovered = new Set<string>()
  readonly #changes = new KeyedMutex<string>()
  readonly #recoveries = new Semaphore(recoveriesAtOnce)

  constructor(
    bucket: Bucket,
    claim: Claim,
    limits: MailboxLimits,
    report: (event: MailboxEvent, message?: string) => void
  ) {
    this.claim = claim
    this.#bucket = bucket
    this.#limits = limits
    this.#report = report
    this.#quotas = new Quotas(limits)
    this.#garbage = new Garbage(bucket)
    this.#idleDays = new IdleDays(bucket)
  }

  get counts(): { readonly mailboxes: number; readonly storedBytes: number } {
    return { mailboxes: this.#labels.size, storedBytes: this.#quotas.storedBytes }
  }

  /**
   * Lists the bucket. Resolves to the highest *epoch*, the number of a process's claim, under which
   * a segment was written.
   */
  async load(): Promise<number> {
    let epoch = 0
    for await (const [id, labels] of scan(this.#bucket)) {
      this.#setLabels(id, labels)
      this.#unrecovered.add(id)
      epoch = Math.max(epoch, epochOf(this.#headStamp(id)))
    }
    await this.#idleDays.load()
    return epoch
  }

  has(id: string): boolean {
    return this.#labels.has(id)
  }

  async list(id: string): Promise<readonly string[]> {
    await this.#touch(id)
    return this.#labelsOf(id).map(nameIn)
  }

  async read(id: string, name: string): Promise<Uint8Array | undefined> {
    await this.#touch(id)
    const label = this.#labelsOf(id).find(each => nameIn(each) === name)
    if (label === undefined) return undefined
    const object = await this.#intactObject(id, label)
    if (object !== undefined) return segmentIn(label, object)
    await this.#changes.run(id, async () => {
      // An append may have replaced the segment during the read.
      if (this.#labelsOf(id).includes(label)) await this.#empty(id, 'damaged')
    })
    return undefined
  }

  /** Appends a segment whose signature the caller has verified. */
  async append(
    id: string,
    header: SegmentHeader,
    segment: Uint8Array,
    address: string
  ): Promise<AppendResult> {
    await this.#touch(id)
    await this.claim.confirmBeforeFirstWrite()
    // Garbage counts for no quota. If the bucket refuses deletes, appends would fill it without
    // bound. So once much garbage is left, an append first retries the deletes, and fails if they
    // do.
    if (this.#garbage.isPilingUp) await this.#garbage.retry()
    return this.#changes.run(id, () => this.#compareAndSwap(id, header, segment, address))
  }

  /** Confirms the claim, empties the mailboxes that have expired, and repeats failed deletes. */
  async maintain(wallMs: number): Promise<void> {
    await this.claim.confirm()
    const ids = [...this.#labels.keys()]
    this.#idleDays.advance(
      wallMs,
      ids.map(id => this.#headStamp(id))
    )
    const idleDaysOf = (id: string): number => this.#idleDays.of(this.#headStamp(id))
    const isExpired = (id: string): boolean =>
      idleDaysOf(id) > this.#limits.idleDaysMax ||
      (idleDaysOf(id) > evictableAfterDays &&
        this.#quotas.isSpaceShort(usageOf(this.#labelsOf(id)).payer))
    for (const id of ids.filter(isExpired).sort((a, b) => idleDaysOf(b) - idleDaysOf(a)))
      await this.#changes.run(id, async () => {
        // The mailboxes before this one may have freed enough. Or a member has used this one during
        // the wait for the mutex.
        if (isExpired(id)) await this.#empty(id, 'expired')
      })
    await this.#garbage.retry()
    await this.#idleDays.save()
  }

  /**
   * Waits for the changes that are under way, and saves for how many days each mailbox has been
   * idle, by which mailboxes expire.
   */
  async flush(): Promise<void> {
    await this.#changes.settled()
    if (this.claim.state === 'held') await this.#idleDays.save()
  }

  async #compareAndSwap(
    id: string,
    header: SegmentHeader,
    segment: Uint8Array,
    address: string
  ): Promise<AppendResult> {
    const labels = this.#labelsOf(id)
    const name = segmentName(header.number, segment)
    const checked = checkAppend(labels.map(nameIn), header, name)
    if (checked.status !== 'next') return checked
    const kept = labels.filter(label => checked.kept.has(nameIn(label)))
    const stamp = this.claim.nextStamp()
    const { payer, shortage } = this.#quotas.check({
      before: usageOf(labels),
      after: usageOfNames(payerOf(address), [...checked.kept, name]),
      usesReserve: header.usesReserve
    })
    if (shortage !== undefined) {
      this.#report(shortage.reason, shortage.message)
      return { status: 'full', freeBytes: shortage.freeBytes, message: shortage.message }
    }
    await this.#commit(id, kept, labelOf(stamp, payer, name), segment)
    return { status: 'stored' }
  }

  /**
   * Stores the segment as the mailbox's newest object, with the label `head`. Of the earlier
   * segments, only those in `kept` stay.
   */
  async #commit(
    id: string,
    kept: readonly string[],
    head: string,
    segment: Uint8Array
  ): Promise<void> {
    const before = usageOf(this.#labelsOf(id))
    const after = usageOf([...kept, head])
    // Other mailboxes may grow during the write, so this segment's bytes are reserved meanwhile.
    this.#quotas.change(before, after)
    try {
      await this.#bucket.replace(pathOf(id, head), withTrailer(segment, kept))
      await this.claim.confirm()
    } catch (error) {
      // The write may still take effect, although its member is told that it has failed.
      this.#garbage.addInDoubt(id, head)
      throw error
    } finally {
      // The reservation ends. After a success, `#keepOnly` counts the bytes for good.
      this.#quotas.change(after, before)
    }
    await this.#keepOnly(id, [...kept, head])
  }

  /** Postpones the mailbox's expiry, and recovers the mailbox at its first use after a start. */
  async #touch(id: string): Promise<void> {
    this.#idleDays.reset(this.#headStamp(id))
    if (this.#unrecovered.has(id)) await this.#changes.run(id, () => this.#recover(id))
  }

  /** Finishes an append that a crash has cut short, and finds a missing segment. */
  async #recover(id: string): Promise<void> {
    if (!this.#unrecovered.has(id)) return
    const labels = this.#labelsOf(id)
    const head = await this.#recoveries.run(() => this.#intactObject(id, labels.at(-1) ?? ''))
    const committed = head === undefined ? [] : committedLabels(labels, head)
    if (committed.length === 0) return this.#empty(id, 'damaged')
    // A claim is itself an object in the bucket. If the bucket was too full to store it, this
    // process may only read, so it just hides the garbage. Any other process deletes the garbage,
    // after it has confirmed that the bucket is still its own.
    if (this.claim.isReadOnly) {
      this.#unrecovered.delete(id)
      return this.#setLabels(id, committed)
    }
    if (committed.length < labels.length) await this.claim.confirm()
    await this.#keepOnly(id, committed)
  }

  /**
   * Resolves to `undefined` if the object is missing or damaged. That empties the mailbox, so the
   * object is read a second time to be sure. An error of the bucket rejects instead.
   */
  async #intactObject(id: string, label: string): Promise<Uint8Array | undefined> {
    for (let attempt = 0; attempt < 2; attempt++) {
      const object = await this.#bucket.read(pathOf(id, label))
      if (object !== undefined && isIntact(nameIn(label), segmentIn(label, object))) return object
    }
    return undefined
  }

  /**
   * Removes all segments, also if only one is damaged. A reader of the rest could get a delete
   * without the values that were written before it. From an empty mailbox she gets nothing wrong,
   * and she notices that it needs refilling.
   */
  async #empty(id: string, reason: 'damaged' | 'expired'): Promise<void> {
    // An object may be missing because another process has taken over and compacted the mailbox.
    await this.claim.confirm()
    this.#report(reason)
    await this.#keepOnly(id, [])
  }

  async #keepOnly(id: string, labels: readonly string[]): Promise<void> {
    const listed = new Set(labels)
    const unlisted = this.#labelsOf(id).filter(label => !listed.has(label))
    this.#setLabels(id, labels)
    this.#unrecovered.delete(id)
    await this.#garbage.collect(id, unlisted)
  }

  #setLabels(id: string, labels: readonly string[]): void {
    this.#quotas.change(usageOf(this.#labelsOf(id)), usageOf(labels))
    if (labels.length === 0) this.#labels.delete(id)
    else this.#labels.set(id, labels.join(' '))
  }

  #labelsOf(id: string): readonly string[] {
    return this.#labels.get(id)?.split(' ') ?? []
  }

  #headStamp(id: string): string {
    const labels = this.#labels.get(id) ?? ''
    return stampIn(labels.slice(labels.lastIndexOf(' ') + 1))
  }
}
