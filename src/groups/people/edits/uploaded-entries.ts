/**
 * Tells which of a removed person's entries a relay has had. Her device cannot ask the
 * relay, because the group's old *mailbox*, its log of encrypted *segments*, is erased there by
 * then. So this reads what her device last stored about that mailbox: a checkpoint with the
 * segments' names, and a manifest of each segment's entries
 * (`store/mailbox/member/known-mailbox.ts`).
 *
 * An upload does not prove that the group has an entry (`last-writes.ts`).
 */
import { checkpointRow } from '../../../store/mailbox/member/checkpoint.ts'
import { decodeManifest } from '../../../store/mailbox/member/manifest.ts'

export interface UploadedEntries {
  /**
   * False if the device knows the contents of no mailbox. For example, a device that has synced
   * with the mailbox after its erasure has a checkpoint only of the erased mailbox.
   */
  readonly isKnown: boolean
  /** Each entry that a mailbox had, as the hash of its key followed by the hash of its record. */
  readonly versions: ReadonlySet<string>
}

export function uploadedEntriesIn(
  rows: ReadonlyMap<string, Uint8Array> = new Map()
): UploadedEntries {
  const versions = new Set<string>()
  let isKnown = false
  for (const [mailbox, row] of rows) {
    // A checkpoint's row is named after its mailbox. The names of all other rows have a suffix.
    const isCheckpoint = /^[\da-f]+$/.test(mailbox)
    const checkpoint = isCheckpoint ? checkpointRow.decode(row) : undefined
    // This skips all other rows, and the checkpoint of a mailbox that is erased or has no segment.
    if (checkpoint?.summary?.isErased !== false) continue
    isKnown = true
    for (const name of checkpoint.names) {
      const manifest = rows.get(`${mailbox}/${name}`)
      for (const { place, hash } of (manifest && decodeManifest(name, manifest))?.entries ?? [])
        versions.add(place + hash)
    }
  }
  return { isKnown, versions }
}
