/**
 * Makes sure that only the newest relay process on a bucket acknowledges writes. The *bucket* is
 * the folder or the S3 bucket with the mailboxes. Two processes meet on it when a deployment starts
 * the new relay before it stops the old one. Each lists the bucket once, and keeps the result in
 * memory. So the old process could acknowledge Ada's append after the new one has listed the
 * bucket, and the new one would never serve that append.
 *
 * To prevent that, a process first creates its *claim*, the object `claims/EPOCH` with a higher
 * epoch than all before it, and only then lists the mailboxes. After each write, and before the
 * acknowledgement, it confirms that its claim is still the newest. If so, no successor has begun to
 * list yet, and any successor will find the write.
 *
 * Unlike a lease, this needs no clock, and a restart after a crash does not wait.
 *
 * | state        | cause                                     | the process                 |
 * | ------------ | ----------------------------------------- | --------------------------- |
 * | `held`       | its claim is the newest                   | reads and writes            |
 * | `unwritten`  | the bucket was too full for its claim     | only reads                  |
 * | `lost`       | the bucket was emptied, or has space now  | claims and lists it anew    |
 * | `superseded` | another process has a newer claim         | refuses every call for good |
 *
 * An `unwritten` claim is never written later. Once the bucket has space, the process gives it up.
 * The claim is then `lost`, and the process takes a new one. But if another process has claimed the
 * bucket meanwhile, the claim is `superseded`.
 */
import { equalBytes, wordAsHex } from '../../dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { isFullError, type Bucket } from '../../store/support/bucket.ts'
import { refusal } from './refusal.ts'

const prefix = 'claims/'
const attemptsMax = 8

/** A claim is named by its *epoch*, which numbers the processes that have claimed the bucket. */
const pathOf = (epoch: number): string => prefix + wordAsHex(epoch)

/** Reads the epoch from the name of a claim, or from a stamp (see `nextStamp`). */
export const epochOf = (stamp: string): number => Number.parseInt(stamp.slice(0, 8), 16)

type ClaimState = 'held' | 'unwritten' | 'lost' | 'superseded'

export class Claim {
  readonly epoch: number
  readonly #bucket: Bucket
  /** The id of this process's run, which is the first line of the claim's object. */
  readonly #owner: Uint8Array
  #state: ClaimState = 'held'
  /** The bucket's error, if it was too full for the claim. */
  #fullError: StoreError | undefined
  #isOverwritable = false
  #writes = 0

  private constructor(bucket: Bucket, epoch: number, runId: string) {
    this.#bucket = bucket
    this.epoch = epoch
    this.#owner = encodeUtf8(`${runId}\n`)
  }

  /** Claims the bucket with an epoch above `afterEpoch` and above every epoch in the bucket. */
  static async take(bucket: Bucket, runId: string, afterEpoch: number): Promise<Claim> {
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const earlier = await epochsIn(bucket)
      const claim = new Claim(bucket, Math.max(afterEpoch, ...earlier) + 1, runId)
      try {
        if (!(await claim.#create())) continue
        // The earlier claims are deleted, except the latest, which is the predecessor's. A listing
        // is not atomic, so otherwise the predecessor might see neither its own claim nor this one.
        // It would then conclude that the bucket was emptied, and claim it anew.
        await bucket.delete(earlier.slice(0, -1).map(pathOf))
      } catch (error) {
        if (!isFullError(error)) throw error
        claim.#state = 'unwritten'
        claim.#fullError = error
      }
      return claim
    }
    throw refusal('superseded')
  }

  get state(): ClaimState {
    return this.#state
  }

  /** True if the claim was never written, so that its process must change nothing in the bucket. */
  get isReadOnly(): boolean {
    return this.#fullError !== undefined
  }

  /** True if the bucket ignores `If-None-Match`. Two processes may then create the same epoch. */
  get isOverwritable(): boolean {
    return this.#isOverwritable
  }

  /**
   * Returns the stamp for a new object: the epoch and a sequence number. As a text, the stamp sorts
   * after all earlier stamps of this process and of its predecessors.
   */
  nextStamp(): string {
    if (this.#fullError !== undefined) throw this.#fullError
    return wordAsHex(this.epoch) + (++this.#writes).toString(16).padStart(12, '0')
  }

  /**
   * Gives up an unwritten claim once the bucket has free space. The claim is then `lost`, so this
   * process claims anew, or `superseded` if another process has claimed the bucket meanwhile.
   */
  async abandon(): Promise<void> {
    const newest = await newestEpochIn(this.#bucket)
    const hasSuccessor = newest > this.epoch || (await this.#hasOtherOwner())
    if (this.#state === 'unwritten') this.#state = hasSuccessor ? 'superseded' : 'lost'
  }

  /** Rejects unless the claim still holds. */
  async confirm(): Promise<void> {
    if (this.#fullError !== undefined) throw this.#fullError
    const newest = await newestEpochIn(this.#bucket)
    const isOverwritten = this.#isOverwritable && (await this.#hasOtherOwner())
    const isStillOurs = newest === this.epoch && !isOverwritten
    // A newest epoch below this one means that the bucket was emptied or restored.
    if (this.#state === 'held' && !isStillOurs)
      this.#state = newest < this.epoch ? 'lost' : 'superseded'
    if (this.#state === 'superseded') throw refusal('superseded')
    if (this.#state === 'lost')
      throw new StoreError(
        'ERR_IO',
        `${this.#bucket.location} was emptied or restored. The relay reads it anew, and the members refill it.`
      )
  }

  /**
   * Confirms the claim before the first write, if the bucket may have let two processes create the
   * same epoch. Both would then give the same stamps. The process whose claim was overwritten must
   * find that out before it writes. Otherwise its object, though never acknowledged, could pass for
   * a mailbox's newest one in place of an append that the other process has acknowledged.
   */
  async confirmBeforeFirstWrite(): Promise<void> {
    if (this.#isOverwritable && this.#writes === 0) await this.confirm()
  }

  /**
   * Resolves to false if another process has taken the epoch. The object is then created a second
   * time, with other bytes, to test whether the bucket honours `If-None-Match`.
   */
  async #create(): Promise<boolean> {
    const path = pathOf(this.epoch)
    if (!(await this.#bucket.create(path, this.#owner))) return false
    this.#isOverwritable = await this.#bucket.create(path, Uint8Array.of(...this.#owner, 0))
    return true
  }

  async #hasOtherOwner(): Promise<boolean> {
    const stored = await this.#bucket.read(pathOf(this.epoch))
    return stored !== undefined && !equalBytes(stored.subarray(0, this.#owner.length), this.#owner)
  }
}

async function newestEpochIn(bucket: Bucket): Promise<number> {
  return (await epochsIn(bucket)).at(-1) ?? 0
}

async function epochsIn(bucket: Bucket): Promise<readonly number[]> {
  const names = (await bucket.list(prefix)).map(({ name }) => name.slice(prefix.length))
  return names
    .filter(name => /^[\da-f]{8}$/.test(name))
    .sort()
    .map(epochOf)
}
