/**
 * Cleans up after an owner has moved a group to a new invite link. Each step is idempotent, and
 * each start of the group resumes it.
 *
 * - `eraseOldMailboxes` erases the group's data under the replaced links, which a removed person
 *   could still read.
 * - `visitForwards` makes sure that a member who has been away can still find the new link. The
 *   owner announces each link in a signed *roster*. She writes it into a *register* at a relay,
 *   which is a mailbox whose name derives from her key. When the group gets another owner or other
 *   relays, its rosters go to another register. The former register is then a *forward*: its last
 *   roster leads to the new register.
 */
import type { Invite } from '../../../store/api/invite.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { nonceBytes } from '../../../store/mailbox/format/body.ts'
import { erasedSegment } from '../../../store/mailbox/format/erased.ts'
import { mailboxKeys } from '../../../store/mailbox/format/keys.ts'
import { isReadOnly } from '../../../store/peer/derived-invites.ts'
import { until } from '../../../store/support/live.ts'
import type { Forward, KnownGroup, PeopleHost } from '../records/host.ts'
import {
  forwardsOf,
  groupWithId,
  isSameRegister,
  membershipOf,
  rosterOf,
  updateGroup,
  withMembership
} from '../records/membership.ts'
import { attemptsMax, busyError, isAppended, listingAt, replacingAll } from '../formats/register.ts'
import { keepLog, logOf, rosterRegisters } from './roster-log.ts'
import { isBehind, repair } from './roster-sync.ts'

const forwardVisitEveryMs = 7 * 86_400_000
const uploadMsMax = 60_000

/**
 * Reads the group's forwards, and restores those that a relay has lost. A relay deletes a mailbox
 * that nobody uses. But Ben, who has been away for months, knows only the former register, and
 * needs it to find the group. So the other members read that register weekly, which keeps it alive.
 *
 * `'new'` visits only the forward that the owner's latest change has made. `'due'` visits each
 * forward whose week is over.
 */
export async function visitForwards(
  host: PeopleHost,
  group: KnownGroup,
  which: 'new' | 'due'
): Promise<void> {
  const nowMs = host.environment.wallMs()
  // One visit a week is enough, because a relay that has lost its data is noticed sooner: each
  // start reads the current register, and if that lacks rosters which this device has, the forwards
  // are restored too (`roster-log.ts`). But a loss does not show in a register that has no
  // roster yet. So until it has one, each start visits the forwards.
  const hasOwnerSigned = logOf(group, group.invite.roster).length > 0
  const everyMs = hasOwnerSigned ? forwardVisitEveryMs : 0
  const currentLink = rosterOf(group)?.link
  const isNew = ({ visitedMs, roster }: Forward): boolean =>
    visitedMs === undefined && currentLink !== undefined && roster?.link === currentLink
  // With `Math.abs`, a clock that was set far back does not put off the next visit.
  const isDue = ({ visitedMs = 0 }: Forward): boolean => Math.abs(nowMs - visitedMs) >= everyMs
  const isWanted = which === 'new' ? isNew : isDue
  // Each member stores copies of the signed rosters, and `restore` sends those that the relay
  // lacks. If the relay is still behind after that, `repair` signs the last roster again. Only the
  // device that first signed it can do so, and only that device has `forward.roster`.
  const visit = async (forward: Forward): Promise<void> => {
    const { roster } = forward
    await Promise.all(
      rosterRegisters(host, group, forward).map(async register => {
        const log = logOf(group, forward.signer)
        const reading = { register, ...(await register.restore(log)) }
        // A newcomer has no copy yet, and a device that has got a newer link from its keyring has
        // only the beginning. A copy grows, but is never replaced, because a former owner can still
        // write into that register.
        const { names } = reading
        if (names.length > log.length && log.every(({ name }, at) => name === names[at]))
          await keepLog(host, group, forward.signer, reading)
        if (roster === undefined) return
        const repaired = await repair(reading, roster)
        if (isBehind(repaired, roster)) throw busyError()
      })
    )
    await updateGroup(host, group, latest =>
      withMembership(latest, {
        forwards: forwardsOf(latest).map(each =>
          isSameRegister(each, forward) ? { ...each, visitedMs: nowMs } : each
        )
      })
    )
  }
  const wanted = forwardsOf(group).filter(isWanted)
  // A move to other relays makes one new forward, but those relays lack all the earlier ones.
  const toCopy = which === 'new' && wanted.length > 0 ? forwardsOf(group) : wanted
  await Promise.all([copyToPresentRelays(host, group, toCopy), ...wanted.map(visit)])
}

