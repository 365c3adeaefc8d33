/**
 * Implements the option `people` of `openGroups`. It connects the rules in `groups/people` to the
 * tabs and the stored groups of a site. `../device/people-hooks.ts` says what each hook does.
 *
 * A *roster* announces a group's new link to the people who stay. A *keyring* holds a person's name
 * and groups, and her devices sync it. A *card* tells a group to which person a device belongs.
 */
import { webOrigin } from '../../../adapters/system/web-origin.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Invite } from '../../../store/api/invite.ts'
import type { Peer } from '../../../store/api/peer.ts'
import type { GroupPeople, People } from '../../api/people.ts'
import { DevicePerson, type PeerStart } from '../../people/device-person.ts'
import type { PeopleHost } from '../../people/records/host.ts'
import { readInvitationLink } from '../../people/invitations/invitation-link.ts'
import { isJoining } from '../../people/joining.ts'
import { groupAheadOf } from '../../people/rosters/opened-link.ts'
import { keepsLostDeviceField, lockoutCodeField } from '../../people/lockouts/lockout.ts'
import { groupWithId, isOwner } from '../../people/records/membership.ts'
import { isOut } from '../../people/records/removal.ts'
import { readyToReturn } from '../../people/records/set-aside.ts'
import { checkRoster } from '../../people/rosters/roster-sync.ts'
import { until, type Live } from '../../../store/support/live.ts'
import type { GroupRecord } from '../device/group-records.ts'
import type { AttachablePeople, PeopleDependencies, PeopleHooks } from '../device/people-hooks.ts'
import type { MissingPart } from '../../files/types.ts'
import { partsOnlyAtRelay } from './relay-switch-off.ts'
import { browserHost } from './browser-host.ts'
import { liveName, livePeople, type OnChange } from './live-people.ts'
import { editCalls } from '../../people/edits/edit-calls.ts'
import { setStorageAside } from '../../people/edits/unsent-edits.ts'
import { editAttachments } from './edit-attachments.ts'

export const browserPeople: AttachablePeople = {
  feature: 'people',
  attach: dependencies => new BrowserPeople(dependencies)
}

class BrowserPeople implements PeopleHooks {
  readonly calls: People
  readonly host: PeopleHost
  readonly #channelName: string
  readonly #person: DevicePerson
  readonly #peopleByPeer = new WeakMap<Peer, Live<GroupPeople | undefined>>()
  #hasStartedKeyringSync = false
  #keyringSync: Promise<void> | undefined

