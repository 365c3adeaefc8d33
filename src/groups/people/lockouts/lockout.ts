/**
 * Locks a person's lost device out of her groups. That device has all her keys and her *keyring*,
 * through which her devices share those keys. So she gets a new keyring (`new-keyring.ts`), and a new
 * key in each group (`lockout-keys.ts`).
 *
 * The lockout takes effect in a group when a *roster*, the owners' announcement of a new link, lists
 * the new key in place of the old ones. An owner commits that roster herself. Anybody else posts a
 * request (`lockout-request.ts`, `lockout-register.ts`), which an owner confirms.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { LockoutResult } from '../../api/people.ts'
import { isReadOnly } from '../../../store/peer/derived-invites.ts'
import { reasonOf } from '../../../store/support/text.ts'
import type { KnownGroup, LockoutRequest, PeopleHost } from '../records/host.ts'
import { findKeyring, mergeIntoDevice } from '../keyrings/keyring-sync.ts'
import { ringBell } from './lockout-watch.ts'
import { afterRoster, awaitedKey, isLockable } from '../records/lockout-keys.ts'
import { postRequest } from './lockout-register.ts'
import {
  codeOf,
  knownRequests,
  oldIdsMax,
  presentIdsOf,
  signedRequest
} from '../records/lockout-request.ts'
import {
  groupWithId,
  isOwner,
  membershipOf,
  ownIdIn,
  rosterOf,
  updateGroup
} from '../records/membership.ts'
import { finishMove, startNewKeyring } from '../keyrings/new-keyring.ts'
import type { KeyPair } from '../keys/person-key.ts'
import type { ChangeContext, Decide } from '../rosters/decision.ts'
import { newestRoster } from '../rosters/roster-chain.ts'
import { linkIdOf, listedIn, peopleIn, rankIn, roleIn } from '../formats/roster.ts'
import type { Plan } from '../rosters/roster-plan.ts'
import { checkRoster } from '../rosters/roster-sync.ts'
import { hasUploaded } from '../rosters/link-cleanup.ts'

/** Changes the roster of the group with this id. */
type Change = (id: string, decide: Decide) => Promise<void>

/** Begins the lockout in all groups, and takes it as far as this person can. */
export async function lockOut(host: PeopleHost, change: Change): Promise<LockoutResult> {
  const { keyrings, unsharedKeyring } = await host.person.read()
  // A call that is repeated after a failure keeps its keys, since an owner may know their codes.
  if (unsharedKeyring === undefined || unsharedKeyring !== keyrings[0]?.id) {
    await fetchGroupsOfLostDevice(host)
    await startNewKeyring(host)
  }
  const steps = await Promise.allSettled(
    (await host.groups.read()).map(async ({ id }) => {
      await checkRoster(host, id)
      await pursueLockout(host, id, change)
      return (await keepsLostDevice(host, await groupWithId(host, id))) ? [id] : []
    })
  )
  const unlockable = steps.flatMap(step => {
    if (step.status === 'rejected') throw unfinishedError(step.reason)
    return step.value
  })
  await host.person.update(person => ({ ...person, unsharedKeyring: undefined }))
  return { unlockable }
}

/**
 * Reads the old keyrings a last time, since the lost device may have groups that this one lacks or
 * has forgotten. The thief can spoil a keyring, so a failure must not stop the lockout.
 */
async function fetchGroupsOfLostDevice(host: PeopleHost): Promise<void> {
  await finishMove(host)
  const { keyrings } = await host.person.update(person => ({ ...person, declined: [] }))
  await Promise.all(
    keyrings.map(address =>
      findKeyring(host, address)
        .then(keyring => mergeIntoDevice(host, address, keyring))
        .catch((error: unknown) => host.warn('the lost device may have further groups', error))
    )
  )
}

/** True if no roster can lock the device out, or if its thief has misled her or taken her place. */
async function keepsLostDevice(host: PeopleHost, group: KnownGroup): Promise<boolean> {
  const { keys, link } = membershipOf(group)
  if (await isAstray(host, group)) return true
  if (!link.isRemoved) return !isLockable(group)
  const { roster } = (await newestRoster(host, group)) ?? {}
  const formerIds = roster?.format === 2 ? roster.people.flatMap(each => each.formerIds ?? []) : []
  return keys.some(({ id }) => formerIds.includes(id))
}

/** True if a keyring has led this device to a link that the group's own rosters do not lead to. */
async function isAstray(host: PeopleHost, group: KnownGroup): Promise<boolean> {
  const { ledFrom, link } = membershipOf(group)
  if (ledFrom === undefined) return false
  const { invite } = group
  try {
    const { roster } = (await newestRoster(host, { ...group, invite: ledFrom })) ?? {}
    if (link.isRemoved) return roster?.replaces.includes(linkIdOf(invite)) !== true
    return roster?.link !== linkIdOf(invite) || roster.owner !== invite.roster
  } catch (error) {
    // The relay of an earlier link may be gone for good.
    host.warn("a group's link is not checked against its earlier rosters", error)
    return false
  }
}

