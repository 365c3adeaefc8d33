/**
 * Implements `GroupFiles` for one group, while the group's peer runs. It combines a device's upload
 * queue and cache (`files/`), the group's *albums* (its file stores at the relays), and a
 * `Sweeper`, which tells the relays which files are still needed. The device's file database opens
 * after the page's first rows, so that it does not delay them, unless a file is unsent.
 *
 * A *link* is the group's invite, and each link has its own albums. When the link is replaced, the
 * files must get from the earlier link's albums into the new ones. That is called a *takeover*, and
 * the `Sweeper` does it.
 *
 * A *sweep* is one run of the `Sweeper`. A *mailbox* is the group's log of entries at a relay.
 * Edits have priority over files, so each part of an upload waits until the mailbox has all edits.
 */
import { hashOf } from '../../files/chunks.ts'
import { closedError, diskError, type OpenDevice } from '../../files/device.ts'
import { failedView } from '../../files/file-view.ts'
import { openDeviceFiles, type FileInternals } from '../../files/files.ts'
import type { FileReference } from '../../files/reference.ts'
import type { Files, FileView, Uploads } from '../../files/types.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { ExportOptions, ImportOptions, ImportResult } from '../../store/api/device.ts'
import type { GroupState } from '../../store/api/group.ts'
import type { Invite } from '../../store/api/invite.ts'
import { readOnlyError } from '../../store/engine/input/read-only.ts'
import { fileName } from '../../relay-formats/album.ts'
import { isReadOnly } from '../../store/peer/derived-invites.ts'
import { PublicPeer } from '../../store/peer/peer.ts'
import { peerHistories } from '../../store/support/history-lists.ts'
import { cell, live, until, type Live } from '../../store/support/live.ts'
import { AlbumRemote, type AlbumRemoteDependencies } from './album-remote.ts'
import { backupContent, stillReferenced } from './backup-content.ts'
import { joinBackup, splitBackup } from './backup-file.ts'
import { withoutOrigin } from './backup-origin.ts'
import { pathOfName } from './paths.ts'
import { albumsOf, Sweeper, type SweeperDependencies } from './sweeper.ts'
import type { GroupBackup, GroupFiles, MissingPart, SwitchOffCheck } from './types.ts'
import { isSameRelay, missingEntries, missingFiles } from './switch-off.ts'

/** What the files need of the link that their group is at. */
export type FilesLink = Pick<
  SweeperDependencies,
  'invite' | 'earlierLinks' | 'droppedRelays' | 'isFounder' | 'onTakenOver' | 'onCarried'
>

export interface RunningFilesDependencies extends Pick<
  SweeperDependencies,
  'peer' | 'needed' | 'changeMemory' | 'warn'
> {
  readonly openDevice: OpenDevice
  readonly storage: string
  readonly fileBytesMax: number
  readonly cacheBytesMax: number
  readonly unsentFlag: UnsentFlag
  /**
   * Resolves when each mailbox has synced or failed, or after a time limit. Of the relays that the
   * app has dropped, it waits only for `relay`.
   */
  readonly untilSettled: (relay: string) => Promise<unknown>
  /** Lists what the option `people` would lose if this relay were switched off. */
  readonly missingOfPeople: (relay: string) => Promise<readonly MissingPart[]>
}

/**
 * A flag in the group's stored record, which says that some file has not reached a relay. So a home
 * screen can show that without opening the files of each group.
 */
export interface UnsentFlag {
  /** Sets the flag durably, and then runs `add`. No tab clears the flag meanwhile. */
  whileAdding<Result>(add: () => Promise<Result>): Promise<Result>
  update(hasUnsentFiles: () => Promise<boolean>): Promise<void>
}

export class RunningFiles {
  readonly calls: GroupFiles
  readonly #dependencies: RunningFilesDependencies
  readonly #closed = new AbortController()
  readonly #remote: AlbumRemote
  #link: FilesLink
  /** Aborts when the group leaves `#link`. */
  #leftLink = new AbortController()
  #sweeper: Sweeper
  readonly #uploads = cell<Uploads>({ unsent: [], error: undefined })
  #opening: Promise<FileInternals> | undefined

