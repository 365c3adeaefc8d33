/**
 * Implements the option `files` of `openGroups`. It starts a `RunningFiles` (`groups/files`) beside
 * each group's peer, and keeps the files' state in the group's *record*, the row that the browser
 * stores for each group. `../device/features.ts` says when each hook is called.
 *
 * An *album* holds a group's files at one relay, under one invite link. When Ada removes Ben, the
 * group gets a new link, whose album is empty. That album then *takes over* the files of the albums
 * of the *left links*, which are the links that the group has replaced. Until then, the record
 * lists those links as pending in `earlierLinks`. Relays do not talk to each other, so between two
 * relays a device *carries* the files, by a download and an upload.
 *
 * On this device, a group's files are in two databases. A `Device` has the files themselves, both
 * unsent and cached. The *memory* lists the files whose references this device has seen, which the
 * garbage collection needs (`groups/files/file-memory.ts`). Both are named after the link at which
 * this device first had the group (`storageLinkOf`), so they stay in use under a new link.
 */
import { openBrowserDevice } from '../../../files/browser-device.ts'
import { diskError, type Device } from '../../../files/device.ts'
import { giveWayAtFullDisk } from '../../../files/evict-for-space.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { GroupsFeature } from '../../api/groups.ts'
import type { Invite } from '../../../store/api/invite.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { earlierAlbumsMax } from '../../../relay-formats/album.ts'
import { isReadOnly } from '../../../store/peer/derived-invites.ts'
import { leftLinksOf, storageLinkOf, storagesToMerge } from '../../../store/peer/left-links.ts'
import { OptionReader } from '../../../store/support/option-reader.ts'
import { reasonOf } from '../../../store/support/text.ts'
import { moveFiles } from '../../files/move-files.ts'
import { RunningFiles, type FilesLink, type UnsentFlag } from '../../files/running-files.ts'
import { eraseAlbumAt } from '../../files/sweeper.ts'
import type { GroupFilesCalls, GroupFilesOptions } from '../../files/types.ts'
import { deleteMemory, memoryIn } from './browser-file-memory.ts'
import { droppedUrlsOf } from '../device/dropped-relays.ts'
import type { AttachableFeature, FeatureDependencies, FeatureHooks } from '../device/features.ts'
import type { FilesOfEdits } from '../device/people-hooks.ts'
import { untilSettled } from '../device/settled-peer.ts'
import { hasSameLink, type GroupRecord } from '../device/group-records.ts'
import { fromBase64Url } from '../../../dynamo/core/bytes/bytes.ts'
import { filesOfValues, referenceTest, unsentFileTest } from '../../files/edit-files.ts'
import { consoleLogger } from '../../../store/support/console-logger.ts'

type Settings = Pick<GroupFilesOptions, 'needed'> & {
  readonly fileBytesMax: number
  readonly cacheBytesMax: number
}

/**
 * Removing a person waits this long for the new album to take the files over. If that takes longer,
 * a later visit finishes the takeover.
 */
const takeoverMsMax = 30_000
/** A check of a relay waits this long for the mailboxes, and then reports those that are behind. */
const settleMsMax = 30_000

export function browserFiles(options: GroupFilesOptions): GroupsFeature<'files', GroupFilesCalls> {
  const names = ['needed', 'fileBytesMax', 'cacheBytesMax']
  const reader = new OptionReader('groupFiles options', options, names)
  if (typeof reader.get('needed') !== 'function')
    reader.problem(
      'ERR_OPTIONS',
      "needed must be a function that gives the references in a group's entries"
    )
  const fileBytesMax = reader.integer('fileBytesMax', 32_000_000, 1, 2 ** 30)
  const cacheBytesMax = reader.integer('cacheBytesMax', 2 ** 28, 0, Number.MAX_SAFE_INTEGER)
  reader.finish()
  const settings = { needed: options.needed, fileBytesMax, cacheBytesMax }
  const feature = {
    feature: 'files',
    attach: dependencies => new BrowserFiles(settings, dependencies)
  } as const satisfies AttachableFeature<GroupFilesCalls>
  return feature
}

