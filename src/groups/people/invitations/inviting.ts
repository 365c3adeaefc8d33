/**
 * An owner's calls for *invitations*, which are links that each admit one person: `invite`,
 * `withdraw`, and the polling by which her open page sees a guest arrive.
 *
 * An invitation is stored in two places. A compare-and-swap document at a relay *offers* the
 * group's link to the guest (`invitation-register.ts`). The *roster*, the owners' signed list of
 * the group's people, has an entry for the invitation. Only format 2 of the roster has such entries
 * (`../formats/roster.ts`). The code calls the document at the relay a *register*. The parameter
 * `host` gives the functions here the device's storage and its relays.
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { assert, StoreError } from '../../../dynamo/core/errors.ts'
import type { InvitationLink, InvitationOptions, Role } from '../../api/people.ts'
import { OptionReader } from '../../../store/support/option-reader.ts'
import { until, type Live } from '../../../store/support/live.ts'
import { pause } from '../../../store/support/pause.ts'
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import { invitationLinkOf } from './invitation-link.ts'
import {
  invitationEntriesIn,
  entryOf,
  invitationMsMax,
  isOpen,
  openInvitationsMax,
  type OwnedInvitation
} from '../formats/invitation-list.ts'
import { InvitationRegister, secretsOf } from './invitation-register.ts'
import { invitationsOf, recordOutcomes, syncInvitations, syncRegister } from './invitation-sync.ts'
import {
  groupWithId,
  isOwnersKeyPersonal,
  mustOwn,
  ownIdIn,
  rosterOf
} from '../records/membership.ts'
import { amendRoster, checkRoster } from '../rosters/roster-sync.ts'
import { invitationEntriesMax, isRole, nameLengthMax } from '../formats/roster.ts'

const dayMs = 86_400_000
const lifetimeMs = { default: 14 * dayMs, max: invitationMsMax } as const
/**
 * A guest often opens an invitation soon after it was made, while the owner's page is still open.
 * So the interval between polls starts short, and grows as a share of the invitation's age.
 */
const watchEveryMs = { min: 5000, max: 300_000, shareOfAge: 0.25 } as const
/**
 * Each poll costs two requests for each open invitation, so the interval grows with their number.
 * At its fastest, the polling makes one request a second. At its slowest, it makes at most one in
 * ten seconds. That is 8,640 a day, well below a relay's `addressDailyRequestsMax`.
 */
const watchMsPerInvitation = { min: 2000, max: 20_000 } as const

type CheckedOptions = Pick<OwnedInvitation, 'name' | 'role'> & {
  readonly page: string | URL
  readonly expiresInMs: number
  readonly force: boolean
}

export function checkedInvitationOptions(options: InvitationOptions): CheckedOptions {
  const names = ['name', 'role', 'page', 'expiresInMs', 'force']
  const reader = new OptionReader('invite options', options, names)
  const [name, role = 'member', page] = [reader.get('name'), reader.get('role'), reader.get('page')]
  if (typeof name !== 'string' || name.length > nameLengthMax)
    reader.problem('ERR_OPTIONS', `name must be a text of at most ${nameLengthMax} characters`)
  if (!isRole(role)) reader.problem('ERR_OPTIONS', "role must be 'owner', 'member' or 'viewer'")
  if (typeof page !== 'string' && !(page instanceof URL))
    reader.problem('ERR_OPTIONS', "page must be the URL of the app's page, such as location.href")
  const expiresInMs = reader.integer('expiresInMs', lifetimeMs.default, 1, lifetimeMs.max)
  const force = reader.boolean('force', false)
  reader.finish()
  return { ...options, role: options.role ?? 'member', expiresInMs, force }
}

/**
 * True if the group must get a new link before it can have an invitation with this role:
 *
 * - Its roster has format 1. A page of 0.10.0 ignores each amendment of such a roster, and so would
 *   leave the guest out of its next change.
 * - The guest is to be an owner, and the owners' key is a personal one, which she must not get.
 * - Half of `invitationEntriesMax` are listed. Ended invitations are dropped only with a new link.
 */
export function needsNewLink(group: KnownGroup, role: Role): boolean {
  const { format, invitations = [] } = rosterOf(group) ?? {}
  return (
    format === 1 ||
    (role === 'owner' && isOwnersKeyPersonal(group)) ||
    invitations.length >= invitationEntriesMax / 2
  )
}

export function newLinkError(): StoreError {
  return new StoreError(
    'ERR_USAGE',
    'Nothing was changed: this group needs a new link once, before it can have this invitation. ' +
      'Its members follow, but its present link stops working, also for those who only view by it. ' +
      'Ask the user, and call again with force: true.',
    { details: { needsForce: true } }
  )
}