/**
 * Copies the rosters of former owners' keys to the relays that the group has moved to. Ben has missed
 * a change of owners and then one of relays, and the relay that he knows is gone. A link that he
 * opens names the new relay, but he trusts only the old key. A later roster's `formerRegisters` and
 * `replaces` prove nothing to him, since anybody can sign those with a key of her own. So he must
 * find the old key's own word there (`followAtRelays`).
 */
async function copyToPresentRelays(
  host: PeopleHost,
  group: KnownGroup,
  forwards: readonly Forward[]
): Promise<void> {
  if (host.relays !== undefined) return
  const copies = [...new Set(forwards.map(({ signer }) => signer))].flatMap(signer => {
    const log = logOf(group, signer)
    if (signer === group.invite.roster || log.length === 0) return []
    const visited = forwardsOf(group).flatMap(each => (each.signer === signer ? each.relays : []))
    const relays = group.invite.relays.filter(relay => !visited.includes(relay))
    return rosterRegisters(host, group, { signer, relays }).map(register => register.restore(log))
  })
  await Promise.all(copies)
}

/** Returns the replaced links whose mailboxes this device has undertaken to erase. */
export function linksToErase(group: KnownGroup): readonly Invite[] {
  // `erasing` is the device's stored list of the links to erase. Ada adds the present link to it
  // before she publishes the roster that replaces that link. So the list alone is not enough:
  // - Her roster may not have taken effect, so the link that the group still uses is left out.
  // - Ben may publish a roster at the same time, which wins, and makes her a viewer. She then
  //   cannot upload the group's data to the new mailbox, and so must erase nothing.
  if (isReadOnly(group.invite)) return []
  return membershipOf(group).erasing.filter(({ cluster }) => cluster !== group.invite.cluster)
}

/**
 * Erases the mailboxes of replaced links, once the new mailbox has the data or has run out of
 * quota. An old mailbox is not read again first, because the removed person may have written to it
 * since the link was replaced.
 */
export async function eraseOldMailboxes(host: PeopleHost, id: string, peer: Peer): Promise<void> {
  const group = await groupWithId(host, id)
  if (linksToErase(group).length === 0 || peer.cluster !== group.invite.cluster) return
  if (!(await hasUploaded(host, peer))) return
  // A former relay may be gone for good. So all erasures run to their end before a failure is
  // thrown.
  const erasures = linksToErase(group).map(async old => {
    await Promise.all((host.relays ?? old.relays).map(relay => erase(host, old, relay, peer)))
    await updateGroup(host, group, latest =>
      withMembership(latest, {
        erasing: membershipOf(latest).erasing.filter(({ cluster }) => cluster !== old.cluster)
      })
    )
  })
  await Promise.allSettled(erasures)
  await Promise.all(erasures)
}

/**
 * Resolves to true when the mailbox has all the data that fits into it. Resolves to false if the
 * mailbox is unreachable or erased, if the peer stops, or if the upload takes too long.
 */
export async function hasUploaded({ environment }: PeopleHost, peer: Peer): Promise<boolean> {
  const givenUp = new AbortController()
  const cleanups = [
    environment.schedule(uploadMsMax, () => givenUp.abort()),
    peer.stopped().subscribe(reason => reason && givenUp.abort())
  ]
  let isDone = false
  await until(
    peer.group(),
    ({ mailbox, isInMailbox }) => {
      isDone = mailbox === 'full' || (mailbox === 'synced' && isInMailbox === true)
      return isDone || mailbox === 'away' || mailbox === 'erased'
    },
    givenUp.signal
  )
  for (const cleanup of cleanups) cleanup()
  return isDone
}

/**
 * Erases one mailbox, by replacing its whole log with one empty segment that is flagged `isErased`,
 * as `peer.eraseMailbox()` does. A page without the option `people` reads no rosters, and so never
 * hears of the new link. This flag makes such a page stop syncing too.
 */
async function erase(
  host: PeopleHost,
  { secret, cluster }: Invite,
  relay: string,
  peer: Peer
): Promise<void> {
  const keys = mailboxKeys(secret, cluster)
  const port = host.mailbox(relay, keys.id)
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const header = replacingAll(await listingAt(port))
    const nonce = host.environment.randomBytes(nonceBytes)
    if (await isAppended(port, await erasedSegment(keys, header, peer, nonce))) return
  }
  throw busyError()
}
