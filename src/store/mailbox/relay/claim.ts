/**
 * Fences off all but the newest relay process on a bucket. A process creates `claims/EPOCH` with a
 * higher epoch than all before it, and only then lists the mailboxes. It confirms its claim between
 * a write and the acknowledgement. So whatever it has acknowledged is in its successor's listing.
 *
 * Unlike a lease, this needs no clock, and a restart after a crash does not wait.
 */
import { wordAsHex } from '../../../dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Bucket } from '../../support/bucket.ts'
import { refusal } from './refusal.ts'

const prefix = 'claims/'
const attemptsMax = 8

const pathOf = (epoch: number): string => prefix + wordAsHex(epoch)

export const epochOf = (stamp: string): number => Number.parseInt(stamp.slice(0, 8), 16)

export class Claim {
  readonly epoch: number
  readonly #bucket: Bucket
  #state: 'held' | 'superseded' | 'lost' = 'held'
  #writes = 0

  private constructor(bucket: Bucket, epoch: number) {
    this.#bucket = bucket
    this.epoch = epoch
  }

  static async take(bucket: Bucket, runId: string, afterEpoch: number): Promise<Claim> {
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const earlier = await epochsIn(bucket)
      const epoch = Math.max(afterEpoch, ...earlier) + 1
      if (!(await bucket.create(pathOf(epoch), encodeUtf8(runId)))) continue
      // A listing is no snapshot. The predecessor's claim stays, or it might see neither of the two.
      await bucket.delete(earlier.slice(0, -1).map(pathOf))
      return new Claim(bucket, epoch)
    }
    throw refusal('superseded')
  }

  /** `lost` if the bucket was emptied or restored under the running process. */
  get state(): 'held' | 'superseded' | 'lost' {
    return this.#state
  }

  /** As a text, it sorts after all earlier stamps of this process and of its predecessors. */
  nextStamp(): string {
    return wordAsHex(this.epoch) + (++this.#writes).toString(16).padStart(12, '0')
  }

  /** Rejects unless the claim still holds. */
  async confirm(): Promise<void> {
    const newest = (await epochsIn(this.#bucket)).at(-1) ?? 0
    if (this.#state === 'held' && newest !== this.epoch)
      this.#state = newest > this.epoch ? 'superseded' : 'lost'
    if (this.#state === 'superseded') throw refusal('superseded')
    if (this.#state === 'lost')
      throw new StoreError(
        'ERR_IO',
        `${this.#bucket.location} was emptied or restored. The relay reads it anew, and the members refill it.`
      )
  }
}

async function epochsIn(bucket: Bucket): Promise<readonly number[]> {
  const names = (await bucket.list(prefix)).map(({ name }) => name.slice(prefix.length))
  return names
    .filter(name => /^[\da-f]{8}$/.test(name))
    .sort()
    .map(epochOf)
}
