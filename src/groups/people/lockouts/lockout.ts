/**
 * Locks a person's lost device out of her groups.
 *
 * Ada's phone is stolen. It has her private key for each group, so the thief can act as Ada. It
 * also has her *keyring*, the document through which her devices share those keys, so it would
 * learn any new key that she put there. Ada calls `lockOut` on her tablet, which rotates both:
 *
 * 1. The tablet replaces her keyring (`../keyrings/new-keyring.ts`), and makes a new key in each
 *    group (`../records/lockout-keys.ts`).
 * 2. In each group that Ada does not own, it posts a signed request (`lockout-register.ts`). The
 *    thief has her old keys, and can sign such a request too. So each request has a *code*, which
 *    is a fingerprint of its new key. Ada tells her code to Ben, the owner, and he confirms the
 *    request that shows it. In a group that she owns, she skips this step.
 * 3. The owner moves the group to a new invite link. The *roster*, which is the owner's signed
 *    announcement of that link, encrypts it for Ada's new key and not for her old ones
 *    (`granting.ts`).
 *
 * Until step 3 the phone stays in the group. This file is Ada's side: it begins the lockout, and
 * resumes it at each visit. The phone may have groups that the tablet lacks, and the old keyring
 * names them (`../keyrings/old-keyrings.ts`).
 *
 * Two helpers recur. `checkRoster` reads a group's rosters from the relays, and follows them to the
 * newest link. `finishMove` completes step 1 if it was interrupted after the keyring was replaced,
 * and before the groups got their keys.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { hasSameJsonText } from '../../../dynamo/core/json-shapes.ts'
import type { LockoutResult } from '../../api/people.ts'
import { isReadOnly } from '../../../store/peer/derived-invites.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { KeyedMutex } from '../../../store/support/mutex.ts'
import { Semaphore } from '../../../store/support/semaphore.ts'
import { atMost } from '../../../store/support/wait.ts'
import { reasonOf } from '../../../store/support/text.ts'
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import { readBeforeDropping, readOldKeyrings } from '../keyrings/old-keyrings.ts'
import { writeRequestMarker } from './lockout-watch.ts'
import { afterRoster, awaitedKey, isLockable } from '../records/lockout-keys.ts'
import { postRequest } from './lockout-register.ts'
import { codeOf, oldIdsMax, signedRequest } from '../records/lockout-request.ts'
import {
  groupWithId,
  isOwner,
  membershipOf,
  ownIdIn,
  rosterOf,
  updateGroup,
  withLinkState,
  withMembership
} from '../records/membership.ts'
import { finishMove, startNewKeyring } from '../keyrings/new-keyring.ts'
import type { KeyPair } from '../keys/person-key.ts'
import type { Decide } from '../rosters/decision.ts'
import { newestRoster } from '../rosters/roster-chain.ts'
import { formerIdsIn, linkIdOf, rankIn, roleRanks } from '../formats/roster.ts'
import { checkRoster } from '../rosters/roster-sync.ts'
import { hasUploaded } from '../rosters/link-cleanup.ts'
import { planGranting } from './granting.ts'

/** Commits an owner's decision as the next roster of the group with this id. */
type Change = (id: string, decide: Decide, isForced: boolean) => Promise<void>

/** A relay may be gone for good, so a visit waits only this long. The work goes on without it. */
const resumeMsMax = 5000
/** A step runs its group's peer, and a phone has neither the memory nor the connections for 30. */
const stepsAtOnceMax = 4

/** The lockouts of one device's person. */
export class Lockouts {
  readonly #host: PeopleHost
  readonly #change: Change
  /** The keys are the ids of groups. */
  readonly #steps = new KeyedMutex<string>()
  readonly #turns = new Semaphore(stepsAtOnceMax)

  constructor(host: PeopleHost, change: Change) {
    this.#host = host
    this.#change = change
  }

  /**
   * Begins the lockout in all groups, and takes it as far as this person can without an owner. The
   * result names the groups that the lost device will stay in.
   */
  async lockOut(isForced: boolean): Promise<LockoutResult> {
    const host = this.#host
    const { keyrings, unsharedKeyring } = await host.person.read()
    // `unsharedKeyring` names the keyring of a call that has failed halfway. A retry keeps that
    // keyring and its new keys. Each request's code derives from its key, and Ada may have told an
    // owner those codes already.
    const isRetry = unsharedKeyring !== undefined && unsharedKeyring === keyrings[0]?.id
    if (!isRetry) await startNewKeyring(host, await readBeforeDropping(host))
    try {
      await this.#advance(isForced)
      return await this.#result()
    } catch (error) {
      throw unfinishedError(error)
    }
  }