  constructor(dependencies: PeopleDependencies) {
    this.#channelName = `${dependencies.records.name}-person`
    this.host = browserHost(dependencies, () => this.recordsChanged())
    const person = (this.#person = new DevicePerson(this.host))
    const name = liveName(this.host, this.#onChange)
    this.calls = {
      ...editCalls(this.host, editAttachments(dependencies)),
      name: () => name,
      setName: text => person.setName(text),
      of: peer => this.#peopleOf(peer),
      remove: (id, other, options) => person.remove(id, other, options),
      setRole: (id, other, role, options) => person.setRole(id, other, role, options),
      handOver: (id, other, options) => person.handOver(id, other, options),
      invite: (id, options) => person.invite(id, options),
      withdraw: (id, invitationId) => person.withdraw(id, invitationId),
      moveToRelays: (id, relays, options) => person.moveToRelays(id, relays, options),
      lockOut: options => person.lockOut(options),
      confirmLockout: (id, lockoutId, options) => person.confirmLockout(id, lockoutId, options),
      deviceLink: page => person.deviceLink(page),
      linkDevice: (link, options) => person.linkDevice(link, options)
    }
  }

  describe(record: GroupRecord): ReturnType<PeopleHooks['describe']> {
    return {
      isOwner: isOwner(record),
      isJoining: isJoining(record),
      isRemoved: isOut(record),
      ...lockoutCodeField(record),
      ...keepsLostDeviceField(record)
    }
  }

  own(record: GroupRecord): GroupRecord {
    return this.#person.own(record)
  }

  readyToReturn(record: GroupRecord): GroupRecord {
    return { ...record, ...readyToReturn(record) }
  }

  relayOfInvitation(link: string | URL): string {
    return readInvitationLink(link).relay
  }

  acceptInvitation(link: string | URL): Promise<string> {
    return this.#person.acceptInvitation(link)
  }

  successorOf(invite: Invite): Promise<string | undefined> {
    return groupAheadOf(this.host, invite)
  }

  prepareStart(record: GroupRecord): PeerStart {
    if (!this.#hasStartedKeyringSync) void this.syncKeyring()
    const { options, started } = this.#person.prepareStart(record)
    return {
      options,
      started: peer => {
        started(peer)
        // `started` is called a second time for a peer that has followed its group to a new link.
        // Its live list of people exists already, so it only needs to write a card under that link.
        if (this.#peopleByPeer.has(peer)) return void this.announce(record.id, peer)
        this.#peopleByPeer.set(peer, livePeople(this.host, this.#onChange, peer))
        void this.#keepAnnounced(record.id, peer)
      }
    }
  }

  announce(id: string, peer: Peer): Promise<void> {
    return this.#person.announce(id, peer)
  }

  syncKeyring(): Promise<void> {
    this.#hasStartedKeyringSync = true
    if (this.#keyringSync === undefined) void this.#person.sendFarewells()
    return (this.#keyringSync ??= this.#trySync('always').finally(
      () => (this.#keyringSync = undefined)
    ))
  }

  async missingWithout(id: string, peer: Peer, relay: string): Promise<readonly MissingPart[]> {
    await this.syncKeyring()
    return partsOnlyAtRelay(this.host, await groupWithId(this.host, id), peer, relay)
  }

  needsPeer(id: string): Promise<boolean> {
    return this.#person.needsPeer(id)
  }

  async replaceLink(id: string): Promise<boolean> {
    // A new owner's device may not know of the handover yet. If no relay answers, the stored record
    // decides.
    await checkRoster(this.host, id).catch(() => undefined)
    if (!isOwner(await groupWithId(this.host, id))) return false
    await this.#person.replaceLink(id)
    return true
  }

  readonly setAside: PeopleHooks['setAside'] = (id, peer, old, open) =>
    setStorageAside(this.host, id, peer, old, open)

  beforeForget(id: string, isForced: boolean): Promise<void> {
    return this.#person.beforeForget(id, isForced)
  }

  async markForgotten(id: string): Promise<() => Promise<void>> {
    const group = await this.#person.markForgotten(id)
    return () => this.#person.sendFarewells(group)
  }

  /**
   * Tells all tabs, this one included, that a record has changed, and syncs the keyring if need be.
   */
  recordsChanged(): void {
    const channel = webOrigin.openChannel(this.#channelName, () => undefined)
    channel.post({})
    channel.close()
    void this.#trySync('if changed here')
  }

  readonly #onChange: OnChange = (listener, signal) => {
    const channel = webOrigin.openChannel(this.#channelName, listener)
    signal.addEventListener('abort', () => channel.close())
  }

  #trySync(when: 'always' | 'if changed here'): Promise<void> {
    // If a crash has interrupted a join by invitation (a *claim*), that join is finished first, so
    // that the keyring gets its group.
    return (when === 'always' ? this.#person.resumeClaims() : Promise.resolve())
      .then(() => this.#person.syncKeyring(when))
      .catch((error: unknown) => this.host.warn('the linked devices are not synced', error))
  }

  /**
   * Writes this device's cards, and writes them again whenever the user's name or keys change, or
   * the peer's storage was emptied.
   *
   * A write would load the peer's engine at once, and that would delay the stored rows which the
   * page shows first. So the first card waits until the engine has started by itself (`isKnown`). A
   * newcomer cannot wait that long, and sends a card without the engine
   * (`groups/people/joining.ts`).
   */
  async #keepAnnounced(id: string, peer: Peer): Promise<void> {
    const stopped = new AbortController()
    peer.stopped().subscribe(reason => reason && stopped.abort())
    await until(peer.group(), ({ isKnown }) => isKnown, stopped.signal)
    if (stopped.signal.aborted) return
    const announce = (): void => void this.announce(id, peer)
    this.#onChange(announce, stopped.signal)
    peer.addEventListener('storage:reopened', announce)
    announce()
  }

  #peopleOf(peer: Peer): Live<GroupPeople | undefined> {
    const people = this.#peopleByPeer.get(peer)
    if (people !== undefined) return people
    throw new StoreError('ERR_OPTIONS', 'people.of takes a peer from groups.open.')
  }
}