  constructor(dependencies: RunningFilesDependencies, link: FilesLink) {
    this.#dependencies = dependencies
    this.#link = link
    this.#remote = new AlbumRemote(this.#albums())
    this.#sweeper = this.#newSweeper()
    const files = async (): Promise<Files> => (await this.#open()).files
    this.calls = {
      add: (blob, options) =>
        this.#whileAdding(opened => opened.files.add('group', blob, { ...options, encrypt: true })),
      get: async (file, options) => (await files()).get(file, options),
      live: file => this.#live(file),
      keep: async (file, options) => (await files()).keep(file, options),
      release: async file => (await files()).release(file),
      uploads: () => this.#uploads,
      retry: async file => (await files()).retry(file),
      discard: async file => (await files()).discard(file),
      checkSwitchOff: relay => this.#checkSwitchOff(relay),
      freeUnneeded: () => this.#freeUnneeded(),
      export: options => this.#export(options),
      import: (backup, options) => this.#import(backup, options)
    }
    dependencies.peer.stopped().subscribe(reason => reason && this.#close())
    if (!isReadOnly(link.invite)) void this.#openAndSweep()
  }

  /**
   * Resolves when `uploads()` has the unsent files of earlier visits, or the reason why it cannot.
   * Until then its list is empty, and a page would tell Ben that yesterday's photo has left.
   */
  async loadUploads(): Promise<void> {
    await this.#open().catch((error: unknown) =>
      this.#uploads.set({ unsent: [], error: diskError(error) })
    )
  }

  /** Goes on with the albums of the group's new link. The device's files stay where they are. */
  relink(link: FilesLink): void {
    this.#leftLink.abort()
    this.#leftLink = new AbortController()
    this.#link = link
    this.#remote.relink(this.#albums())
    this.#sweeper = this.#newSweeper()
    void this.#openAndSweep()
  }

  #newSweeper(): Sweeper {
    const closed = AbortSignal.any([this.#closed.signal, this.#leftLink.signal])
    const internals = (): Promise<FileInternals> => this.#open()
    const beforePart = (signal: AbortSignal): Promise<void> => this.#waitForEdits(signal)
    return new Sweeper({ ...this.#dependencies, ...this.#link, closed, internals, beforePart })
  }

  #albums(): AlbumRemoteDependencies {
    const { invite, earlierLinks, droppedRelays = [] } = this.#link
    const earlier = earlierLinks.map(link => link.invite)
    const atDropped = [invite, ...earlier].map(link => ({ ...link, relays: droppedRelays }))
    return {
      albums: albumsOf(invite),
      earlierAlbums: [...earlier, ...atDropped].flatMap(albumsOf),
      beforePart: signal => this.#waitForEdits(signal),
      left: this.#leftLink.signal
    }
  }

  /**
   * Sweeps, and waits for the uploads. If a file stays unsent, it resolves to a sentence that says
   * why.
   */
  async flush(signal: AbortSignal): Promise<string | undefined> {
    if (isReadOnly(this.#link.invite) || this.#closed.signal.aborted) return undefined
    const ended = AbortSignal.any([signal, this.#closed.signal])
    const opened = await this.#open()
    const sweepProblem = await this.#sweeper.sweep(ended)
    const hasEnded = ({ unsent, error }: Uploads): boolean =>
      error !== undefined || unsent.every(({ refusal }) => refusal !== undefined)
    await until(opened.files.uploads(), hasEnded, ended)
    await this.#updateFlag(opened)
    const { unsent, error } = opened.files.uploads().snapshot()
    if (unsent.length === 0) return sweepProblem
    return (error ?? unsent[0]?.refusal)?.message ?? 'A file is still being uploaded. Sync again.'
  }

  /**
   * Lets the new link's album take the files over now. Ada has just removed Ben, who still has the
   * old link and can erase its album. So this must not wait for her next visit.
   */
  async takeOver(signal: AbortSignal): Promise<void> {
    if (this.#sweeper.isTakeoverPending && !isReadOnly(this.#link.invite))
      await this.#sweeper.sweep(AbortSignal.any([signal, this.#closed.signal]))
  }

  /** Rejects unless the current link has all needed files that earlier links have at `relay`. */
  takeOverFrom(relay: string): Promise<void> {
    return this.#sweeper.takeOverFrom(relay)
  }

  /** Queues an encrypted file from another device for upload. Rejects unless it fits its name. */
  async addEncrypted(name: string, blob: Blob): Promise<void> {
    const hash = await hashOf(blob)
    if (fileName(hash, blob.size) !== name)
      throw new StoreError(
        'ERR_VALUE_MALFORMED',
        'A file of these edits is damaged. No edit was made.'
      )
    await this.#whileAdding(opened => opened.enqueue({ path: pathOfName(name), hash }, blob))
  }

  /** Opens the files once the peer has loaded, and sweeps until the peer stops. */
  async #openAndSweep(): Promise<void> {
    const { peer } = this.#dependencies
    const sweeper = this.#sweeper
    await until(peer.group(), ({ isKnown }) => isKnown, this.#closed.signal)
    if (this.#closed.signal.aborted) return
    this.#open().catch((error: unknown) => this.#warn('the files cannot be opened', error))
    // The callback says whether an upload is refused. The sweeper then runs sooner after a change,
    // which may have freed space.
    await sweeper.run(() =>
      this.#uploads.snapshot().unsent.some(({ refusal }) => refusal !== undefined)
    )
  }

  #open(): Promise<FileInternals> {
    if (this.#closed.signal.aborted) return Promise.reject(closedError())
    return (this.#opening ??= this.#openDevice().catch((error: unknown) => {
      this.#opening = undefined
      throw error
    }))
  }

  async #openDevice(): Promise<FileInternals> {
    const { openDevice, storage, fileBytesMax, cacheBytesMax } = this.#dependencies
    const opened = await openDeviceFiles(
      openDevice,
      { storage, fileBytesMax, cacheBytesMax },
      () => ({
        remote: this.#remote,
        pathOf: () => stored => pathOfName(fileName(stored.hash, stored.bytes))
      })
    )
    if (this.#closed.signal.aborted) return opened
    this.#retryForbiddenUploads(opened)
    const unsubscribes = [this.#mirrorUploads(opened), this.#wakeSenderWithMailbox(opened)]
    this.#closed.signal.addEventListener('abort', () => unsubscribes.forEach(end => end()))
    return opened
  }

  /**
   * Retries the uploads that a relay has refused because it stores no files at all. Its operator
   * may have switched files on since.
   */
  #retryForbiddenUploads({ files }: FileInternals): void {
    for (const file of files.uploads().snapshot().unsent)
      if (file.refusal?.code === 'ERR_FORBIDDEN')
        files.retry(file).catch((error: unknown) => this.#warn('a file stays refused', error))
  }

  /**
   * Keeps `uploads()` and the unsent flag in step with the queue. Returns the function that stops.
   */
  #mirrorUploads(opened: FileInternals): () => void {
    let hadUnsent: boolean | undefined
    return opened.files.uploads().subscribe(uploads => {
      this.#uploads.set(uploads)
      const hasUnsent = uploads.unsent.length > 0
      if (hasUnsent !== hadUnsent) void this.#updateFlag(opened)
      hadUnsent = hasUnsent
    })
  }

  /**
   * Ends the backoff of the uploads whenever the mailbox begins to work, because a relay takes no
   * file until it has the mailbox. Returns the function that stops.
   */
  #wakeSenderWithMailbox(opened: FileInternals): () => void {
    let couldSend = false
    return this.#dependencies.peer.group().subscribe(state => {
      if (hasSentEdits(state) && !couldSend) opened.wake()
      couldSend = hasSentEdits(state)
    })
  }

  #close(): void {
    this.#closed.abort()
    // If the files have failed to open, the call that opened them has reported that.
    this.#opening?.then(({ files }) => files.close()).catch(() => undefined)
  }

  /**
   * Waits until the mailbox has this device's edits, so that no upload delays an edit.
   *
   * This wait also keeps a file, such as a photo, from a removed member. With the option `people`,
   * a mailbox counts as synced only after the device has checked that its link is the newest. So if
   * Ada has removed Ben while this device was offline, no photo goes to the album of the old link,
   * which Ben can still read.
   */
  async #waitForEdits(signal: AbortSignal): Promise<void> {
    const group = this.#dependencies.peer.group()
    const isUnusable = ({ mailbox }: GroupState): boolean =>
      mailbox === 'away' || mailbox === 'erased'
    await until(group, state => hasSentEdits(state) || isUnusable(state), signal)
    if (isUnusable(group.snapshot()))
      throw new StoreError('ERR_NETWORK', "The group's mailbox cannot be used, so its files wait.")
  }

  /** Refuses a viewer, and a removed person, as the peer does. */
  #mustBeWritable(): void {
    if (isReadOnly(this.#link.invite)) throw readOnlyError()
    PublicPeer.internalsOf(this.#dependencies.peer).engineLink.options.gate?.mustTakeWrites()
  }

  async #whileAdding<Result>(add: (opened: FileInternals) => Promise<Result>): Promise<Result> {
    this.#mustBeWritable()
    const opened = await this.#open()
    try {
      return await this.#dependencies.unsentFlag.whileAdding(() => add(opened))
    } catch (error) {
      throw diskError(error)
    } finally {
      // The flag is usually cleared when the last upload ends. If this call has queued nothing, no
      // upload will end, so the flag is cleared here.
      if (this.#uploads.snapshot().unsent.length === 0) void this.#updateFlag(opened)
    }
  }

  /**
   * Clears the flag if no file is unsent. A failure is harmless: a flag that stays set only makes
   * the next `groups.sync()` look again.
   */
  #updateFlag(opened: FileInternals): Promise<void> {
    return this.#dependencies.unsentFlag
      .update(() => opened.hasUnsentFiles())
      .catch((error: unknown) => this.#warn('unsent files are not counted', error))
  }

  /**
   * Tells whether the group would lose anything if `relay` were switched off. It first lets the
   * sweeper copy any missing files out of the albums that earlier links have at that relay, and
   * waits for the uploads. Then it lists the entries, files and people's data that still depend on
   * the relay.
   */
  async #checkSwitchOff(relay: string): Promise<SwitchOffCheck> {
    const { peer, untilSettled, missingOfPeople } = this.#dependencies
    const { signal } = this.#closed
    this.#mustBeWritable()
    await this.#open()
    const { droppedRelays = [] } = this.#link
    const isAsked = (each: string): boolean => typeof relay === 'string' && isSameRelay(each, relay)
    const dropped = droppedRelays.filter(isAsked)
    await untilSettled(dropped[0] ?? relay)
    const link = this.#link
    const relays = [link, ...link.earlierLinks]
      .flatMap(({ invite }) => invite.relays)
      .concat(droppedRelays)
    if (!relays.some(isAsked))
      throw new StoreError(
        'ERR_OPTIONS',
        `checkSwitchOff takes one of the relays that this device knows for the group: ${[...new Set(relays)].join(', ')}.`
      )
    this.#sweeper.carryFrom(isAsked)
    await this.flush(signal)
    // An edit during the flush would otherwise count as missing entries.
    await untilSettled(dropped[0] ?? relay)
    const missing = [
      ...missingEntries(peer, relay),
      ...(await missingFiles(
        { ...this.#dependencies, ...link },
        this.#currentLink(dropped),
        relay,
        signal
      )),
      ...(await missingOfPeople(relay))
    ]
    if (signal.aborted) throw closedError()
    return { isSafe: missing.length === 0, missing }
  }

  /**
   * Returns `#link` with `isPending` brought up to date. `#link` is a snapshot, and only the
   * sweeper knows whether the takeover has ended since. Each of its links also gets the `dropped`
   * relays, whose albums are to be checked.
   */
  #currentLink(dropped: readonly string[]): FilesLink {
    const withDropped = (invite: Invite): Invite => ({
      ...invite,
      relays: [...invite.relays, ...dropped]
    })
    const earlierLinks = this.#link.earlierLinks.map(link => ({
      ...link,
      invite: withDropped(link.invite),
      isPending: link.isPending && this.#sweeper.isTakeoverPending
    }))
    return { ...this.#link, invite: withDropped(this.#link.invite), earlierLinks }
  }

  async #freeUnneeded(): Promise<void> {
    this.#mustBeWritable()
    await this.#open()
    await this.#sweeper.freeUnneeded()
  }

