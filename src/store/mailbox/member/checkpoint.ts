/**
 * The format of a *checkpoint*: the stored row that says how much of a mailbox this device has
 * merged into its replica. With it, the next visit downloads only what is new. `known-mailbox.ts`
 * keeps the row, and there is one for each relay and mailbox.
 *
 * A *mailbox* is an encrypted log of a group's data at a relay, and its files are *segments*. A
 * checkpoint holds the *listing*, the names of all segments, as it was at the time of the merge.
 */
import { mailboxSegmentsMax } from '../../../dynamo/core/limits.ts'
import { mailboxCheckpointPrefix } from '../../../dynamo/protocol/machine/storage-layout.ts'
import { list, part, rowCodec, text } from '../../../dynamo/protocol/wire/fields.ts'
import { summaryCodec, type Summary } from '../format/body.ts'
import { listingDigest } from '../../../relay-formats/listing.ts'

export interface Checkpoint {
  readonly names: readonly string[]
  /** What the newest segment says about the whole mailbox, such as its number of keys. */
  readonly summary: Summary | undefined
  /**
   * The hash of the whole replica at a moment when it had exactly the entries of these segments, or
   * empty if there was no such moment. While the replica has this hash, nothing needs uploading.
   */
  readonly localDigest: string
}

export const checkpointRow = rowCodec('the checkpoint of a mailbox', {
  names: list(text(1, 64), mailboxSegmentsMax),
  summary: part(2, 'Summary', summaryCodec),
  localDigest: text(3, 64)
})

export const noCheckpoint: Checkpoint = { names: [], summary: undefined, localDigest: '' }

export function checkpointName(relay: string, mailboxId: string): string {
  return mailboxCheckpointPrefix + listingDigest([relay, mailboxId]).slice(0, 16)
}