  /**
   * Goes on with a lockout that began offline or was interrupted, in all groups. It makes no request
   * if there is none, and never rejects.
   */
  async resume(): Promise<void> {
    const host = this.#host
    const work = this.#advance(false).catch((error: unknown) =>
      host.warn('a lockout is not finished yet', error)
    )
    await atMost(host.environment, resumeMsMax, work)
  }

  /**
   * Repeats her step in one group, since the thief may have erased her request. Call it after
   * `checkRoster`. Give it the group's `peer` if one is running: a step that started a peer would
   * make that one repeat the step, and so on without end.
   */
  pursue(id: string, peer?: Peer): Promise<void> {
    return this.#steps.run(id, () => this.#step(id, false, peer))
  }

  /** True while a step runs in this group, so that a peer which starts now may be that step's. */
  isUnderWay(id: string): boolean {
    return this.#steps.pending(id) > 0
  }

  async #result(): Promise<LockoutResult> {
    const host = this.#host
    const groups = await host.groups.read()
    const kept = await Promise.all(groups.map(group => noteLostDevice(host, group)))
    const unlockable = groups.filter((_, index) => kept[index]).map(({ id }) => id)
    // While a keyring is unread, a further call is a retry.
    const { unreadKeyrings } = await host.person.update(person =>
      person.unreadKeyrings ? person : { ...person, unsharedKeyring: undefined }
    )
    const unreadRelays = [...new Set(unreadKeyrings?.flatMap(({ relays }) => relays))]
    return { unlockable, ...(unreadRelays.length > 0 && { unreadRelays }) }
  }

  /** Reads the old keyrings, and takes each due step. Rejects with the first failure of all. */
  async #advance(isForced: boolean): Promise<void> {
    const host = this.#host
    await finishMove(host)
    const failures = new Map<string, unknown>()
    const takeDueSteps = async (): Promise<void> => {
      const due = (await host.groups.read()).filter(
        group => isDue(group) && !failures.has(group.id)
      )
      await Promise.all(
        due.map(({ id }) =>
          this.#takeDueStep(id, isForced).catch((error: unknown) => failures.set(id, error))
        )
      )
    }
    // The thief may be racing her, so the known groups do not wait for a relay that is away.
    const [reading, steps] = await Promise.allSettled([readOldKeyrings(host), takeDueSteps()])
    if (steps.status === 'rejected') throw steps.reason
    await takeDueSteps()
    for (const failure of failures.values()) throw failure
    if (reading.status === 'rejected') throw reading.reason
  }

  #takeDueStep(id: string, isForced: boolean): Promise<void> {
    const host = this.#host
    return this.#steps.run(id, async () => {
      // A step that ran meanwhile may have done the work.
      if (!isDue(await groupWithId(host, id))) return
      const { group: before } = await checkRoster(host, id)
      await this.#turns.run(() => this.#step(id, isForced))
      let group = await groupWithId(host, id)
      if (isOwner(group)) {
        // Her roster may be from an earlier attempt, and at one relay only. The phone could still
        // meet a member at the other. This check sends the roster there.
        const check = await checkRoster(host, id)
        group = check.group
        if (check.readings.length < (host.relays ?? group.invite.relays).length)
          throw new StoreError('ERR_MAILBOX', 'A relay has not taken the roster.')
      }
      // An old keyring may have shown a further key meanwhile, which needs another step.
      const isDone = (latest: KnownGroup): boolean =>
        awaitedKey(latest) === undefined ||
        hasSameJsonText(membershipOf(latest).lockout, membershipOf(before).lockout)
      // Nobody may be waiting for this step, so the group itself must say if it has failed.
      await noteLostDevice(host, group)
      await updateGroup(host, group, latest =>
        isDone(latest) ? withMembership(latest, { isLockoutDue: undefined }) : latest
      )
    })
  }

  /** Takes the next step in one group, if a lockout waits there. It is idempotent. */
  async #step(id: string, isForced: boolean, running?: Peer): Promise<void> {
    const host = this.#host
    await finishMove(host)
    let group = await groupWithId(host, id)
    if (awaitedKey(group) === undefined) return
    // An owner may have granted the lockout already. Ada's laptop may then have got the new link
    // from her keyring, without following the roster, and still have the old keys. `afterRoster`
    // deletes them, which ends the lockout there.
    await updateGroup(host, group, latest =>
      afterRoster(latest, rosterOf(latest), host.environment)
    )
    group = await groupWithId(host, id)
    const key = awaitedKey(group)
    if (key === undefined || membershipOf(group).link.isRemoved) return
    if (isOwner(group)) return this.#change(id, lockingOutSelf, isForced)
    await postRequest(host, group, signedRequest(key, oldKeysOf(group)))
    // A member also writes a marker into the group's data, which tells an owner's page to read the
    // requests (`lockout-watch.ts`). A viewer cannot write, and is found by polling.
    if (isReadOnly(group.invite)) return
    if (running !== undefined) return writeRequestMarker(running, group)
    await host.during(id, async peer => {
      await writeRequestMarker(peer, group)
      if (!(await hasUploaded(host, peer)) && peer.group().snapshot().mailbox === 'away')
        throw new StoreError('ERR_MAILBOX', 'The relay is away, so no owner knows of the request.')
    })
  }
}

