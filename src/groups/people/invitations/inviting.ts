/**
 * An owner's calls for invitations, and her watch over the open ones. Each call expects a group whose
 * *roster*, the owners' signed list of its people, has format 2 (`roster.ts`).
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { assert, StoreError } from '../../../dynamo/core/errors.ts'
import type { InvitationLink, InvitationOptions } from '../../api/people.ts'
import { OptionReader } from '../../../store/support/option-reader.ts'
import { pause } from '../../../store/support/pause.ts'
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import { invitationLinkOf } from './invitation-link.ts'
import {
  entriesIn,
  entryOf,
  isOpen,
  openInvitationsMax,
  type OwnedInvitation
} from '../formats/invitation-list.ts'
import { secretsOf } from './invitation-register.ts'
import { invitationsOf, noteOutcomes, settle } from './invitation-sync.ts'
import {
  groupWithId,
  isOwner,
  mustOwn,
  ownersKeyOf,
  ownIdIn,
  rosterOf
} from '../records/membership.ts'
import type { Decide } from '../rosters/decision.ts'
import { amendRoster, checkRoster } from '../rosters/roster-sync.ts'
import { invitationEntriesMax, isRole, nameLengthMax } from '../formats/roster.ts'

const dayMs = 86_400_000
const lifetimeMs = { default: 14 * dayMs, max: 90 * dayMs } as const
/** A guest often comes while the owner still looks, so a young invitation is read more often. */
const watchEveryMs = { min: 5000, max: 300_000, shareOfAge: 0.25 } as const
/**
 * Each open invitation costs two requests. So a watch makes at most one request a second, and slows
 * down to 8,640 a day, well below a relay's `addressDailyRequestsMax`.
 */
const watchMsPerInvitation = { min: 2000, max: 20_000 } as const

type Wish = Pick<OwnedInvitation, 'name' | 'role'> & {
  readonly page: string | URL
  readonly expiresInMs: number
  readonly force: boolean
}

export function checkedWish(options: InvitationOptions): Wish {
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

/** True if the roster has format 2, and room for one more invitation. A new link drops tombstones. */
export function canInvite(group: KnownGroup): boolean {
  const roster = rosterOf(group)
  return roster?.format === 2 && roster.invitations.length < invitationEntriesMax / 2
}

export const preparingToInvite: Decide = (plan, { group }) =>
  canInvite(group) ? undefined : { ...plan, format: 2 }

/**
 * Writes the offer, and then lists the invitation. Only the result has the link, so a crash in between
 * leaves an offer that nobody can open.
 */
export async function invite(host: PeopleHost, id: string, wish: Wish): Promise<InvitationLink> {
  const { environment } = host
  const [secret = '', token = ''] = [1, 2].map(() => toHex(environment.randomBytes(32)))
  const { guest, access } = secretsOf(secret)
  const expiresAtMs = Math.floor(environment.wallMs()) + wish.expiresInMs
  let relay = ''
  await amendRoster(host, id, async (group, roster) => {
    if (roster.invitations.filter(isOpen).length >= openInvitationsMax)
      throw new StoreError(
        'ERR_QUOTA',
        `The group has ${openInvitationsMax} open invitations. Withdraw one first.`
      )
    const [inviter, ownersKey] = [ownIdIn(group), ownersKeyOf(group)]
    assert(inviter !== undefined && ownersKey !== undefined, 'an owner has no key')
    ;[relay = ''] = host.relays ?? group.invite.relays
    const { name, role } = wish
    const invitation = { id: guest.id, name, role, expiresAtMs, inviter, relay, access, token }
    await settle(host, group, invitation)
    return { people: [], invitations: [entryOf(invitation, group.invite, ownersKey, environment)] }
  })
  return { id: guest.id, link: invitationLinkOf(wish.page, { secret, relay }), expiresAtMs }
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
  const outcome = await settle(host, group, invitation, 'withdrawn')
  await noteOutcomes(host, group, [outcome])
  if (outcome.ending === 'used')
    throw new StoreError(
      'ERR_CONFLICT',
      'The invited person has come already. Remove her from the group instead.'
    )
}

/**
 * Calls `tend` now and then while this person owns the group and an invitation is open, so that she
 * sees a guest arrive. It ends when the signal aborts, or when the group has another link.
 */
export async function watchInvitations(
  host: PeopleHost,
  { id, invite: { cluster } }: KnownGroup,
  tend: () => Promise<void>,
  signal: AbortSignal
): Promise<void> {
  const { environment } = host
  let watched = { count: 0, sinceMs: 0, tendedMs: 0 }
  while (!signal.aborted) {
    const group = await groupWithId(host, id)
    const roster = rosterOf(group)
    if (group.invite.cluster !== cluster || roster?.format !== 2 || !isOwner(group)) return
    const [entries, nowMs] = [entriesIn(roster), environment.monotonicMs()]
    if (entries.length !== watched.count)
      watched = { count: entries.length, sinceMs: nowMs, tendedMs: nowMs }
    const openCount = entries.filter(isOpen).length
    const everyMs = Math.min(
      Math.max(
        (nowMs - watched.sinceMs) * watchEveryMs.shareOfAge,
        openCount * watchMsPerInvitation.min
      ),
      Math.max(watchEveryMs.max, openCount * watchMsPerInvitation.max)
    )
    if (openCount > 0 && nowMs - watched.tendedMs > everyMs) {
      watched = { ...watched, tendedMs: nowMs }
      // The device may be offline, which its peer reports.
      await tend().catch(() => undefined)
    }
    await pause(environment, watchEveryMs.min, signal)
  }
}
