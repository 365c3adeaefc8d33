/**
 * Starts the peer of a group that this browser remembers, for `device-groups.ts` and
 * `group-sync.ts`. While the peer runs, this file reports its progress to the list of groups, and
 * tells it when the group gets a new invite link.
 *
 * The terms of this file:
 * - A *record* is what the browser stores of a group, such as its link (`group-records.ts`).
 * - A group *moves* when its link is replaced, as after the removal of a member.
 * - A *storage* is the database with the group's data. When the group moves, a member's peer goes
 *   on using the same storage. If the member had already opened the new link as a separate group,
 *   her browser also has a *second storage*, which is merged into the first.
 * - A storage is *set aside* if its unsent edits must not reach the group, because the user was
 *   made a viewer, or was removed and is invited again. The record marks such a storage with the
 *   field `setAsideLinks`.
 * - A *feature* is one of the options `files`, `notifications` and `history` (`features.ts`).
 * - The *founder* is the device on which the group's data began. Every other device must download
 *   that data before it shows the group as complete.
 *
 * Any tab can write a new link into the record. Each tab then brings its own peer to that link, in
 * `#checkLink`. Say that tab A starts a peer at the new link, while tab B still runs the group at
 * the old one. A then waits until B's `#checkLink` is done. So `#checkLink` must not await anything
 * that needs another tab, or A and B would wait for each other forever.
 */
import type { GroupsOptions } from '../../api/groups.ts'
import type { Invite } from '../../../store/api/invite.ts'
import type { PeerOptions } from '../../../store/api/options.ts'
import type { Peer } from '../../../store/api/peer.ts'
import {
  relabelOptions,
  storageLinkOf,
  storagesToMerge,
  withoutStorage
} from '../../../store/peer/left-links.ts'
import { mergeStorage } from '../../../store/peer/move-group.ts'
import { PublicPeer } from '../../../store/peer/peer.ts'
import { droppedRelays, type DroppedRelaysOptions } from '../../../store/support/dropped-relays.ts'
import { checkLink, type LinkChangeOptions } from '../../../store/support/link-change.ts'
import { Mutex } from '../../../store/support/mutex.ts'
import { reasonOf } from '../../../store/support/text.ts'
import { droppedRelaysOf, droppedUrlsOf } from './dropped-relays.ts'
import { endLinks, keepEndingLinks, type Ending } from './ending-links.ts'
import type { FeatureHooks } from './features.ts'
import type { GroupList } from './group-list.ts'
import { hasSameLink, recordWithId, type GroupRecord, type GroupRecords } from './group-records.ts'
import type { PeopleHooks } from './people-hooks.ts'
import { storedProgress } from './stored-group.ts'
import { consoleLogger } from '../../../store/support/console-logger.ts'

export type CreatePeer = (options: PeerOptions) => Promise<Peer>

/** The hooks that the options of `openGroups` have added. */
export interface Hooks {
  readonly people: PeopleHooks | undefined
  readonly features: readonly FeatureHooks[]
}

/** A peer that runs in this tab. */
interface OpenGroup {
  readonly peer: Peer
  /** True for a peer of `during`, which has no screen, and so ends with its link. */
  readonly isForOneCall: boolean
  readonly linkChanges: Mutex
  /** The group's record, as it was when the peer came to its link. */
  record: GroupRecord
}

export class GroupPeers {
  readonly #open = new Set<OpenGroup>()
  readonly #records: GroupRecords
  readonly #createPeer: CreatePeer
  readonly #options: GroupsOptions
  readonly #list: GroupList
  readonly #people: PeopleHooks | undefined
  readonly #features: readonly FeatureHooks[]

  constructor(
    records: GroupRecords,
    createPeer: CreatePeer,
    options: GroupsOptions,
    list: GroupList,
    { people, features }: Hooks
  ) {
    this.#people = people
    this.#features = features
    this.#records = records
    this.#createPeer = createPeer
    this.#options = options
    this.#list = list
  }