function unfinishedError(cause: unknown): StoreError {
  return new StoreError(
    'ERR_MAILBOX',
    `The lockout has begun, and each group with a lockoutCode goes on with it at its next visit. ${reasonOf(cause)}`,
    {
      cause,
      outcome: 'indeterminate',
      ...(cause instanceof StoreError && { details: cause.details })
    }
  )
}

/** Returns the field `lockoutCode` of a group, or no field if no lockout waits. */
export function lockoutCodeField(group: KnownGroup): { readonly lockoutCode?: string } {
  const key = awaitedKey(group)
  return key === undefined ? {} : { lockoutCode: codeOf(key.id) }
}

/** Goes on with this person's lockout in one group, if one waits. Call it after a check of the roster. */
export async function pursueLockout(host: PeopleHost, id: string, change: Change): Promise<void> {
  await finishMove(host)
  let group = await groupWithId(host, id)
  if (awaitedKey(group) === undefined) return
  // A device that has got its link in another way than by a roster learns only now of the effect.
  await updateGroup(host, group, latest => afterRoster(latest, rosterOf(latest), host.environment))
  group = await groupWithId(host, id)
  const key = awaitedKey(group)
  if (key === undefined || membershipOf(group).link.isRemoved) return
  if (isOwner(group)) return change(id, lockingOutSelf)
  await postRequest(host, group, signedRequest(key, oldKeysOf(group)))
  if (isReadOnly(group.invite)) return
  await host.during(id, async peer => {
    await ringBell(peer, group)
    await hasUploaded(host, peer)
  })
}

/** Returns the keys that sign the request. The thief can have added keys, so listed keys come first. */
function oldKeysOf(group: KnownGroup): readonly KeyPair[] {
  const { keys, lockout } = membershipOf(group)
  const self = ownIdIn(group)
  const rankOf = ({ id }: KeyPair): number => (id === self ? 3 : rankIn(rosterOf(group), id))
  return [...keys, ...(lockout?.strays ?? [])]
    .sort((a, b) => rankOf(b) - rankOf(a))
    .slice(0, oldIdsMax)
}

const lockingOutSelf: Decide = (plan, context) => {
  const key = awaitedKey(context.group)
  const oldIds = oldKeysOf(context.group).map(({ id }) => id)
  return key && granting({ newId: key.id, oldIds }, plan, context)
}

/** Grants the request with this id. */
export function confirming(lockoutId: string): Decide {
  return (plan, context) => {
    // A call that is repeated after a failure finds the request granted.
    if (plan.people.some(({ id, formerIds = [] }) => id === lockoutId && formerIds.length > 0))
      return undefined
    const request = knownRequests(context.group).find(({ newId }) => newId === lockoutId)
    const granted = request && granting(request, plan, context)
    if (granted !== undefined) return granted
    throw new StoreError(
      'ERR_NOT_FOUND',
      "No such request waits. Take an id from the lockouts of the group's people."
    )
  }
}

/** Returns the plan with the new id in place of the old ones, or `undefined` if the request has lapsed. */
function granting(
  request: Omit<LockoutRequest, 'signatures'>,
  plan: Plan,
  { group, directory }: ChangeContext
): Plan | undefined {
  const { newId, oldIds } = request
  const present = presentIdsOf(request, group, directory.cards)
  const [main] = present
  if (main === undefined) return undefined
  const roster = rosterOf(group)
  const link = linkIdOf(group.invite)
  // The thief can have moved to a key of his own, by a card that links or retires an old id.
  const heirs = [
    ...present.map(directory.mainIdOf),
    ...directory.cards
      .filter(card => card.link === link && card.farewells?.some(({ id }) => present.includes(id)))
      .map(({ person }) => person)
      .filter(id => !peopleIn(roster).includes(id))
  ]
  // A card can be forged, so only an id that has signed passes on its role, or loses an owner's.
  const staying = plan.people.filter(
    ({ id, role }) =>
      id !== newId && !oldIds.includes(id) && (role === 'owner' || !heirs.includes(id))
  )
  const before = roster
    ? listedIn(roster, group.invite).filter(({ id }) => present.includes(id))
    : []
  const taken = staying.flatMap(({ formerIds = [] }) => formerIds)
  const formerIds = [...before.flatMap(person => person.formerIds ?? []), ...oldIds.toReversed()]
  const successor = {
    id: newId,
    role: roleIn(roster, main) ?? (main === group.invite.roster ? 'owner' : 'member'),
    name: before.find(({ id }) => id === main)?.name,
    formerIds: [...new Set(formerIds)].filter(id => !taken.includes(id))
  } as const
  const place = Math.max(
    0,
    plan.people.findIndex(({ id }) => id === directory.mainIdOf(main))
  )
  return { ...plan, format: 2, people: staying.toSpliced(place, 0, successor) }
}