  async #export(options: ExportOptions | undefined): Promise<GroupBackup> {
    const { peer, needed } = this.#dependencies
    const { signal } = this.#closed
    const opened = await this.#open()
    // The last changes may not have their records yet.
    await peerHistories.get(peer)?.signing?.flush()
    const chunks: Blob[] = []
    for await (const chunk of peer.export(options)) chunks.push(new Blob([chunk]))
    const sources = { ...this.#albums(), peer, needed, signal }
    const { files, missing, mayLackMore } = await backupContent(sources, opened)
    if (signal.aborted) throw closedError()
    const awaited = missing.filter(({ isGone }) => !isGone).map(({ path }) => path)
    if ((awaited.length > 0 || mayLackMore) && options?.allowIncomplete !== true)
      throw new StoreError(
        'ERR_BACKUP_INCOMPLETE',
        awaited.length > 0
          ? `No backup was made, because neither this device nor a reachable relay has ${awaited.length} of the files. Try again when you are online.`
          : 'No backup was made, because this page cannot decrypt a history to find its files. Open its collection with history.keep, or try again when you are online.',
        { details: { missing: awaited } }
      )
    const entries = await withoutOrigin(new Blob(chunks))
    return { backup: joinBackup({ files, entries }), missing }
  }

  /**
   * Imports the entries first, because they tell which of an old backup's files are still needed.
   */
  async #import(backup: Blob, options: ImportOptions | undefined): Promise<ImportResult> {
    const { peer, needed } = this.#dependencies
    const { signal } = this.#closed
    if (!(backup instanceof Blob))
      throw new StoreError('ERR_VALUE_TYPE', 'A backup with files must be a Blob or a File.')
    const { files, entries } = await splitBackup(backup)
    const result = await peer.import(entries, options)
    let damaged = 0
    for (const [name, blob] of await stillReferenced({ peer, needed, signal }, files)) {
      const hash = await hashOf(blob)
      if (fileName(hash, blob.size) !== name) damaged += 1
      else await this.#whileAdding(opened => opened.enqueue({ path: pathOfName(name), hash }, blob))
    }
    if (damaged === 0) return result
    throw new StoreError(
      'ERR_VALUE_MALFORMED',
      `${damaged} files of the backup are damaged. Its entries and its other files were imported.`
    )
  }

  #live(file: FileReference): Live<FileView> {
    return live<FileView>({ state: 'loading' }, (set, signal) => {
      this.#open().then(
        ({ files }) => {
          if (!signal.aborted) signal.addEventListener('abort', files.live(file).subscribe(set))
        },
        (error: unknown) => set(failedView(diskError(error)))
      )
    })
  }

  #warn(message: string, error: unknown): void {
    if (!this.#closed.signal.aborted) this.#dependencies.warn(message, error)
  }
}

/**
 * True if no edit is waiting for the network. A mailbox that has used up its quota (`'full'`)
 * counts too: it takes no edit, so a file that waited for the edits would never leave.
 */
const hasSentEdits = ({ mailbox, isInMailbox }: GroupState): boolean =>
  mailbox === 'full' || (mailbox === 'synced' && isInMailbox === true)
