/**
 * Tells a removed person which of her entries the old mailbox had, from the rows that her device
 * has stored about it (`../../../store/mailbox/member/known-mailbox.ts`). The mailbox itself is erased by then.
 *
 * The owner fetches the mailbox, and then announces the new link. An upload between those two steps
 * is acknowledged, and yet never reaches the group. So a segment is *settled* only if the link was
 * still the newest some minutes after the segment was written.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { checkpointRow, settledSuffix } from '../../../store/mailbox/member/checkpoint.ts'
import { decodeManifest } from '../../../store/mailbox/member/manifest.ts'

export interface Receipts {
  /** False if the device knows no mailbox's contents, as after it has seen the erase. */
  readonly isKnown: boolean
  /** For each entry that a mailbox had, by its place and hash: true if its segment is settled. */
  readonly isSettled: ReadonlyMap<string, boolean>
}

export function receiptsIn(rows: ReadonlyMap<string, Uint8Array> = new Map()): Receipts {
  const isSettled = new Map<string, boolean>()
  let isKnown = false
  for (const [mailbox, row] of rows) {
    // The rows of manifests and of the settled segment have a suffix after the mailbox's name.
    const checkpoint = /^[\da-f]+$/.test(mailbox) ? checkpointRow.decode(row) : undefined
    if (checkpoint?.summary?.isErased !== false) continue
    isKnown = true
    const settledName = toMapKey(rows.get(mailbox + settledSuffix) ?? new Uint8Array(0))
    for (const name of checkpoint.names) {
      const manifest = rows.get(`${mailbox}/${name}`)
      for (const { place, hash } of (manifest && decodeManifest(name, manifest))?.entries ?? [])
        isSettled.set(place + hash, name <= settledName || isSettled.get(place + hash) === true)
    }
  }
  return { isKnown, isSettled }
}