  /** Returns the invite with the relays that this app uses. */
  inviteOf(invite: Invite): Invite {
    return { ...invite, relays: [this.#options.relays ?? invite.relays].flat() }
  }

  /** Returns the relays that the app has dropped, and that this device still reads. */
  droppedRelaysOf(record: GroupRecord): readonly string[] {
    return droppedUrlsOf(record, this.#options)
  }

  /**
   * Starts the group's peer, and merges any second storage of the group into its storage. When the
   * group later gets a new link, the peer goes on under that link.
   */
  start(record: GroupRecord): Promise<Peer> {
    return this.#start(record, false)
  }

  async #start(requested: GroupRecord, isForOneCall: boolean): Promise<Peer> {
    // If this tab still runs the group under an old link, that peer is first stopped or brought to
    // the new link.
    await this.#checkLinks(
      open => open.record.id === requested.id && !hasSameLink(open.record, requested)
    )
    // If the record lists storages to merge, release 0.9.0 may have begun that move, and stored the
    // list in an older format. `rewrite` stores the list in the present format. It needs the lock,
    // because another tab may be in the middle of the move.
    const record = await (storagesToMerge(requested).length > 0
      ? this.#whileMoving(requested, async () =>
          this.#completeMove(await this.#records.rewrite(requested.id))
        )
      : this.#completeMove(requested))
    const withPeople = this.#people?.prepareStart(record)
    let peer: Peer | undefined
    try {
      peer = await this.#createPeer({ ...this.#peerOptionsOf(record), ...withPeople?.options })
      // Another tab may have forgotten the group meanwhile, or replaced its link.
      if (hasSameLink(await this.#latest(record), record)) {
        const open = { peer, isForOneCall, linkChanges: new Mutex(), record }
        open.record = await this.#mergeStorages(record, peer)
        this.#track(open)
        withPeople?.started(peer)
        const starts = this.#features.map(async feature => feature.started(open.record, open.peer))
        this.#keepEndingLinks(open)
        await Promise.all(starts)
        return peer
      }
    } catch (error) {
      await peer?.stop()
      // If the link has changed, the failure is expected: another tab has opened the storage under
      // the newer link first. The start is then repeated below, at that link.
      if (hasSameLink(await this.#latest(record), record)) throw error
    }
    await peer?.stop()
    return this.#start(await this.#latest(record), isForOneCall)
  }

  /** Starts the group's peer, and stops it when `use` has settled, or the link is replaced. */
  async during<Result>(record: GroupRecord, use: (peer: Peer) => Promise<Result>): Promise<Result> {
    const peer = await this.#start(record, true)
    try {
      await this.#people?.announce(record.id, peer)
      return await use(peer)
    } finally {
      for (const feature of this.#features) await feature.beforeStop?.(peer)
      await this.#stop(peer)
    }
  }

  /** Ends the group's replaced links. Resolves to a sentence for the user if one is still open. */
  async endLinks({ id, endingLinks }: GroupRecord, peer: Peer): Promise<string | undefined> {
    return endingLinks && endLinks(this.#endingOf(id, peer))
  }

  #keepEndingLinks({ record, peer, isForOneCall }: OpenGroup): void {
    if (record.endingLinks === undefined || isForOneCall) return
    const warn = (reason: unknown): void =>
      (this.#options.logger ?? consoleLogger).warn('an old link has not ended yet', {
        reason: reasonOf(reason)
      })
    keepEndingLinks(this.#endingOf(record.id, peer), warn).catch(warn)
  }

  #endingOf(id: string, peer: Peer): Ending {
    const { blockedRelays: _ofGroups, ...options } = this.#options
    return {
      id,
      peer,
      records: this.#records,
      features: this.#features,
      inviteOf: invite => this.inviteOf(invite),
      openInMemory: invite => this.#createPeer({ ...options, ...invite, storage: 'memory' })
    }
  }

  /**
   * Stores which relays have all edits of this device. It never rejects: if the write fails, a
   * relay that lacks an edit still gets the edit when the group is next opened. The same write
   * stores the relays that the app has dropped, which until then only `syncedRelays` has shown.
   */
  async saveSyncedRelays({ id }: GroupRecord, peer: Peer): Promise<void> {
    const syncedRelays = syncedRelaysOf(peer)
    if (syncedRelays.length === 0) return
    await this.#records
      .write(records => {
        const latest = recordWithId(records, id)
        return latest.syncedRelays?.join() === syncedRelays.join()
          ? latest
          : { ...latest, syncedRelays, droppedRelays: droppedRelaysOf(latest, this.#options) }
      })
      .catch(() => undefined)
  }

  /**
   * Stops the peer, and has the list read the group's progress again. A peer sends its last edits
   * while it stops, so only its database shows whether they have left.
   */
  async #stop(peer: Peer): Promise<void> {
    await peer.stop()
    await this.#list.changed({ cluster: peer.cluster })
  }

  async #latest({ id }: GroupRecord): Promise<GroupRecord> {
    return recordWithId(await this.#records.read(), id)
  }

  /**
   * The options of a peer that joins by `link`, and opens the storage named after `storageLink`.
   */
  #optionsOf(record: GroupRecord, link: Invite, storageLink: Invite): PeerOptions {
    const storage = this.#records.storageOf(storageLink)
    const { blockedRelays: _ofGroups, ...options } = this.#options
    return { ...options, ...this.inviteOf(link), storage, ...relabelOptions(record) }
  }

  #peerOptionsOf(record: GroupRecord): PeerOptions & LinkChangeOptions & DroppedRelaysOptions {
    // A peer with the option `invited` does not count the group as complete until it has the
    // founder's data. Without a founder it would wait in vain. The link tells whether there is one:
    // - A link with the field `roster` names an owner. Her device has made the link, and is the
    //   founder.
    // - A link that the app has made by `createInvite` has no founder.
    const hasFounder = record.invite.roster !== undefined
    return {
      ...this.#optionsOf(record, record.invite, storageLinkOf(record)),
      founder: record.isFounder,
      invited: !record.isFounder && hasFounder,
      [droppedRelays]: this.droppedRelaysOf(record),
      // The peer calls this when it finds another tab at a different link. It makes all tabs read
      // the record again.
      [checkLink]: async () => {
        await this.#list.changed()
        await this.#checkLinks(open => open.record.id === record.id)
      }
    }
  }

  /** Runs `work` under a Web Lock, so that only one tab at a time merges a group's storages. */
  #whileMoving<Result>({ id }: GroupRecord, work: () => Promise<Result>): Promise<Result> {
    return navigator.locks.request(`${this.#records.name}:moving:${id}`, work)
  }

  /**
   * Lets each feature note in the record which links the group has left, before any peer of the new
   * link runs. `files`, for example, must still fetch the photos from those links.
   */
  async #completeMove(record: GroupRecord): Promise<GroupRecord> {
    // Returns the very same record if no feature has anything to add.
    const completed = (latest: GroupRecord): GroupRecord =>
      this.#features.reduce(
        (updated, feature) => feature.withLeftLinks?.(updated) ?? updated,
        latest
      )
    const write = (): Promise<GroupRecord> =>
      this.#records.write(records => completed(recordWithId(records, record.id)))
    if (storagesToMerge(record).length > 0) return write()
    // A group must open on a full disk too. The next start then tries the write again.
    return completed(record) === record ? record : write().catch(() => completed(record))
  }

