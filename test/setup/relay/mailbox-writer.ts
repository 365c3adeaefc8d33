/** Signs segments for one mailbox. To a relay, random bytes and ciphertext are the same. */
import assert from 'node:assert/strict'
import { generateKeyPairSync, hash, randomBytes, sign } from 'node:crypto'
import type { AppendResult, MailboxPort } from '../../../src/dynamo/ports/mailbox.ts'
import { encodeHeader, type SegmentHeader } from '../../../src/relay-formats/envelope.ts'
import {
  isIntact,
  listingDigest,
  nextSegmentNumber,
  segmentName,
  segmentNumberOf
} from '../../../src/relay-formats/listing.ts'

export interface SegmentPlan extends Partial<SegmentHeader> {
  /** Of the whole segment. */
  readonly bytes?: number
}

export class MailboxWriter {
  readonly #keys = generateKeyPairSync('ed25519')
  readonly id: string = this.#keys.publicKey
    .export({ type: 'spki', format: 'der' })
    .subarray(-32)
    .toString('hex')
  /** The listing after the last acknowledged append. */
  names: readonly string[] = []
  /** The listing if the last segment is stored. */
  proposed: readonly string[] = []

  sign(message: Uint8Array): Uint8Array {
    return sign(null, message, this.#keys.privateKey)
  }

  segment({ bytes = 200, replaces = [], ...changes }: SegmentPlan = {}): Uint8Array {
    const kept = this.names.filter(name => !replaces.includes(segmentNumberOf(name)))
    const number = nextSegmentNumber(this.names)
    const digests = { previousDigest: listingDigest(this.names), keptDigest: listingDigest(kept) }
    const header = encodeHeader({ number, ...digests, replaces, usesReserve: false, ...changes })
    const content = Buffer.concat([header, randomBytes(bytes - header.length - 64)])
    const segment = Buffer.concat([content, this.sign(hash('sha256', content, 'buffer'))])
    this.proposed = [...kept, segmentName(number, segment)]
    return segment
  }

  async append(mailbox: MailboxPort, plan?: SegmentPlan): Promise<AppendResult> {
    const result = await mailbox.append(this.segment(plan))
    if (result.status === 'stored') this.names = this.proposed
    return result
  }

  /** Asserts that the mailbox has all that was acknowledged, with or without an append in doubt. */
  async verify(mailbox: MailboxPort): Promise<void> {
    const listed = (await mailbox.list('')) ?? []
    if (listed.at(-1) === this.proposed.at(-1)) this.names = this.proposed
    assert.deepEqual(listed, this.names)
    for (const name of listed) assert(isIntact(name, (await mailbox.read(name)) ?? Buffer.of()))
  }
}
