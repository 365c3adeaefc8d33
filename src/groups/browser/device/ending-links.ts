/**
 * Ends the links that this device has replaced in a group without an owner. Ada has posted her link
 * in the wrong chat, and calls `replaceLink`. The write that moves her group also lists the old link
 * in the record's `endingLinks`, so a later start goes on if she is offline or closes the page.
 *
 * At each relay, these steps are idempotent:
 *
 * 1. Merge the old mailbox into the group, because it may have the last edit of a lost phone.
 * 2. Upload the group to the new mailbox, and let the new album take the photos over.
 * 3. Erase the old mailbox by a compare-and-swap on the listing from before step 1. If Ben has
 *    appended an edit meanwhile, that fails, and the steps begin again.
 * 4. Erase the old album.
 *
 * Step 3 must follow step 2, because a page that finds the mailbox erased erases the album too.
 */
import { httpMailbox } from '../../../adapters/mailbox/http-mailbox.ts'
import { systemClock } from '../../../adapters/system/system-clock.ts'
import { jitteredBackoffMs } from '../../../dynamo/core/backoff.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import type { Invite } from '../../../store/api/invite.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { nonceBytes } from '../../../store/mailbox/format/body.ts'
import { erasedSegment, isErased } from '../../../store/mailbox/format/erased.ts'
import { mailboxKeys } from '../../../store/mailbox/format/keys.ts'
import { renamed } from '../../../store/peer/move-group.ts'
import { readOnlyInvite } from '../../../store/peer/read-only-invite.ts'
import { realEnvironment } from '../../../store/support/environment.ts'
import { until } from '../../../store/support/live.ts'
import { KeyedMutex } from '../../../store/support/mutex.ts'
import { pause } from '../../../store/support/pause.ts'
import { reasonOf } from '../../../store/support/text.ts'
import {
  attemptsMax,
  busyError,
  isAppended,
  listingAt,
  replacingAll
} from '../../people/formats/register.ts'
import type { FeatureHooks } from './features.ts'
import type { GroupRecords } from './group-records.ts'
import { untilSettled } from './settled-peer.ts'

export interface Ending {
  readonly id: string
  /** The group's peer, under its new link. */
  readonly peer: Peer
  readonly records: GroupRecords
  readonly features: readonly FeatureHooks[]
  /** Returns the invite with the relays that this app uses. */
  readonly inviteOf: (invite: Invite) => Invite
  /** Starts a peer that keeps its data in memory. */
  readonly openInMemory: (invite: Invite) => Promise<Peer>
}

const uploadMsMax = 60_000
const backoff = { firstMs: 1000, longestMs: 300_000 }
/** Two peers of one tab would each download the old mailbox. Between tabs that is only wasteful. */
const mutex = new KeyedMutex<string>()

/** Tries once. Resolves to a sentence for the user if an old link is still open. */
export function endLinks(ending: Ending): Promise<string | undefined> {
  const { id, records, inviteOf } = ending
  const end = async (old: Invite): Promise<void> => {
    // One relay may be gone for good, and must not keep the link open at the others.
    const failures: unknown[] = []
    for (const relay of inviteOf(old).relays)
      await endAt(ending, old, relay).catch((error: unknown) => {
        if (!isStoreError(error) || error.details['keepsNoMailboxes'] !== true) failures.push(error)
      })
    if (failures.length > 0) throw failures[0]
    await records.write(all => {
      const latest = all.find(each => each.id === id)
      const endingLinks = latest?.endingLinks?.filter(({ cluster }) => cluster !== old.cluster)
      return latest && { ...latest, endingLinks: endingLinks?.length ? endingLinks : undefined }
    })
  }
  const endAll = async (): Promise<undefined> => {
    const { endingLinks = [] } = (await records.read()).find(each => each.id === id) ?? {}
    const failures: unknown[] = []
    for (const old of endingLinks) await end(old).catch((error: unknown) => failures.push(error))
    if (failures.length > 0) throw failures[0]
  }
  return mutex
    .run(id, endAll)
    .catch((error: unknown) => `A replaced link still opens the group. ${reasonOf(error)}`)
}

/** Tries whenever the mailbox works, until it has succeeded or the peer stops. It never rejects. */
export async function keepEndingLinks(
  ending: Ending,
  warn: (problem: string) => void
): Promise<void> {
  const signal = whileRunning(ending.peer)
  for (let failures = 1; ; failures++) {
    await until(ending.peer.group(), ({ mailbox }) => isRead(mailbox), signal)
    const problem = signal.aborted ? undefined : await endLinks(ending)
    if (problem === undefined || signal.aborted) return
    if (failures === 1) warn(problem)
    await pause(realEnvironment, jitteredBackoffMs(realEnvironment, failures, backoff), signal)
  }
}

async function endAt(ending: Ending, old: Invite, relay: string): Promise<void> {
  const { peer, features } = ending
  const keys = mailboxKeys(old.secret, old.cluster)
  const port = httpMailbox(relay, keys.id, systemClock())
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const names = await listingAt(port)
    const wasErased = await isErased(port, keys, names)
    if (names.length > 0 && !wasErased) await merge(ending, { ...old, relays: [relay] })
    await untilSettled(peer, uploadMsMax)
    const { mailbox, isInMailbox } = peer.group().snapshot()
    if (mailbox !== 'full' && (mailbox !== 'synced' || isInMailbox !== true))
      throw new StoreError('ERR_MAILBOX', "The new link's mailbox does not have the group yet.")
    for (const feature of features) await feature.takeOverFrom?.(peer, relay)
    const nonce = realEnvironment.randomBytes(nonceBytes)
    const mark = await erasedSegment(keys, replacingAll(names), peer, nonce)
    if (!wasErased && !(await isAppended(port, mark))) continue
    for (const feature of features) await feature.eraseAt?.(old, relay, whileRunning(peer))
    return
  }
  throw busyError()
}

/**
 * Step 1. A viewer's peer reads the mailbox, since it uploads nothing and connects to nobody who
 * has the old link. The records keep their versions, so an edit that the group has counts once.
 */
async function merge({ peer, openInMemory }: Ending, old: Invite): Promise<void> {
  const reader = await openInMemory(readOnlyInvite(old))
  try {
    await until(
      reader.group(),
      ({ mailbox }) => isRead(mailbox) || mailbox === 'erased' || mailbox === 'away',
      whileRunning(peer, reader)
    )
    const { mailbox } = reader.group().snapshot()
    if (!isRead(mailbox) && mailbox !== 'erased') {
      const problem = reader.status().mailboxes?.[0]?.problem ?? ''
      throw new StoreError('ERR_MAILBOX', `Its mailbox has not been read. ${problem}`)
    }
    await peer.import(renamed(reader.export({ allowIncomplete: true }), peer.cluster))
  } finally {
    await reader.stop()
  }
}

const isRead = (mailbox: string | undefined): boolean => mailbox === 'synced' || mailbox === 'full'

function whileRunning(...peers: readonly Peer[]): AbortSignal {
  const stopped = new AbortController()
  const { signal } = stopped
  for (const peer of peers)
    void until(peer.stopped(), reason => reason !== undefined, signal).then(() => stopped.abort())
  return signal
}
