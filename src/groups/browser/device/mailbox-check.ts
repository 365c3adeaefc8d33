/**
 * Finds out with one request to each relay whether running a group's peer would move any data.
 *
 * A mailbox's *listing* names its segments at the relay, and the device's *checkpoint* names the
 * segments that the device has read. If the two agree, and the relay has all edits of this device,
 * `groups.sync()` need not start the peer.
 */
import { httpMailbox } from '../../../adapters/mailbox/http-mailbox.ts'
import { systemClock } from '../../../adapters/system/system-clock.ts'
import { metaKey, prefixes } from '../../../dynamo/protocol/machine/storage-layout.ts'
import type { Invite } from '../../../store/api/invite.ts'
import { mailboxKeys } from '../../../store/mailbox/format/keys.ts'
import { listingDigest } from '../../../relay-formats/listing.ts'
import {
  checkpointName,
  checkpointRow,
  noCheckpoint
} from '../../../store/mailbox/member/checkpoint.ts'
import type { StoredRows } from '../../../store/sync/local/stored-view.ts'

const answerMsMax = 15_000

export type MailboxCheck = 'same' | 'different' | 'erased'

/**
 * Compares each relay's listing with this device's checkpoint. `syncedRelays` are the relays that
 * have all edits of this device. Rejects with `ERR_MAILBOX` if no relay answers.
 */
export async function checkMailboxes(
  { secret, cluster, relays }: Invite,
  rows: StoredRows,
  syncedRelays: readonly string[]
): Promise<MailboxCheck> {
  const { id, signingKey } = mailboxKeys(secret, cluster)
  const check = async (relay: string): Promise<MailboxCheck> => {
    // A checkpoint is a cache. If it cannot be read, the peer runs and repairs it.
    const [row] = await rows.read([metaKey(checkpointName(relay, id))]).catch(() => [])
    const { names, summary } = checkpointRow.decode(row) ?? noCheckpoint
    const mailbox = httpMailbox(relay, id, systemClock())
    const listing = await mailbox.list(listingDigest(names), AbortSignal.timeout(answerMsMax))
    // A relay sends no listing if its listing still has the checkpoint's digest.
    if (listing !== undefined) return 'different'
    if (summary?.isErased === true) return 'erased'
    // An empty mailbox that this device has never visited is at a new relay, and needs filling.
    const needsFilling = row === undefined && signingKey !== undefined && (await hasData(rows))
    return syncedRelays.includes(relay) && !needsFilling ? 'same' : 'different'
  }
  const checks = relays.map(check)
  const results = await Promise.allSettled(checks)
  const answers = results.flatMap(result => (result.status === 'fulfilled' ? [result.value] : []))
  const ranked: readonly MailboxCheck[] = ['different', 'same', 'erased']
  // Without any answer, all checks have rejected, and the race passes an error on.
  return ranked.find(answer => answers.includes(answer)) ?? Promise.race(checks)
}

async function hasData(rows: StoredRows): Promise<boolean> {
  for await (const _row of rows.scan({ prefix: prefixes.row, limit: 1 })) return true
  return false
}