function isDue(group: KnownGroup): boolean {
  return membershipOf(group).isLockoutDue === true
}

/** Resolves as `keepsLostDevice` does, and stores that answer for the group's present link. */
async function noteLostDevice(host: PeopleHost, group: KnownGroup): Promise<boolean> {
  const isKept = await keepsLostDevice(host, group)
  if (isKept !== (membershipOf(group).link.keepsLostDevice === true))
    await updateGroup(host, group, latest =>
      withLinkState(latest, { keepsLostDevice: isKept || undefined })
    )
  return isKept
}

/** True if the phone is at a link to which no roster has led this device. */
function hasMissedLink(group: KnownGroup): boolean {
  const { lostLink } = membershipOf(group)
  const reached = [linkIdOf(group.invite), ...(rosterOf(group)?.replaces ?? [])]
  return lostLink !== undefined && !reached.includes(lostLink)
}

/**
 * True if the lockout cannot get the lost device out of this group. There are four such cases:
 *
 * - The phone is at a later link, to which no roster leads this device (`Membership.lostLink`).
 * - The thief has led this device to a link of his own, so the lockout has missed the real group.
 * - The group has no owner, or Ada has merely opened its read-only link, and so is in no roster
 *   (`isLockable`).
 * - The thief was quicker: an owner has granted *his* request. The roster then lists his new key in
 *   Ada's place, with her keys as its former ids.
 */
async function keepsLostDevice(host: PeopleHost, group: KnownGroup): Promise<boolean> {
  const { keys, link } = membershipOf(group)
  if (hasMissedLink(group)) return true
  if (await isAtUnannouncedLink(host, group)) return true
  if (!link.isRemoved) return !isLockable(group)
  // The last case: a roster has replaced the link, and has no new link for Ada. If it lists one of
  // her keys as somebody's former id, the thief has taken her place.
  const { roster } = (await newestRoster(host, group)) ?? {}
  return keys.some(({ id }) => formerIdsIn(roster).includes(id))
}

/**
 * True if the keyring has moved this device to a link that the group's rosters do not announce.
 *
 * Ada's tablet follows the links in her keyring, and the thief can write any link there. He could
 * thus lead the tablet to a group of his own, and the lockout would miss the real group. But he
 * cannot sign a roster in the name of Ben, the real group's owner. So this starts at `ledFrom`, the
 * link that the tablet had before it followed the keyring, and checks that the rosters lead from
 * there to the tablet's present link.
 */
async function isAtUnannouncedLink(host: PeopleHost, group: KnownGroup): Promise<boolean> {
  const { ledFrom, link } = membershipOf(group)
  if (ledFrom === undefined) return false
  const { invite } = group
  try {
    const { roster } = (await newestRoster(host, { ...group, invite: ledFrom })) ?? {}
    // If Ada was removed, her link is an outdated one. It is genuine if the newest roster lists it
    // among the group's earlier links. Otherwise her link is genuine if it is the one that the
    // newest roster announces, and both name the same owner (`invite.roster` is an owner's id).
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
    `The lockout has begun, but has not reached all groups. It goes on at each visit, or try again. ${reasonOf(cause)}`,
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

/**
 * Returns the field `keepsLostDevice` of a group, or no field. A new link ends the stored answer.
 * A missed link outlasts it, because an owner may grant the lockout without replacing that link.
 */
export function keepsLostDeviceField(group: KnownGroup): { readonly keepsLostDevice?: true } {
  const isKept = membershipOf(group).link.keepsLostDevice || (!isDue(group) && hasMissedLink(group))
  return isKept ? { keepsLostDevice: true } : {}
}

/**
 * Returns Ada's old keys, which sign her request, and which the owner is to drop. They are the keys
 * that Ada uses, and the `strays`: further keys that the thief may know, such as those that only
 * her laptop had.
 *
 * A request has room for only a few, and the thief may have flooded the old keyring with keys in
 * order to push her real ones out. So her main key comes first, and then the keys that the roster
 * lists.
 */
function oldKeysOf(group: KnownGroup): readonly KeyPair[] {
  const { keys, lockout } = membershipOf(group)
  const mainId = ownIdIn(group)
  const rankOf = ({ id }: KeyPair): number =>
    id === mainId ? roleRanks.owner + 1 : rankIn(rosterOf(group), id)
  return [...keys, ...(lockout?.strays ?? [])]
    .sort((a, b) => rankOf(b) - rankOf(a))
    .slice(0, oldIdsMax)
}

/** The decision of an owner who has lost a device: she grants her own request. */
const lockingOutSelf: Decide = (plan, context) => {
  const key = awaitedKey(context.group)
  const oldIds = oldKeysOf(context.group).map(({ id }) => id)
  return key && planGranting({ newId: key.id, oldIds }, plan, context)
}
