/**
 * Implements the calls of `dynamesh/groups`, which `groups/api/groups.ts` describes. `openGroups`
 * returns a `DeviceGroups`. A browser stores a *record* of each group, with its label and its link
 * (`group-records.ts`), and runs a group's peer only on demand (`group-peers.ts`).
 *
 * A group is opened by its invite *link*, which holds its secret. To shut somebody out, a member
 * *replaces* the link, and each device then *moves* the group to the new link. A device learns of
 * the new link in one of two ways. With the option `people`, it reads a *roster*, which is the
 * owner's signed announcement of that link. Otherwise its user opens the new link herself.
 *
 * A link's field `cluster` identifies it, and its field `replaces` names the links that it claims
 * to replace. Nobody has signed that claim, so `join` asks the user before it moves a group.
 *
 * A group's data lies in a *storage*, a database that is named after the link at which this device
 * first had the group. If Ada has opened both the old and the new link as separate groups, the move
 * leaves her with a *second storage*. The next start of the peer merges it into the first
 * (`store/peer/left-links.ts`).
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type {
  CreateGroupOptions,
  Group,
  Groups,
  InnerGroups,
  GroupsOptions,
  GroupsState,
  JoinGroupOptions,
  UnsyncedGroup
} from '../../api/groups.ts'
import type { Invite } from '../../../store/api/invite.ts'
import type { Peer } from '../../../store/api/peer.ts'
import type { People } from '../../api/people.ts'
import { checkedInvite, readInvite } from '../../../store/engine/invite/invite.ts'
import { inviteError, isInvitationLink } from '../../../store/engine/invite/link-fields.ts'
import { isReadOnly, supersedes } from '../../../store/peer/derived-invites.ts'
import {
  afterLeaving,
  afterMeeting,
  afterSettingAside,
  storageLinkOf,
  storagesToMerge,
  usesLink,
  withoutStorage
} from '../../../store/peer/left-links.ts'
import { realEnvironment } from '../../../store/support/environment.ts'
import type { Live } from '../../../store/support/live.ts'
import { OptionReader } from '../../../store/support/option-reader.ts'
import { createInvite, replaceInvite } from '../../../platforms/invite.ts'
import { foldersOfBoth } from '../../people/records/folders.ts'
import { refuseDeadLink } from './dead-link.ts'
import { isListedViewer, isOut, isShutOut } from '../../people/records/removal.ts'
import { AppFolders } from './app-folders.ts'
import { checkBlockedRelays } from './dropped-relays.ts'
import type { AttachableFeature, FeatureHooks } from './features.ts'
import { deleteStrayDatabases, forgetData } from './forget-group.ts'
import { GroupList } from './group-list.ts'
import { GroupPeers, type CreatePeer } from './group-peers.ts'
import {
  GroupRecords,
  hasSameLink,
  nextUse,
  recordWithId,
  type GroupRecord
} from './group-records.ts'
import { GroupSync } from './group-sync.ts'
import type { AttachablePeople, PeopleHooks } from './people-hooks.ts'
import { checkPage } from './record-database.ts'
import { consentsToRelays } from './relay-consent.ts'
import { storedProgress, type Progress } from './stored-group.ts'

const groupsMax = 1000
const nameLengthMax = 1000
const endingLinksMax = 256
const idBytes = 8
const featureNames = ['people', 'files', 'notifications', 'history'] as const

export class DeviceGroups implements InnerGroups {
  /**
   * These four fields hold the calls that the options of the same names add. The public types of
   * the calls come with those options.
   */
  readonly people: People | undefined
  readonly files: unknown
  readonly notifications: unknown
  readonly history: unknown
  /** For each listed group, the cluster of the link that its storage is named after. */
  readonly #storageClusters = new WeakMap<Group, string>()
  readonly #records: GroupRecords
  readonly #options: GroupsOptions
  readonly #list: GroupList
  readonly #peers: GroupPeers
  readonly #sync: GroupSync
  readonly #people: PeopleHooks | undefined
  readonly #features: readonly FeatureHooks[]
  /**
   * The running joins, by cluster. React's StrictMode joins twice, and the user must be asked only
   * once.
   */
  readonly #joining = new Map<string, Promise<Group | undefined>>()

  constructor(createPeer: CreatePeer, options: GroupsOptions | undefined) {
    const names = [
      'name',
      'otherFolders',
      'relays',
      'blockedRelays',
      'mailbox',
      'invited',
      'iceServers',
      'logger',
      'followLinks',
      ...featureNames
    ]
    const reader = new OptionReader('groups options', options, names)
    const {
      name: _name,
      otherFolders: _otherFolders,
      followLinks: _followLinks,
      people,
      files,
      notifications,
      history,
      ...peerOptions
    } = options ?? {}
    const name = reader.text('name', '', nameLengthMax)
    this.#options = { ...peerOptions, mailbox: reader.boolean('mailbox', true) }
    checkBlockedRelays(reader, this.#options)
    refuseFormerOptions(reader)
    for (const feature of featureNames) checkFeature(reader, feature, options)
    this.#records = new GroupRecords(name, new AppFolders(reader))
    reader.finish()
    this.#list = new GroupList(this.#records, (record, progress) =>
      this.#describe(record, progress)
    )
    this.#people = (people as AttachablePeople | undefined)?.attach({
      options: this.#options,
      records: this.#records,
      list: this.#list,
      files: () => this.#features.find(({ ofEdits }) => ofEdits)?.ofEdits,
      during: async (id, use) =>
        this.#peers.during(recordWithId(await this.#records.read(), id), use)
    })
    const attached = [files, notifications, history].map(feature =>
      (feature as AttachableFeature<unknown> | undefined)?.attach({
        options: this.#options,
        records: this.#records,
        list: this.#list,
        people: this.#people,
        inviteOf: invite => this.#peers.inviteOf(invite)
      })
    )
    this.people = this.#people?.calls
    this.files = attached[0]?.calls
    this.notifications = attached[1]?.calls
    this.history = attached[2]?.calls
    this.#features = attached.filter(hooks => hooks !== undefined)
    const hooks = { people: this.#people, features: this.#features }
    this.#peers = new GroupPeers(this.#records, createPeer, this.#options, this.#list, hooks)
    this.#sync = new GroupSync(this.#records, this.#peers, this.#list, hooks)
  }

  async create(options?: CreateGroupOptions): Promise<Group> {
    new OptionReader('create options', options, ['name', 'relays']).finish()
    const name = checkedName(options?.name ?? '')
    const relays = options?.relays ?? this.#options.relays ?? []
    // The record says who the founder is, so the invite keeps only the fields of its link.
    const invite = checkedInvite('create', createInvite({ relays }))
    return this.#groupOf(
      await this.#write(records =>
        this.#withOwner({ ...newRecord(records, invite, this.#records.app), name, isFounder: true })
      )
    )
  }

  async join(link: string | URL, options?: JoinGroupOptions): Promise<Group | undefined> {
    new OptionReader('join options', options, ['confirmReplacement', 'confirmRelays']).finish()
    if (isInvitationLink(link)) return this.#joinByInvitation(link, options)
    const invite = readInvite(link)
    if (invite === undefined) return undefined
    if (invite.replicas !== 'all')
      throw inviteError("is not for a group with replicas: 'all'. Open it with createPeer.")
    checkPage()
    const join = async (): Promise<Group | undefined> =>
      (await this.#mayUse(invite.relays, options))
        ? this.#show(await this.#join(invite, options?.confirmReplacement))
        : undefined
    const joining =
      this.#joining.get(invite.cluster) ??
      navigator.locks
        .request(this.#records.joiningLock, { mode: 'shared' }, join)
        .finally(() => this.#joining.delete(invite.cluster))
    this.#joining.set(invite.cluster, joining)
    return joining
  }

  async list(): Promise<readonly Group[]> {
    return Promise.all((await this.#records.readShown()).map(record => this.#groupOf(record)))
  }

  live(): Live<GroupsState> {
    return this.#list.live
  }

  async open(id: string): Promise<Peer> {
    const record = await this.#shownRecord(id)
    const markingUsed = this.#write(records => ({
      ...recordWithId(records, id),
      hasNews: false,
      lastUse: nextUse(records)
    }))
    // A group must open on a full disk too, if only to delete something.
    const [peer] = await Promise.all([
      this.#peers.start(record),
      markingUsed.catch(() => undefined)
    ])
    return peer
  }

  /**
   * Returns a name that changes whenever the group needs a new peer. The React hook `useGroupPeer`
   * then opens the group again.
   *
   * A peer goes on under a new link, so the name is that of its storage. A group gets a new storage
   * in only two cases: for a viewer at each new link, and for a removed person who comes back.
   */
  peerNameOf(group: Group): string {
    return this.#storageClusters.get(group) ?? group.invite.cluster
  }

  async rename(id: string, name: string): Promise<void> {
    await this.#shownRecord(id)
    await this.#write(records => ({ ...recordWithId(records, id), name: checkedName(name) }))
  }

  async sync(): Promise<readonly UnsyncedGroup[]> {
    if (this.#options.mailbox === false) return []
    return this.#sync.all()
  }

  async replaceLink(id: string): Promise<Group> {
    await this.#shownRecord(id)
    // The owner announces the new link in a roster. Anybody else only moves this device to a new
    // link, which she must send to the others herself.
    if (await this.#people?.replaceLink(id))
      return this.#groupOf(recordWithId(await this.#records.read(), id))
    const old = recordWithId(await this.#records.read(), id)
    const { isWaiting } = await storedProgress(this.#records, old)
    // A link with an owner is not this user's to end. She only splits off, and the others go on.
    const isEnding = old.invite.roster === undefined && this.#options.mailbox !== false
    return this.#move(old, replaceInvite(old.invite), 'made here', moved => {
      const endingLinks = [old.invite, ...(moved.endingLinks ?? [])].slice(0, endingLinksMax)
      // A *founder* has nothing to download under the new link. This device is one, unless it was
      // still waiting for the group's data.
      return this.#withOwner({ ...moved, isFounder: !isWaiting, ...(isEnding && { endingLinks }) })
    })
  }

  async forget(id: string, options?: Parameters<Groups['forget']>[1]): Promise<void> {
    const reader = new OptionReader('forget options', options, ['force'])
    const isForced = reader.boolean('force', false)
    reader.finish()
    await this.#shownRecord(id)
    await this.#forget(id, isForced)
  }

  async #forget(id: string, isForced: boolean): Promise<void> {
    await this.#people?.beforeForget(id, isForced)
    const record = recordWithId(await this.#records.read(), id)
    await this.#peers.during(record, async peer => {
      if (peer.cluster !== record.invite.cluster) throw replacedError()
      const problem = await this.#peers.endLinks(record, peer)
      if (problem !== undefined && !isForced)
        throw new StoreError(
          'ERR_UNSENT_WRITES',
          `Nothing was deleted. ${problem} Try again, or pass force: true.`
        )
      await forgetData(peer, this.#records, record, this.#features, isForced)
      await deleteStrayDatabases(this.#records, record)
      const sayFarewell = await this.#people?.markForgotten(id)
      // The secret goes last, so that no crash leaves data which nothing can open or delete.
      await this.#records.delete(record)
      await sayFarewell?.()
    })
  }

  /** Two apps may keep the id of their last group under one key of `localStorage`. */
  async #shownRecord(id: string): Promise<GroupRecord> {
    return recordWithId(await this.#records.readShown(), id)
  }

  /** Shows a joined group in this app too, if the device had it only in another folder. */
  async #show(group: Group | undefined): Promise<Group | undefined> {
    const { app } = this.#records
    if (group === undefined || app.shows(recordWithId(await this.#records.read(), group.id)))
      return group
    await this.#write(records => {
      const record = recordWithId(records, group.id)
      return { ...record, folders: foldersOfBoth(app.own, record.folders) }
    })
    return group
  }

  /** With the option `relays`, those of a link are never used. */
  async #mayUse(relays: readonly string[], options?: JoinGroupOptions): Promise<boolean> {
    if (this.#options.relays !== undefined) return true
    return consentsToRelays(relays, await this.#records.read(), options?.confirmRelays)
  }

  async #joinByInvitation(
    link: string | URL,
    options?: JoinGroupOptions
  ): Promise<Group | undefined> {
    if (this.#people === undefined)
      throw inviteError('is for one person, and needs the option people of openGroups.')
    checkPage()
    if (!(await this.#mayUse([this.#people.relayOfInvitation(link)], options))) return undefined
    const id = await this.#people.acceptInvitation(link)
    return this.#show(await this.#groupOf(recordWithId(await this.#records.read(), id)))
  }

  /**
   * Finds or adds the group of a link. If the link claims to replace the link of a known group, the
   * user must confirm that claim before the group moves.
   */
  async #join(
    invite: Invite,
    confirm: JoinGroupOptions['confirmReplacement']
  ): Promise<Group | undefined> {
    // If a roster has replaced this link, `join` returns the group that has moved on from it.
    const successor = await this.#people?.successorOf(invite)
    if (successor !== undefined)
      return this.#groupOf(recordWithId(await this.#records.read(), successor))
    await this.#refuseIfDead(invite)
    const record = await this.#write(records => recordFor(records, invite, this.#records.app))
    const group = await this.#groupOf(record)
    if (makesObsolete(record, invite)) return group
    // `record` is now either at this very link (`known`), or at a link that `invite` claims to
    // replace.
    const known = hasSameLink(record, { invite }) ? group : undefined
    // Even a known link may replace another group here. Ada has opened the new link first and the
    // old link later, so she has the group twice, and may have edits under the old link.
    const old = known ? replacedBy(await this.#records.read(), invite) : record
    // `supersedes(a, b)` is true if `a` claims to replace `b`, or if `b` is the read-only form of `a`.
    const { replaces: _claims, ...withoutClaims } = invite
    const isReadOnlyForm = (other: GroupRecord): boolean => supersedes(withoutClaims, other.invite)
    // A viewer's edits would arrive while the owners see her as a viewer, until the next link.
    if (isReadOnlyForm(record) && isListedViewer(record))
      throw inviteError(
        'is for members, and an owner has made you a viewer. Ask an owner to make you a member.'
      )
    if (old === undefined || typeof confirm !== 'function') {
      if (known) return known
      throw inviteError(
        'replaces that of a group on this device, so join needs confirmReplacement.'
      )
    }
    const answer: unknown = await confirm(await this.#groupOf(old))
    if (answer !== true) return known
    const moved = await this.#move(old, invite, 'opened')
    // Ben may have opened the read-only form of the new link earlier, as a group of its own. He
    // would then have the group twice, so that read-only copy is forgotten.
    const readOnlyCopy = (await this.#records.read()).find(isReadOnlyForm)
    if (readOnlyCopy !== undefined) await this.#forget(readOnlyCopy.id, false)
    return moved
  }

  /** A group that this device has opens under any link, since its data is here. */
  async #refuseIfDead(invite: Invite): Promise<void> {
    const isKnown = (record: GroupRecord): boolean =>
      hasSameLink(record, { invite }) || makesObsolete(record, invite)
    if (this.#options.mailbox === false || (await this.#records.read()).some(isKnown)) return
    await refuseDeadLink(this.#peers.inviteOf(invite))
  }

  /**
   * Moves a group to another link. The record changes before the storage does, so that whichever
   * tab next starts the peer finishes the move after a crash. `adjust` lets the caller change
   * further fields in the same write.
   */
  async #move(
    old: GroupRecord,
    invite: Invite,
    source: 'made here' | 'opened',
    adjust = (moved: GroupRecord): GroupRecord => moved
  ): Promise<Group> {
    const record = await this.#write(records => {
      const latest = recordWithId(records, old.id)
      if (hasSameLink(latest, { invite })) return latest
      if (!hasSameLink(latest, old)) throw replacedError()
      const atNewLink = records.find(other => hasSameLink(other, { invite }))
      // `movingFrom` lists the storages from earlier links. A member takes her data along. A viewer
      // can send nothing, and a removed person who is let in again must send nothing unasked. So
      // their unsent edits are *set aside*: they are saved in the record, and the old storage is
      // deleted. If the device has a separate record `atNewLink`, that record's storage is added to
      // the list, for the merge.
      const isBack = source === 'opened' && isShutOut(latest)
      const movingFrom =
        isReadOnly(invite) || isBack ? afterSettingAside(latest) : afterLeaving(latest)
      const arriving = { invite, movingFrom }
      return adjust({
        ...((source === 'opened' && this.#people?.readyToReturn(latest)) || latest),
        invite,
        isFounder: false,
        hasMoved: true,
        ...(atNewLink && { folders: foldersOfBoth(latest.folders, atNewLink.folders) }),
        movingFrom:
          atNewLink === undefined ? arriving.movingFrom : afterMeeting(arriving, atNewLink)
      })
    })
    // The group's storage is adapted to the new link during the start of a peer. So a peer is
    // started here just for that, and to end the old link. If that fails, a later start goes on.
    await this.#peers.during(record, async peer => {
      await this.#peers.endLinks(record, peer)
      await peer.stop()
    })
    // That start has merged the other storages, but `record` is from before it and still lists
    // them. They are left out here, or the result would report unsent edits (`#describe`).
    return this.#groupOf(storagesToMerge(record).reduce(withoutStorage, record))
  }

  async #write(decide: (records: readonly GroupRecord[]) => GroupRecord): Promise<GroupRecord> {
    const record = await this.#records.write(decide)
    await this.#list.changed()
    this.#people?.recordsChanged()
    return record
  }

  /** With the option `people`, this makes the user the owner of a link that she has just made. */
  #withOwner(record: GroupRecord): GroupRecord {
    return this.#people?.own(record) ?? record
  }

  async #groupOf(record: GroupRecord): Promise<Group> {
    return this.#describe(record, await storedProgress(this.#records, record))
  }

  #describe(record: GroupRecord, progress: Progress): Group {
    const { id, name, invite, hasNews } = record
    // Edits in a second storage are not sent until it is merged, so they count as unsent. A storage
    // of a read-only link has no edits.
    const mayHaveUnmovedEdits = !storagesToMerge(record).every(isReadOnly)
    const isSending =
      progress.hasUnsentEdits || record.hasUnsentFiles === true || mayHaveUnmovedEdits
    const hasSetAsideEdits = Boolean(record.setAsideEdits?.length)
    const group = {
      id,
      name,
      invite: this.#peers.inviteOf(invite),
      isReadOnly: isReadOnly(invite) || isOut(record),
      isWaiting: progress.isWaiting,
      hasNews,
      hasUnsentEdits: isSending || hasSetAsideEdits,
      ...(hasSetAsideEdits && !isSending && { hasOnlySetAsideEdits: true }),
      ...this.#people?.describe(record)
    }
    this.#storageClusters.set(group, storageLinkOf(record).cluster)
    return group
  }
}

/** Reports what a program of an earlier release may pass, and what would now have no effect. */
function refuseFormerOptions(reader: OptionReader): void {
  if (!reader.boolean('followLinks', true))
    reader.problem(
      'ERR_OPTIONS',
      'followLinks cannot be false: leave it out, and follow groups.live() to notice a new link'
    )
  if (reader.get('invited') !== undefined)
    reader.problem(
      'ERR_OPTIONS',
      'invited is gone: leave it out, and give the option people, whose links name a founder'
    )
}

/**
 * Reports an option such as `files` that is not its module's export, or lacks an option it needs.
 */
function checkFeature(
  reader: OptionReader,
  name: (typeof featureNames)[number],
  options: GroupsOptions | undefined
): void {
  const feature = options?.[name]
  if (feature === undefined) return
  const source = name === 'files' ? 'the result of groupFiles' : 'the export of that name'
  if (feature?.feature !== name)
    reader.problem('ERR_OPTIONS', `${name} takes ${source} from 'dynamesh/groups/${name}'`)
  if (name === 'history' && options?.people === undefined)
    reader.problem('ERR_OPTIONS', 'history needs the option people, whose keys sign it')
  if (options?.mailbox === false)
    reader.problem('ERR_OPTIONS', `${name} needs mailboxes, so leave out mailbox: false`)
}

/**
 * Returns the record of the group that a link leads to, or whose link it claims to replace. If the
 * device has no such group, it returns a new record.
 */
function recordFor(records: readonly GroupRecord[], invite: Invite, app: AppFolders): GroupRecord {
  const same = records.find(record => hasSameLink(record, { invite }))
  if (same?.invite.relays.join(' ') === invite.relays.join(' ')) return same
  // A group with a roster ignores a link's relays. After his removal, Ben could send Ada the old
  // link with a relay of his own. Her device would look for the roster at his relay, find none, and
  // go on sharing her edits with him.
  if (same?.invite.roster !== undefined) return same
  // A group without a roster moves to the relays that the link names.
  if (same !== undefined) return { ...same, invite: { ...same.invite, relays: invite.relays } }
  return (
    records.find(record => makesObsolete(record, invite)) ??
    replacedBy(records, invite) ??
    newRecord(records, invite, app)
  )
}

/**
 * Returns the record whose link `invite` claims to replace. A device may have a group twice, and
 * then the writable copy is chosen, since only that copy can have edits to keep.
 */
function replacedBy(records: readonly GroupRecord[], invite: Invite): GroupRecord | undefined {
  const replaced = records.filter(record => supersedes(invite, record.invite))
  return replaced.find(record => !isReadOnly(record.invite)) ?? replaced[0]
}

/**
 * True if the record's link supersedes the link `opened`: it claims to replace `opened`, or
 * `opened` is its read-only form. `join` then returns this group, and does not add `opened` as a
 * new one.
 *
 * Anybody who has had a link can make up its successor. Say that Ben sends the newcomer Ada a link
 * of his own that claims to replace the group's real link, and she opens it first. If that claim
 * counted, the real link would look outdated, and opening it would only lead her back to Ben's. So
 * a link's claim counts only if the user has confirmed it (`hasMoved`).
 */
function makesObsolete(record: GroupRecord, opened: Invite): boolean {
  const { invite, hasMoved } = record
  // This group's storage is still named after `opened`, so a second group at that link would share
  // the storage.
  if (opened.cluster !== invite.cluster && usesLink(record, opened)) return true
  const { replaces: _claims, ...withoutClaims } = invite
  return supersedes(hasMoved ? invite : withoutClaims, opened)
}

function newRecord(records: readonly GroupRecord[], invite: Invite, app: AppFolders): GroupRecord {
  if (records.length >= groupsMax)
    throw new StoreError('ERR_QUOTA', `This device has ${groupsMax} groups. Forget one first.`)
  const id = toHex(realEnvironment.randomBytes(idBytes))
  const lastUse = nextUse(records)
  const record = { id, name: '', invite, movingFrom: [], isFounder: false, hasNews: false, lastUse }
  return { ...record, ...(app.own && { folders: app.own }) }
}

function checkedName(name: unknown): string {
  if (typeof name === 'string' && name.length <= nameLengthMax) return name
  throw new StoreError(
    'ERR_OPTIONS',
    `The name of a group must be a text of at most ${nameLengthMax} characters.`
  )
}

function replacedError(): StoreError {
  return new StoreError(
    'ERR_CONFLICT',
    "The group's link has just been replaced by another call. Nothing was done, so try again."
  )
}
