/**
 * Tells which of a removed person's entries have reached the group. Her device cannot ask the
 * relay, because the group's old *mailbox*, its log of encrypted *segments*, is erased there by
 * then. So this reads what her device last stored about that mailbox: a checkpoint with the
 * segments' names, and a manifest of each segment's entries
 * (`store/mailbox/member/known-mailbox.ts`).
 *
 * An acknowledged upload does not prove that the group has an entry. To remove Cy, Ada downloads
 * the mailbox, and then announces a new invite link, which has a new mailbox. If Cy uploads between
 * those two steps, the relay acknowledges an edit that the group never gets. So a segment counts as
 * safe, or *settled*, only if Cy's link was still the newest some minutes after the segment was
 * written. Ada's download is then taken to have come after that segment.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { checkpointRow, settledSuffix } from '../../../store/mailbox/member/checkpoint.ts'
import { decodeManifest } from '../../../store/mailbox/member/manifest.ts'

export interface UploadedEntries {
  /**
   * False if the device knows the contents of no mailbox. For example, a device that has synced
   * with the mailbox after its erasure has a checkpoint only of the erased mailbox.
   */
  readonly isKnown: boolean
  /**
   * Has each entry that a mailbox had, by the hash of its key followed by the hash of its record.
   * The value is true if a settled segment had the entry.
   */
  readonly isSettled: ReadonlyMap<string, boolean>
}

export function uploadedEntriesIn(
  rows: ReadonlyMap<string, Uint8Array> = new Map()
): UploadedEntries {
  const isSettled = new Map<string, boolean>()
  let isKnown = false
  for (const [mailbox, row] of rows) {
    // A checkpoint's row is named after its mailbox. The names of all other rows have a suffix.
    const isCheckpoint = /^[\da-f]+$/.test(mailbox)
    const checkpoint = isCheckpoint ? checkpointRow.decode(row) : undefined
    // This skips all other rows, and the checkpoint of a mailbox that is erased or has no segment.
    if (checkpoint?.summary?.isErased !== false) continue
    isKnown = true
    // This is the newest settled segment. Names sort in the order in which segments were written.
    const settledName = toMapKey(rows.get(mailbox + settledSuffix) ?? new Uint8Array(0))
    for (const name of checkpoint.names) {
      const manifest = rows.get(`${mailbox}/${name}`)
      for (const { place, hash } of (manifest && decodeManifest(name, manifest))?.entries ?? [])
        isSettled.set(place + hash, name <= settledName || isSettled.get(place + hash) === true)
    }
  }
  return { isKnown, isSettled }
}
