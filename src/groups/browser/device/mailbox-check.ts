/**
 * Finds out with one request to each relay whether running a group's peer would move any data.
 * `groups.sync()` asks that for each group, because starting all their peers would be slow.
 *
 * A group's *mailbox* at a relay is a log of encrypted *segments*. The mailbox's *listing* names
 * the segments that the relay has, and the device's *checkpoint* names those that the device has
 * read. If the two agree, and the relay has all edits of this device, the peer need not start.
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
/** A dropped relay may be silent for good, and would then delay each `groups.sync()`. */
const droppedAnswerMsMax = 3000

/**
 * `'different'` means that the peer must run, and `'same'` that it need not. `'erased'` means that
 * the mailbox was emptied on purpose, and that members must upload nothing to it.
 */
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
    const { hasNews, isErased, isKnown } = await compare(relay, id, rows, answerMsMax)
    if (hasNews) return 'different'
    if (isErased) return 'erased'
    // An empty mailbox that this device has never visited is at a new relay, and needs filling.
    // Only a device that has data and may write can fill it. A viewer has no `signingKey`.
    const needsFilling = !isKnown && signingKey !== undefined && (await hasData(rows))
    return syncedRelays.includes(relay) && !needsFilling ? 'same' : 'different'
  }
  const checks = relays.map(check)
  const results = await Promise.allSettled(checks)
  const answers = results.flatMap(result => (result.status === 'fulfilled' ? [result.value] : []))
  const ranked: readonly MailboxCheck[] = ['different', 'same', 'erased']
  // One relay that differs is enough to run the peer, and the group counts as erased only if no
  // relay says otherwise. If no relay has answered, all checks have rejected, and `race` throws one
  // of their errors.
  return ranked.find(answer => answers.includes(answer)) ?? Promise.race(checks)
}

/**
 * Checks the relays that the app has dropped (`dropped-relays.ts`), and never rejects. `hasNews` is
 * true if one of those that are `answering` has segments which this device has not read.
 */
export async function checkDroppedMailboxes(
  { secret, cluster }: Invite,
  rows: StoredRows,
  relays: readonly string[]
): Promise<{ readonly answering: readonly string[]; readonly hasNews: boolean }> {
  if (relays.length === 0) return { answering: [], hasNews: false }
  const { id } = mailboxKeys(secret, cluster)
  const answers = await Promise.all(
    relays.map(relay => compare(relay, id, rows, droppedAnswerMsMax).catch(() => undefined))
  )
  const answering = relays.filter((_, index) => answers[index] !== undefined)
  return { answering, hasNews: answers.some(answer => answer?.hasNews) }
}

/** Compares one relay's listing with the checkpoint. `isKnown` is false if there is none. */
async function compare(
  relay: string,
  id: string,
  rows: StoredRows,
  timeoutMs: number
): Promise<Record<'hasNews' | 'isErased' | 'isKnown', boolean>> {
  // A checkpoint is a cache. If it cannot be read, the peer runs and repairs it.
  const [row] = await rows.read([metaKey(checkpointName(relay, id))]).catch(() => [])
  const { names, summary } = checkpointRow.decode(row) ?? noCheckpoint
  const mailbox = httpMailbox(relay, id, systemClock())
  // The request has the digest of the checkpoint's segments. The relay answers with its listing
  // only if it has other segments than those.
  const listing = await mailbox.list(listingDigest(names), AbortSignal.timeout(timeoutMs))
  const isErased = summary?.isErased === true
  return { hasNews: listing !== undefined, isErased, isKnown: row !== undefined }
}

async function hasData(rows: StoredRows): Promise<boolean> {
  for await (const _row of rows.scan({ prefix: prefixes.row, limit: 1 })) return true
  return false
}