  /**
   * Merges each second storage into the one that `peer` has opened, and deletes it. A storage that
   * is set aside is not merged. Its unsent edits are saved in the record instead, so that the user
   * can hand them to an owner.
   *
   * Resolves to the latest record, since a feature may have changed it during the merge.
   */
  async #mergeStorages(record: GroupRecord, peer: Peer): Promise<GroupRecord> {
    if (storagesToMerge(record).length === 0) return record
    return this.#whileMoving(record, async () => {
      // The tab that had the lock before may have done the work.
      const pending = await this.#latest(record)
      for (const old of hasSameLink(pending, record) ? storagesToMerge(pending) : []) {
        if (old.setAsideLinks) {
          // Only the option `people` can set edits aside. Without it, the storage stays as it is.
          if (this.#people === undefined) continue
          await this.#people.setAside(record.id, peer, old, (link, storage, more) =>
            this.#createPeer({ ...this.#optionsOf(pending, link, storage), ...more })
          )
          // Only the feature `files` has `ofEdits`. It sets aside the photos of those edits.
          for (const { ofEdits } of this.#features)
            await ofEdits?.setAside(await this.#latest(record), old)
        } else {
          await mergeStorage(this.#createPeer, this.#optionsOf(pending, old, old), peer)
          for (const feature of this.#features) await feature.merge?.(pending, old)
        }
        await this.#records.write(records => withoutStorage(recordWithId(records, record.id), old))
      }
      const latest = await this.#latest(record)
      return hasSameLink(latest, record) ? latest : record
    })
  }

  /** Brings the chosen peers of this tab to the links of their records. It never rejects. */
  async #checkLinks(isChosen: (open: OpenGroup) => boolean): Promise<void> {
    const check = (open: OpenGroup): Promise<void> =>
      open.linkChanges
        .run(() => this.#checkLink(open))
        .catch((error: unknown) =>
          (this.#options.logger ?? consoleLogger).warn(
            'a group has not moved to its new link yet',
            {
              reason: reasonOf(error)
            }
          )
        )
    await Promise.all([...this.#open].filter(isChosen).map(check))
  }

  /**
   * If the group has a new link, moves the peer to that link, or stops a peer that cannot follow.
   * `relinking` is the peer's means of changing its link while it runs.
   */
  async #checkLink(open: OpenGroup): Promise<void> {
    const { peer } = open
    const found = (await this.#records.read()).find(({ id }) => id === open.record.id)
    if (found === undefined || hasSameLink(found, open.record)) return
    // This does not take the lock of `#whileMoving`, because its holder may be waiting for this
    // tab.
    const record = await this.#completeMove(found)
    if (!this.#open.has(open)) return
    const { relinking } = PublicPeer.internalsOf(peer).engineLink
    // Say that Ben was removed and invited again. The storage that his peer has open is then set
    // aside. A further edit in that storage would never reach the group, so the peer stops.
    const isSetAside = storagesToMerge(record).some(
      left => left.setAsideLinks && left.cluster === storageLinkOf(open.record).cluster
    )
    if (isSetAside) return void peer.stop().catch(() => undefined)
    // The new link comes with another storage, as every new link of a viewer does. This peer cannot
    // follow, but need not be stopped here. The next start of the group deletes the old storage,
    // and that deletion stops this peer.
    if (storageLinkOf(record).cluster !== storageLinkOf(open.record).cluster) return
    const withPeople = this.#people?.prepareStart(record)
    const options = { ...this.#peerOptionsOf(record), ...withPeople?.options }
    open.record = record
    if (relinking === undefined || open.isForOneCall) {
      // The peer answers its open calls under the new link, and then stops.
      relinking?.finishUnder(options)
      // The stop is not awaited, since its calls may need a tab that waits for this check.
      return void peer.stop().catch(() => undefined)
    }
    // The peer goes on running, under the new link.
    relinking.follow(options)
    withPeople?.started(peer)
    for (const feature of this.#features) feature.relinked(record, peer)
    this.#keepEndingLinks(open)
    // The merge is not awaited. It needs the tab that runs the peer under the new link, and that
    // tab may be waiting for this check.
    this.#mergeStorages(record, peer).catch((error: unknown) => {
      if (this.#open.has(open))
        (this.#options.logger ?? consoleLogger).warn('a second copy of a group is not merged yet', {
          reason: reasonOf(error)
        })
    })
  }

  /** Keeps a started peer and its record in step, until the peer stops. */
  #track(open: OpenGroup): void {
    const { peer } = open
    const stopped = new AbortController()
    const check = (): void => void this.#checkLinks(each => each === open)
    this.#open.add(open)
    this.#list.onRecordsChanged(check, stopped.signal)
    check()
    this.#reportProgress(open)
    peer.stopped().subscribe(reason => {
      if (reason === undefined) return
      this.#open.delete(open)
      stopped.abort()
      // A failure to close is ignored here, because the caller of `stop` gets that error.
      this.#stop(peer).catch(() => undefined)
    })
    // A peer keeps running on an empty database after the user has cleared the site's data
    // (`storage:reopened`). The record was cleared too, so it is stored again. Otherwise the next
    // visit would lack the group's secret, and could not open the edits that follow. After
    // `storage:forgotten` the user wants the group gone, so a missing record stays missing.
    peer.addEventListener('storage:reopened', () => void this.#onEmptied(open.record, open.record))
    peer.addEventListener('storage:forgotten', () => void this.#onEmptied(open.record, undefined))
  }

  /** Tells the list of groups of unsent edits, and stores which relays have all edits. */
  #reportProgress(open: OpenGroup): void {
    const { peer, record } = open
    const group = peer.group()
    const sync = peer.sync()
    let savedRelays = record.syncedRelays?.join()
    const report = (): void => {
      const { isKnown, isShared, firstSync } = group.snapshot()
      if (!isKnown || peer.stopped().snapshot() !== undefined) return
      const progress = { isWaiting: firstSync !== 'complete', hasUnsentEdits: !isShared }
      void this.#list.changed({ cluster: peer.cluster, progress })
      const relays = syncedRelaysOf(peer).join()
      if (relays === '' || relays === savedRelays) return
      savedRelays = relays
      void this.saveSyncedRelays(record, peer)
    }
    // An edit that is made before the engine has loaded shows neither in the database nor in the
    // group's state, so it is reported here.
    const reportEarlyEdit = async (): Promise<void> => {
      const progress = {
        ...(await storedProgress(this.#records, open.record)),
        hasUnsentEdits: true
      }
      if (!group.snapshot().isKnown && peer.stopped().snapshot() === undefined)
        await this.#list.changed({ cluster: peer.cluster, progress })
    }
    group.subscribe(report)
    sync.subscribe(state => {
      if (state === 'saving' && !group.snapshot().isKnown) void reportEarlyEdit()
    })
  }

  /**
   * Clears `isFounder` after the group's database was emptied, because the founder must then
   * download the data as an invited device does. If the record is gone too, `ifMissing` is stored.
   */
  async #onEmptied(record: GroupRecord, ifMissing: GroupRecord | undefined): Promise<void> {
    await this.#records.write(records => {
      const stored = records.find(each => each.id === record.id || hasSameLink(each, record))
      const latest = stored ?? ifMissing
      return latest && hasSameLink(latest, record) ? { ...latest, isFounder: false } : undefined
    })
    await this.#list.changed()
  }
}

function syncedRelaysOf(peer: Peer): readonly string[] {
  const { mailboxes = [] } = peer.status()
  return mailboxes.filter(({ state }) => state === 'synced').map(({ url }) => url)
}