/**
 * Makes up a link that names the storage for the files of set-aside edits (see `ofEdits`). Storages
 * are named after links, but nobody can join by this one.
 */
const setAsideLinkOf = ({ id, invite }: GroupRecord): Invite => ({
  ...invite,
  cluster: `set-aside-${id}`
})

const isSameCluster = (one: Invite, other: Invite): boolean => one.cluster === other.cluster

/** Adds links whose files the current album has yet to take over. The newest comes first. */
function withEarlierLinks(record: GroupRecord, links: readonly Invite[]): GroupRecord {
  const added = links.map(invite => ({
    invite,
    isPending: true,
    isErased: record.membership?.erasing.some(each => isSameCluster(each, invite)) === true
  }))
  const others = (record.earlierLinks ?? []).filter(
    ({ invite }) => !links.some(link => isSameCluster(link, invite))
  )
  return { ...record, earlierLinks: [...added, ...others].slice(0, earlierAlbumsMax) }
}

class BrowserFiles implements FeatureHooks {
  readonly calls: GroupFilesCalls = {
    of: peer => {
      const running = this.#running.get(peer)
      if (running !== undefined) return running.calls
      throw new StoreError('ERR_OPTIONS', 'files.of takes a peer from groups.open.')
    }
  }
  /**
   * The files of edits that the group never got. Ben adds a photo offline, and is removed. If he is
   * invited again, his old storage is deleted, and those edits are *set aside* with their photos,
   * so that he can still hand them to an owner.
   */
  readonly ofEdits: FilesOfEdits = {
    setAside: async (record, old) => {
      const edits = record.setAsideEdits ?? []
      const values = edits.flatMap(({ value = '' }) => fromBase64Url(value) ?? [])
      await this.#withDevice(old, async from => {
        for await (const { row, blob } of filesOfValues(from, values))
          await this.#withDevice(setAsideLinkOf(record), to =>
            to.add({ ...row, isSent: false }, blob)
          ).catch((error: unknown) => {
            // On a full disk a cached file may go, because the relay has it.
            if (!row.isSent) throw diskError(error)
          })
        await from.clear(() => undefined)
      })
      await deleteMemory(this.#memoryOf(old))
      await this.#change(record, () => ({ hasUnsentFiles: false }))
    },
    read: async (record, values) => {
      const files = new Map<string, Blob>()
      for (const link of [
        storageLinkOf(record),
        ...(record.setAsideEdits ? [setAsideLinkOf(record)] : [])
      ])
        await this.#withDevice(link, async device => {
          // The bytes are copied, because the caller may discard the stored file before she saves it.
          for await (const { name, blob } of filesOfValues(device, values))
            files.set(name, new Blob([await blob.arrayBuffer()]))
        })
      return files
    },
    unsentFileTest: storage => this.#withDevice(storage, unsentFileTest),
    add: async (peer, files, values) => {
      const isReferredTo = referenceTest(values)
      // A file is added if one of the values refers to it. An encrypted value cannot be searched,
      // and is assumed to refer to every unsent file. The argument `true` says that a file is
      // unsent, so with such a value all files are added.
      for (const [name, blob] of files)
        if (isReferredTo(name, true)) await this.#running.get(peer)?.addEncrypted(name, blob)
    },
    discard: async record => {
      if (record.setAsideEdits === undefined) return
      await this.#withDevice(setAsideLinkOf(record), device => device.clear(() => undefined))
    }
  }
  readonly #settings: Settings
  readonly #dependencies: FeatureDependencies
  readonly #running = new WeakMap<Peer, RunningFiles>()

  constructor(settings: Settings, dependencies: FeatureDependencies) {
    this.#settings = settings
    this.#dependencies = dependencies
    // On a full disk, the cached files of all groups are evicted to make space for this page's
    // writes. That includes a group's old storages, which have yet to be merged into its main one,
    // since the merge needs space too.
    giveWayAtFullDisk(dependencies.records.name, async () =>
      (await dependencies.records.read())
        .flatMap(record => [storageLinkOf(record), ...storagesToMerge(record)])
        .map(link => this.#storageOf(link))
    )
  }

  /**
   * This device can have a second storage for a group, named after another of the group's links,
   * `old`. This moves the files of that storage into the group's main one.
   */
  async merge(record: GroupRecord, old: Invite): Promise<void> {
    const hasUnsent = await this.#withDevice(old, from =>
      this.#withDevice(storageLinkOf(record), to => moveFiles(from, to))
    )
    await deleteMemory(this.#memoryOf(old))
    await this.#change(record, latest => ({
      // The current album must also take over the files in the album of `old`, so `old` must be in
      // `earlierLinks`. For a link that can write, `withLeftLinks` puts it there: the device keeps
      // its storage across a change of the link, and that storage lists the links that it has left.
      // A viewer's storage is not kept, so no such list has a read-only link. A read-only `old` is
      // therefore added here.
      ...(isReadOnly(old) && withEarlierLinks(latest, [old])),
      ...(hasUnsent && { hasUnsentFiles: true })
    }))
  }

  /** Adds the links that the group has left since the last call to the record's `earlierLinks`. */
  withLeftLinks(record: GroupRecord): GroupRecord {
    const leftLinks = leftLinksOf(record).slice(0, earlierAlbumsMax)
    const firstKnownIndex = leftLinks.findIndex(link =>
      record.earlierLinks?.some(each => isSameCluster(each.invite, link))
    )
    const newLinks = firstKnownIndex < 0 ? leftLinks : leftLinks.slice(0, firstKnownIndex)
    return newLinks.length === 0 ? record : withEarlierLinks(record, newLinks)
  }

  async started(record: GroupRecord, peer: Peer): Promise<void> {
    const { options, people } = this.#dependencies
    const running = new RunningFiles(
      {
        ...this.#settings,
        peer,
        openDevice: openBrowserDevice,
        storage: this.#storageOf(storageLinkOf(record)),
        changeMemory: memoryIn(this.#memoryOf(storageLinkOf(record))),
        untilSettled: relay => untilSettled(peer, settleMsMax, [relay]),
        missingOfPeople: async relay =>
          (await people?.missingWithout(record.id, peer, relay)) ?? [],
        unsentFlag: this.#unsentFlag(record),
        warn: (message, error) =>
          (options.logger ?? consoleLogger).warn(message, { reason: reasonOf(error) })
      },
      this.#linkOf(record)
    )
    this.#running.set(peer, running)
    if (record.hasUnsentFiles === true) await running.loadUploads()
  }

  relinked(record: GroupRecord, peer: Peer): void {
    this.#running.get(peer)?.relink(this.#linkOf(record))
  }

  #linkOf(record: GroupRecord): FilesLink {
    const { inviteOf, options } = this.#dependencies
    return {
      invite: inviteOf(record.invite),
      earlierLinks: (record.earlierLinks ?? []).map(link => ({
        ...link,
        invite: inviteOf(link.invite)
      })),
      droppedRelays: droppedUrlsOf(record, options),
      // The group's founder has seen each entry since the group began. So her garbage collection
      // may release a file without a reference, where another device keeps the file in case its
      // entry is still on the way. `record.isFounder` is also true for a device that has only made
      // a replacement link (`hasMoved`). Such a device may have missed entries of the old link, so
      // it is no founder here.
      isFounder: record.isFounder && record.hasMoved !== true,
      onCarried: relays => this.#saveCarriedRelays(record, relays),
      onTakenOver: () => this.#saveTakenOver(record)
    }
  }

  /** Stores which relays have all files, so that `needsPeer` knows when to carry some. */
  #saveCarriedRelays(record: GroupRecord, relays: readonly string[]): Promise<void> {
    const carriedRelays = relays.length > 1 ? relays : []
    return this.#change(record, latest => {
      const isUnchanged = (latest.carriedRelays ?? []).join() === carriedRelays.join()
      return isUnchanged ? undefined : { carriedRelays }
    })
  }

  #saveTakenOver(record: GroupRecord): Promise<void> {
    return this.#change(record, latest => {
      // The link has changed again since this takeover began. The album of that newer link has
      // taken nothing over yet, so the earlier links must stay pending.
      if (!hasSameLink(latest, record)) return undefined
      const earlierLinks = (latest.earlierLinks ?? []).map(link => ({ ...link, isPending: false }))
      return { earlierLinks }
    })
  }

  /**
   * True if the files have work that needs the group's peer to run: files to carry between relays,
   * unsent files, or an earlier link's album to take over.
   */
  async needsPeer(record: GroupRecord, droppedRelays: readonly string[]): Promise<boolean> {
    const { invite, hasUnsentFiles, earlierLinks = [], carriedRelays = [] } = record
    if (isReadOnly(invite)) return false
    const relays = [...this.#dependencies.inviteOf(invite).relays, ...droppedRelays]
    const mustCarry = relays.length > 1 && relays.some(relay => !carriedRelays.includes(relay))
    if (mustCarry) return true
    return hasUnsentFiles === true || earlierLinks.some(({ isPending }) => isPending)
  }

  async flush(peer: Peer, signal: AbortSignal): Promise<string | undefined> {
    return this.#running.get(peer)?.flush(signal).catch(reasonOf)
  }

  async takeOverFrom(peer: Peer, relay: string): Promise<void> {
    await this.#running.get(peer)?.takeOverFrom(relay)
  }

  eraseAt(old: Invite, relay: string, signal: AbortSignal): Promise<void> {
    return eraseAlbumAt(old, relay, signal)
  }

  async beforeStop(peer: Peer): Promise<void> {
    await this.#running.get(peer)?.takeOver(AbortSignal.timeout(takeoverMsMax))
  }

  async forget(record: GroupRecord): Promise<void> {
    await this.ofEdits.discard(record)
    await this.#withDevice(storageLinkOf(record), device => device.clear(() => undefined))
    await deleteMemory(this.#memoryOf(storageLinkOf(record)))
  }

  #memoryOf(invite: Invite): string {
    return `dynamesh-file-memory:${this.#dependencies.records.storageOf(invite)}`
  }

  #storageOf(invite: Invite): string {
    return `group:${this.#dependencies.records.storageOf(invite)}`
  }

  async #withDevice<Result>(
    invite: Invite,
    use: (device: Device) => Promise<Result>
  ): Promise<Result> {
    const device = await openBrowserDevice(this.#storageOf(invite), () => undefined)
    return use(device).finally(() => device.close())
  }

  /**
   * Guards the record's flag `hasUnsentFiles` with a readers-writer lock. Several tabs can add
   * files at once, and the flag is cleared only while no tab is adding one.
   */
  #unsentFlag(record: GroupRecord): UnsentFlag {
    const lock = `${this.#storageOf(storageLinkOf(record))}:adding`
    const set = (hasUnsentFiles: boolean): Promise<void> =>
      this.#change(record, latest =>
        (latest.hasUnsentFiles ?? false) === hasUnsentFiles ? undefined : { hasUnsentFiles }
      )
    return {
      whileAdding: add =>
        navigator.locks.request(lock, { mode: 'shared' }, () => set(true).then(add)),
      update: hasUnsentFiles =>
        navigator.locks.request(lock, async () => set(await hasUnsentFiles()))
    }
  }

  /** Does nothing if another tab has forgotten the group meanwhile. */
  async #change(
    record: GroupRecord,
    change: (latest: GroupRecord) => Partial<GroupRecord> | undefined
  ): Promise<void> {
    const { records, list } = this.#dependencies
    const written = await records.write(all => {
      const latest = all.find(each => each.id === record.id || hasSameLink(each, record))
      const fields = latest && change(latest)
      return latest && fields && { ...latest, ...fields }
    })
    if (written !== undefined) await list.changed()
  }
}