/**
 * Writes the offer at the relay, and then lists the invitation in the roster. The invitation's
 * secret is stored nowhere but in the returned link, so a crash in between leaves an offer that
 * nobody can open.
 */
export async function invite(
  host: PeopleHost,
  id: string,
  options: CheckedOptions
): Promise<InvitationLink> {
  const { environment } = host
  const secret = toHex(environment.randomBytes(32))
  const token = toHex(environment.randomBytes(32))
  // The link's secret gives the guest's key pair, and `access`, which lets her read and write the
  // register. `token` does not derive from the link. The guest finds it inside the offer, and needs
  // it to claim the invitation, so a link that was used is not enough for another claim.
  const { guest, access } = secretsOf(secret)
  let expiresAtMs = 0
  let relay = ''
  await amendRoster(host, id, async (group, roster, ownersKey) => {
    if (needsNewLink(group, options.role)) throw newLinkError()
    if (roster.invitations.filter(isOpen).length >= openInvitationsMax)
      throw new StoreError(
        'ERR_QUOTA',
        `The group has ${openInvitationsMax} open invitations. Withdraw one first.`
      )
    const inviter = ownIdIn(group)
    assert(inviter !== undefined, 'an owner has no key')
    relay = (host.relays ?? group.invite.relays)[0] ?? ''
    const { name, role, expiresInMs } = options
    expiresAtMs = (await new InvitationRegister(host, { access, relay }).fetchNowMs()) + expiresInMs
    const invitation = { id: guest.id, name, role, expiresAtMs, inviter, relay, access, token }
    await syncRegister(host, group, invitation)
    return { people: [], invitations: [entryOf(invitation, group.invite, ownersKey, environment)] }
  })
  return { id: guest.id, link: invitationLinkOf(options.page, { secret, relay }), expiresAtMs }
}

export async function withdraw(host: PeopleHost, id: string, invitationId: string): Promise<void> {
  const { group } = await checkRoster(host, id)
  mustOwn(group)
  const invitation = invitationsOf(group).find(each => each.id === invitationId)
  if (invitation === undefined)
    throw new StoreError(
      'ERR_NOT_FOUND',
      "The group has no such invitation. Take an id from the invitations of the group's people."
    )
  const outcome = await syncRegister(host, group, invitation, 'withdrawn')
  await recordOutcomes(host, group, [outcome])
  if (outcome.ending === 'used')
    throw new StoreError(
      'ERR_CONFLICT',
      'The invited person has come already. Remove her from the group instead.'
    )
}

/**
 * Reads the open invitations now and then, so that an owner sees a guest arrive. `checked` is the
 * group at each check of its roster. This ends when the signal aborts, or at another link.
 */
export async function watchInvitations(
  host: PeopleHost,
  { id, invite: { cluster } }: KnownGroup,
  checked: Live<KnownGroup | undefined>,
  signal: AbortSignal
): Promise<void> {
  const { environment } = host
  const awaitsGuest = (group: KnownGroup | undefined): boolean =>
    group !== undefined && invitationEntriesIn(rosterOf(group)).some(isOpen)
  let watched = { count: 0, sinceMs: 0, syncedMs: 0 }
  for (;;) {
    await until(checked, awaitsGuest, signal)
    if (signal.aborted) return
    const group = await groupWithId(host, id)
    if (group.invite.cluster !== cluster) return
    const [entries, nowMs] = [invitationEntriesIn(rosterOf(group)), environment.monotonicMs()]
    // A new invitation makes the polling fast again.
    if (entries.length !== watched.count)
      watched = { count: entries.length, sinceMs: nowMs, syncedMs: nowMs }
    const openCount = entries.filter(isOpen).length
    const everyMs = pollingIntervalMs(nowMs - watched.sinceMs, openCount)
    if (openCount > 0 && nowMs - watched.syncedMs > everyMs) {
      watched = { ...watched, syncedMs: nowMs }
      // The device may be offline, which its peer reports.
      await syncInvitations(host, id, 'open').catch(() => undefined)
    }
    await pause(environment, watchEveryMs.min, signal)
  }
}

/** The interval grows with `ageMs`, the time since the last new invitation or the watch's start. */
function pollingIntervalMs(ageMs: number, openCount: number): number {
  const shortestMs = openCount * watchMsPerInvitation.min
  const longestMs = Math.max(watchEveryMs.max, openCount * watchMsPerInvitation.max)
  return Math.min(Math.max(ageMs * watchEveryMs.shareOfAge, shortestMs), longestMs)
}
