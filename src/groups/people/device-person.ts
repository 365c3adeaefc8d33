/**
 * The entry point of this folder. `DevicePerson` implements the calls of `groups.people` for the
 * user of one device, and starts the background work beside the peer of each of her groups. Most
 * methods validate their arguments, take a mutex, and call into a subfolder.
 *
 * | word    | means                                                                       | see            |
 * | ------- | --------------------------------------------------------------------------- | -------------- |
 * | link    | The invite that opens a group. An owner removes somebody by replacing it.   | `owners/`      |
 * | roster  | The owner's signed announcement of a new link.                              | `rosters/`     |
 * | card    | A device's entry in the group's list of people. To *announce* is to write it. | `cards/`     |
 * | keyring | The document through which a person's devices share her groups.             | `keyrings/`    |
 * | claim   | A guest's use of an invitation, which admits one person.                    | `invitations/` |
 * | lockout | The replacement of a person's keys after she has lost a device.             | `lockouts/`    |
 *
 * In this folder, `host` is not a peer but the platform: its storage, its relays, and the method
 * `during`, which runs a group's peer for the time of a callback.
 *
 * A person has a key pair in each group, whose public half is her id there.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { relaysMax } from '../../dynamo/core/limits.ts'
import type { Peer } from '../../store/api/peer.ts'
import type {
  InvitationLink,
  InvitationOptions,
  LinkDeviceOptions,
  LockoutResult,
  Role,
  RosterChangeOptions
} from '../api/people.ts'
import { isReadOnly } from '../../store/peer/derived-invites.ts'
import { leftLinksOf, storagesToMerge } from '../../store/peer/left-links.ts'
import { until } from '../../store/support/live.ts'
import { KeyedMutex, Mutex } from '../../store/support/mutex.ts'
import { networkGate, type GatedOptions } from '../../store/support/network-gate.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { atMost } from '../../store/support/wait.ts'
import { checkedRelays, deviceLinkOf, readDeviceLink } from './keyrings/device-link.ts'
import { watchOwnCards } from './cards/card-watch.ts'
import { ownCards } from './cards/directory.ts'
import { keepCards } from './cards/signed-cards.ts'
import {
  leavingMsMax,
  prepareLeaving,
  sendFarewells,
  unsentFarewellOf,
  withUnsentFarewell
} from './leaving.ts'
import { farewellsIn, releaseFormerIds, withFormerIds } from './former-ids.ts'
import type { KeyringAddress, KnownGroup, OwnPerson, PeopleHost } from './records/host.ts'
import { acceptInvitation, keepClaim, resumeClaims } from './invitations/invitation-claim.ts'
import { readInvitationLink } from './invitations/invitation-link.ts'
import { invitationEntriesIn, isOpen } from './formats/invitation-list.ts'
import {
  checkedInvitationOptions,
  invite as addInvitation,
  needsNewLink,
  newLinkError,
  watchInvitations,
  withdraw
} from './invitations/inviting.ts'
import { syncInvitations } from './invitations/invitation-sync.ts'
import { awaitCardSent, isJoining, sendEarlyCard } from './joining.ts'
import { keyringRelays, mergeIntoDevice, syncKeyring } from './keyrings/keyring-sync.ts'
import { findKeyring } from './keyrings/find-keyring.ts'
import { keyringOf } from './keyrings/keyring.ts'
import { forgottenMax, keyringsMax, type Keyring } from './keyrings/keyring-format.ts'
import { awaitedKey } from './records/lockout-keys.ts'
import { watchRequests } from './lockouts/lockout-watch.ts'
import { confirming } from './lockouts/granting.ts'
import { Lockouts } from './lockouts/lockout.ts'
import { isOwnKeyringRevoked, refuseRevokedLink } from './lockouts/revoked-link.ts'
import {
  groupWithId,
  idsIn,
  isOwner,
  keysMax,
  membershipOf,
  mustOwn,
  ownIdIn,
  rosterOf,
  unionById,
  updateGroup,
  withLinkState,
  withMembership,
  withSomeKey
} from './records/membership.ts'
import { finishMove, joiningNewKeyring, refuseOldKeyring } from './keyrings/new-keyring.ts'
import { runOwnerDuties } from './owners/owner-duties.ts'
import { watchPeople } from './owners/people-watch.ts'
import { isKey, newKeyPair } from './keys/person-key.ts'
import { listingAt } from './formats/register.ts'
import { changeRoster } from './owners/roster-change.ts'
import type { Decide } from './rosters/decision.ts'
import { mustHaveLink, RosterGate } from './rosters/roster-gate.ts'
import { checkRoster } from './rosters/roster-sync.ts'
import { handingOver, removing, settingRole } from './owners/roles.ts'
import { firstRoster, hasMakerSteppedDown } from './rosters/roster-plan.ts'
import { linkIdOf, nameLengthMax } from './formats/roster.ts'
import { hasSameJsonText } from '../../dynamo/core/json-shapes.ts'
import {
  eraseOldMailboxes,
  hasUploaded,
  linksToErase,
  visitForwards
} from './rosters/link-cleanup.ts'
import { dropArrivedEditsWhenSynced } from './edits/unsent-edits.ts'

/** What a platform needs in order to start a group's peer behind its `RosterGate`. */
export interface PeerStart {
  readonly options: GatedOptions
  /** The platform calls this once the peer has the data of the replaced links. */
  readonly started: (peer: Peer) => void
}

export class DevicePerson {
  readonly #host: PeopleHost
  readonly #lockouts: Lockouts
  readonly #keyringSyncs = new Mutex()
  readonly #claims = new Mutex()
  /** The keys of `#changes` and `#announcements` are the ids of groups. */
  readonly #changes = new KeyedMutex<string>()
  readonly #announcements = new KeyedMutex<string>()

  constructor(host: PeopleHost) {
    this.#host = host
    this.#lockouts = new Lockouts(host, (id, decide, force) => this.#change(id, { force }, decide))
  }

  /** Returns the gate that keeps the group's peer from syncing until its roster is checked. */
  prepareStart(group: KnownGroup): PeerStart {
    if (group.invite.roster === undefined) return { options: {}, started: () => undefined }
    const gate = new RosterGate(this.#host, group)
    // The check of the roster starts now, while the peer's code loads. If it fails, the gate stays
    // closed, and the peer does not sync.
    gate.pass().catch(() => undefined)
    return {
      options: { [networkGate]: gate },
      started: peer => {
        this.#startBackgroundWork(group, peer, gate)
        if (!isJoining(group)) return
        gate
          .pass()
          .then(
            // A newcomer's card goes straight to the mailbox, so that even a short visit counts as
            // joining.
            () => sendEarlyCard(this.#host, group, peer.peerId),
            // The roster could not be checked. The peer reports that error, and writes its own card
            // later.
            () => undefined
          )
          .catch((error: unknown) => this.#warnOfCard(peer, error))
      }
    }
  }

  /**
   * Writes this device's cards into the group's list of people, the *directory*, if they have
   * changed. It never rejects.
   */
  announce(id: string, peer: Peer): Promise<void> {
    return this.#announcements
      .run(id, () => this.#announce(id, peer))
      .catch((error: unknown) => this.#warnOfCard(peer, error))
  }

  /**
   * Makes this person the first owner of a new link, under a new key. She keeps her earlier keys,
   * which belong to the rosters of earlier links.
   */
  own<Group extends KnownGroup>(group: Group): Group {
    const { environment } = this.#host
    const [key, ownersKey] = [newKeyPair(environment), newKeyPair(environment)]
    const keys = unionById([key], membershipOf(group).keys, keysMax)
    const invite = { ...group.invite, roster: ownersKey.id }
    // This works offline. Her first check of the roster finds that the relays lack it, and sends it.
    const roster = firstRoster(invite, key.id, ownersKey, environment)
    const owned = withLinkState(withMembership(group, { keys }), { roster, signer: ownersKey.id })
    return { ...group, ...owned, invite }
  }

  /**
   * Checks the roster of a group that no tab has open, for `groups.sync()`, and does the work that
   * needs no peer. Resolves to true if the group's peer must run: to merge or erase the data of a
   * replaced link, to replace the keys that a former owner still knows, or to announce a new name.
   */
  async needsPeer(id: string): Promise<boolean> {
    const { group } = await checkRoster(this.#host, id)
    mustHaveLink(group)
    if (isOwner(group) && invitationEntriesIn(rosterOf(group)).some(isOpen))
      await syncInvitations(this.#host, id, 'open')
    if (awaitedKey(group) !== undefined) await this.#lockouts.pursue(id)
    // Granting a lockout may have changed the link. That change has itself run the peer and done its
    // work, so the peer need not run again.
    if ((await groupWithId(this.#host, id)).invite.cluster !== group.invite.cluster) return false
    if (storagesToMerge(group).length > 0 || linksToErase(group).length > 0) return true
    if (isReadOnly(group.invite)) return false
    // The owner who made the current roster has stepped down, and still knows the owners' key. This
    // owner must replace that key.
    if (isOwner(group) && hasMakerSteppedDown(rosterOf(group))) return true
    const { name } = await this.#host.person.read()
    return !hasSameJsonText(membershipOf(group).link.announced?.name, name)
  }

  async setName(text: string): Promise<void> {
    if (typeof text !== 'string' || text.length > nameLengthMax)
      throw new StoreError(
        'ERR_OPTIONS',
        `A person's name must be a text of at most ${nameLengthMax} characters.`
      )
    await this.#host.person.update(person =>
      person.name.text === text
        ? person
        : { ...person, name: { text, version: person.name.version + 1 } }
    )
  }

  /** Each visit syncs with `'always'`, so that also goes on with an unfinished lockout. */
  async syncKeyring(when: 'always' | 'if changed here'): Promise<void> {
    if (when === 'always') await this.#lockouts.resume()
    return this.#keyringSyncs.run(() => syncKeyring(this.#host, when, isOwnKeyringRevoked))
  }

  /** Unless `isForced`, rejects if the group counts on this person as an owner (`leaving.ts`). */
  beforeForget(id: string, isForced = false): Promise<void> {
    return prepareLeaving(this.#host, id, isForced, () => this.replaceLink(id))
  }

  /**
   * Tells the groups that this person has left. Call it at each start, and with a group's last
   * record right after that is deleted. It never rejects.
   */
  async sendFarewells(forgotten?: KnownGroup): Promise<void> {
    const host = this.#host
    const sent = sendFarewells(host, () => this.syncKeyring('always'), forgotten).catch(
      (error: unknown) => host.warn('a group does not know yet that this person has left', error)
    )
    await (forgotten ? atMost(host.environment, leavingMsMax, sent) : sent)
  }

  /**
   * Remembers a group that this device is about to *forget*, which means to delete it. Otherwise
   * the next sync of the keyring would bring the group back.
   *
   * Two lists of the person remember it. `forgotten` gets the ids under which this device has
   * stored the group, and is shared through the keyring as a list of tombstones. `declined` gets
   * her public keys in the group, by which this device recognises the group in a keyring, and does
   * not take it back. Her private keys are deleted from this device with the group. The call
   * resolves to the group's record, for `sendFarewells`.
   */
  async markForgotten(id: string): Promise<KnownGroup> {
    const group = await groupWithId(this.#host, id)
    const membership = membershipOf(group)
    const farewell = await unsentFarewellOf(this.#host, group)
    await this.#host.person.update(person => ({
      ...withUnsentFarewell(withFormerIds(person, group), farewell),
      forgotten: [...person.forgotten, id, ...membership.mergedIds].slice(-forgottenMax),
      declined: [...person.declined, ...idsIn(membership)].slice(-forgottenMax)
    }))
    return group
  }

  /**
   * Returns a link that adds a device to the person's keyring. The first call makes the keyring.
   */
  async deviceLink(page: string | URL): Promise<string> {
    const host = this.#host
    const relays = host.relays ?? (await host.groups.read())[0]?.invite.relays
    const { keyrings } = await host.person.update(person => {
      // `unsharedKeyring` marks a keyring that a failed lockout has made, and that a retry may
      // reuse because no other device has it. This link gives it to another device, so the mark is
      // removed.
      if (person.unsharedKeyring !== undefined) return { ...person, unsharedKeyring: undefined }
      if (person.keyrings.length > 0) return person
      if (relays === undefined)
        throw new StoreError(
          'ERR_USAGE',
          'A link for a device needs a relay. Give openGroups the option relays, or create a group first.'
        )
      return { ...person, keyrings: [{ ...newKeyPair(host.environment), relays }] }
    })
    const address = keyrings[0] as KeyringAddress
    await this.syncKeyring('always')
    const stored = keyringRelays(host, address, await host.groups.read())
    return deviceLinkOf(page, { ...address, relays: stored.slice(0, relaysMax) })
  }

  /**
   * Joins the keyring of a device link. Resolves to false for another kind of link, or if the user
   * declines.
   */
  async linkDevice(link: string | URL, options: LinkDeviceOptions): Promise<boolean> {
    const host = this.#host
    const reader = new OptionReader('linkDevice options', options, ['confirm', 'force'])
    const isForced = reader.boolean('force', false)
    if (typeof reader.get('confirm') !== 'function')
      reader.problem('ERR_OPTIONS', 'confirm must be a function that asks the user')
    reader.finish()
    const address = readDeviceLink(link)
    if (address === undefined) return false
    // After a crash in this call, the groups may still have the keys that this link replaces.
    await finishMove(host)
    const own = await host.person.read()
    const isLinked = own.keyrings.some(({ id }) => id === address.id)
    const keyring = isLinked ? undefined : await findKeyring(host, address)
    if (keyring !== undefined) {
      refuseOldKeyring(await host.person.read(), address, keyring)
      const answer: unknown = await options.confirm({ name: keyring.name.text })
      if (answer !== true) return false
    }
    // A revoked link would give this device's groups to whoever has the lost phone.
    if (!isForced)
      await refuseRevokedLink(host, (keyring ?? keyringOf(own, await host.groups.read())).groups)
    if (keyring !== undefined) {
      await host.person.update(person => withLinkedKeyring(person, address, keyring))
      await finishMove(host)
    }
    // Whoever opens a device link wants all groups of the keyring, also those that this device has
    // once forgotten. So the list `declined`, which keeps those away, is emptied.
    await this.#keyringSyncs.run(async () => {
      const { keyrings } = await host.person.update(person => ({
        ...person,
        declined: [],
        synced: undefined
      }))
      const joined = keyrings.find(({ id }) => id === address.id) ?? address
      // `syncKeyring` goes on without a slow relay, which may be the only one that has the keyring.
      // So the keyring that was read above is merged in first.
      if (keyring !== undefined) await mergeIntoDevice(host, joined, keyring)
      await syncKeyring(host, 'always', isOwnKeyringRevoked)
    })
    return true
  }

  /**
   * Removes a person, by giving the group a new link that she does not get. The link changes even
   * if the group's list of people does not show her. She may run a modified client that hides her
   * card, and still have the old link.
   */
  async remove(id: string, person: string, options?: RosterChangeOptions): Promise<void> {
    checkPersonId(person)
    await this.#change(id, options, removing(person))
  }

  async handOver(id: string, person: string, options?: RosterChangeOptions): Promise<void> {
    checkPersonId(person)
    await this.#change(id, options, handingOver(person))
  }

  async setRole(
    id: string,
    person: string,
    role: Role,
    options?: RosterChangeOptions
  ): Promise<void> {
    checkPersonId(person)
    await this.#change(id, options, settingRole(person, role))
  }

  async invite(id: string, options: InvitationOptions): Promise<InvitationLink> {
    const checked = checkedInvitationOptions(options)
    const { group } = await checkRoster(this.#host, id)
    mustOwn(group)
    // Her lockout ends the invitations of her old key, so one that still waits goes first.
    if (awaitedKey(group) !== undefined) await this.#lockouts.pursue(id)
    if (needsNewLink(await groupWithId(this.#host, id), checked.role)) {
      if (!checked.force) throw newLinkError()
      // The user has agreed to a new link, and not to giving up edits. So the change is not forced.
      await this.#change(id, {}, (plan, latest) =>
        needsNewLink(latest.group, checked.role) ? plan : undefined
      )
    }
    return this.#changes.run(id, () => addInvitation(this.#host, id, checked))
  }

  withdraw(id: string, invitationId: string): Promise<void> {
    return this.#changes.run(id, () => withdraw(this.#host, id, invitationId))
  }

  /** Claims a personal invitation, and resolves to the id of its group. */
  async acceptInvitation(link: string | URL): Promise<string> {
    const fields = readInvitationLink(link)
    return this.#claims.run(() => acceptInvitation(this.#host, fields))
  }

  /** Finishes the joins by invitation that a crash has interrupted. It never rejects. */
  resumeClaims(): Promise<void> {
    return this.#claims
      .run(() => resumeClaims(this.#host))
      .catch((error: unknown) => this.#host.warn('an invitation is not taken yet', error))
  }

  async lockOut(options?: RosterChangeOptions): Promise<LockoutResult> {
    return this.#lockouts.lockOut(isForcedBy(options))
  }

  async confirmLockout(
    id: string,
    lockoutId: string,
    options?: RosterChangeOptions
  ): Promise<void> {
    await this.#change(id, options, confirming(lockoutId))
  }

  async moveToRelays(
    id: string,
    urls: string | readonly string[],
    options?: RosterChangeOptions
  ): Promise<void> {
    if (this.#host.relays !== undefined)
      throw new StoreError(
        'ERR_USAGE',
        'The option relays of openGroups decides for all groups. Change that option instead.'
      )
    const relays = checkedRelays(urls)
    // Each new relay must answer before the group moves. After a move to a mistyped URL, the owner
    // could not move the group back, because that change would need the new relay too.
    const { roster } = (await groupWithId(this.#host, id)).invite
    if (roster !== undefined)
      await Promise.all(relays.map(relay => listingAt(this.#host.mailbox(relay, roster))))
    await this.#change(id, options, plan => ({ ...plan, relays }))
  }

  replaceLink(id: string): Promise<void> {
    return this.#change(id, {}, plan => plan)
  }

  /** Commits an owner's decision as the group's next roster, after any change that is under way. */
  #change(id: string, options: RosterChangeOptions | undefined, decide: Decide): Promise<void> {
    const isForced = isForcedBy(options)
    return this.#changes.run(id, () => changeRoster(this.#host, id, decide, isForced))
  }

  /**
   * Starts all that runs beside a group's peer:
   * - watching the roster for a new link;
   * - dropping the saved edits from before a removal that have reached the group after all;
   * - watching this device's cards, and on an owner's device those of everybody;
   * - once the roster is checked, the work on lockouts and invitations, and an owner's duties;
   * - the cleanup after earlier changes of the link (`rosters/link-cleanup.ts`).
   */
  #startBackgroundWork(group: KnownGroup, peer: Peer, gate: RosterGate): void {
    const host = this.#host
    const stopped = new AbortController()
    peer.stopped().subscribe(reason => reason && stopped.abort())
    const warning =
      (message: string) =>
      (error: unknown): void =>
        host.warn(message, error)
    // If a roster gives the group a new link, `during` starts a peer for that link, and keeps that
    // one running until the new link's mailbox has the data.
    gate
      .watch(stopped.signal)
      .then(hasMoved => hasMoved && host.during(group.id, next => hasUploaded(host, next)))
      .catch(warning('a group has not moved to its new link yet'))
    if (group.setAsideEdits?.length || storagesToMerge(group).length > 0)
      dropArrivedEditsWhenSynced(host, group.id, peer, stopped.signal).catch(
        warning('unsent edits are not checked')
      )
    this.#watchCards(group, peer, gate, stopped.signal).catch((error: unknown) =>
      this.#warnOfCard(peer, error)
    )
    // An owner's change, such as a removal, starts the group's peer too, so `peer` may be running
    // for such a change. That change does the owner's work and the cleanup by itself, so both are
    // skipped below.
    const isChanging = this.#changes.pending(group.id) > 0
    const isLockingOut = this.#lockouts.isUnderWay(group.id)
    const afterCheck = async (): Promise<void> => {
      if (stopped.signal.aborted) return
      if (!isChanging) {
        // A member who was away for long finds the group through its earlier rosters, and a relay
        // deletes what nobody reads. So this reads those that were not read for a week (`'due'`).
        visitForwards(host, await groupWithId(host, group.id), 'due').catch(
          warning('an earlier roster cannot be kept alive')
        )
        if (!isLockingOut)
          await this.#lockouts.pursue(group.id, peer).catch(warning('a lockout still waits'))
      }
      if (membershipOf(group).invitation)
        await keepClaim(host, group.id).catch(
          warning('a relay may lack the claim of an invitation')
        )
      // A guest becomes an owner under the same link, and so while this peer runs.
      await until(gate.checked, latest => latest !== undefined && isOwner(latest), stopped.signal)
      if (stopped.signal.aborted) return
      if (!isChanging)
        await runOwnerDuties(host, group.id, decide => this.#change(group.id, {}, decide))
      watchRequests(host, group, peer, stopped.signal).catch(
        warning('the requests for lockouts are not read')
      )
      await watchInvitations(host, group, gate.checked, stopped.signal)
    }
    // A page that starts offline does this work once it is online.
    until(gate.isOpen, isGateOpen => isGateOpen, stopped.signal)
      .then(afterCheck)
      .catch((error: unknown) => {
        if (!stopped.signal.aborted) host.warn("an owner's work in a group is not done yet", error)
      })
    if (!isChanging && linksToErase(group).length > 0)
      eraseOldMailboxes(host, group.id, peer).catch(warning('an old mailbox is not erased yet'))
  }

  async #watchCards(
    group: KnownGroup,
    peer: Peer,
    gate: RosterGate,
    signal: AbortSignal
  ): Promise<void> {
    if (isReadOnly(group.invite)) return
    const [host, { id }] = [this.#host, group]
    const asOwner = async (): Promise<void> => {
      await until(gate.checked, latest => isOwner(latest ?? group), signal)
      const isChanging = (): boolean => this.#changes.pending(id) > 0
      const change = (decide: Decide): Promise<void> => this.#change(id, {}, decide)
      await watchPeople({ host, group, peer, isOnline: gate.isOpen, isChanging, change }, signal)
    }
    const announce = (): Promise<void> => this.announce(id, peer)
    await Promise.all([watchOwnCards(host, group, peer, announce, signal), asOwner()])
  }

  #warnOfCard(peer: Peer, error: unknown): void {
    if (peer.stopped().snapshot() === undefined)
      this.#host.warn('this device is not listed in its group yet', error)
  }

  /** Does the work of `announce`, which runs one call at a time for each group. */
  async #announce(id: string, peer: Peer): Promise<void> {
    const host = this.#host
    let group = await groupWithId(host, id)
    // The card of a removed person would reach nobody, and would pass for an unsent edit of hers.
    if (isReadOnly(group.invite) || membershipOf(group).link.isRemoved) return
    if (ownIdIn(group) === undefined) {
      await updateGroup(host, group, latest => withSomeKey(latest, host.environment))
      group = await groupWithId(host, id)
    }
    // The group may have moved to a newer link while this peer started. The peer can still take
    // edits, so the cards name the peer's own link.
    const invite = [group.invite, ...leftLinksOf(group)].find(
      ({ cluster }) => cluster === peer.cluster
    )
    if (invite === undefined) return
    const person = await host.person.read()
    const { name } = person
    const shared = { name, device: peer.peerId, link: linkIdOf(invite) }
    const cards = ownCards(group, shared, farewellsIn(group, person))
    await keepCards(host, peer, group, invite, cards)
    // `announced` is what this device has last written. It includes the replica id, because a
    // storage that was emptied has a new one, and may have lost its cards before they were sent.
    const announced = { name, replicaId: peer.replicaId, cards: JSON.stringify(cards) }
    if (!hasSameJsonText(announced, membershipOf(group).link.announced)) {
      await updateGroup(host, { ...group, invite }, latest =>
        withLinkState(latest, { announced, ...(isJoining(latest) && { card: 'unsent' }) })
      )
    }
    // A person who has left the group and joined it again has a new id, and her card retires the
    // old one, so that she is not listed twice (`former-ids.ts`). But it may do so only when her
    // keyring shows that none of her other devices still uses the old id. Reading the keyring needs
    // a relay, so that runs in the background, and the card is then written again.
    releaseFormerIds(host, group)
      .then(hasReleased => (hasReleased ? this.announce(id, peer) : undefined))
      .catch((error: unknown) => host.warn('this person may be listed twice for now', error))
    if (!isJoining(group)) return
    awaitCardSent(host, { ...group, invite }, peer).catch((error: unknown) =>
      this.#warnOfCard(peer, error)
    )
  }
}

/** Returns the person after she has confirmed a device link that leads to `keyring`. */
function withLinkedKeyring(
  person: OwnPerson,
  address: KeyringAddress,
  keyring: Keyring
): OwnPerson {
  refuseOldKeyring(person, address, keyring)
  if (keyring.isFromLockout) return joiningNewKeyring(person, address, keyring)
  // The link's keyring comes first, because `deviceLink` hands out the first address.
  const linked = unionById([address], keyring.keyrings, Infinity)
  const keyrings = unionById(linked, person.keyrings, Infinity)
  if (keyrings.length > keyringsMax)
    throw new StoreError(
      'ERR_QUOTA',
      `At most ${keyringsMax} sets of linked devices can be joined.`
    )
  // The version 0 means that no name was ever set on this device, so none competes with the
  // keyring's name.
  if (person.name.version === 0) return { ...person, keyrings }
  // Both have a name, and a sync keeps the one with the higher version. The user has just confirmed
  // the keyring's name, so that name gets a version above both.
  const version = Math.max(person.name.version, keyring.name.version) + 1
  return { ...person, keyrings, name: { text: keyring.name.text || person.name.text, version } }
}

function isForcedBy(options: RosterChangeOptions | undefined): boolean {
  const reader = new OptionReader('options', options, ['force'])
  const isForced = reader.boolean('force', false)
  reader.finish()
  return isForced
}

function checkPersonId(id: unknown): void {
  if (!isKey(id))
    throw new StoreError(
      'ERR_OPTIONS',
      "That is no person's id. Take the id of one of the group's members."
    )
}
