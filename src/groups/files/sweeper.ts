/**
 * Schedules and runs the *sweeps* of a group's files, on a member's device. A sweep does two jobs.
 * It tells each relay which files the entries need, so that the relay can delete the others
 * (`album-sync.ts`). And it repairs losses: the relay answers with the needed files that it lacks,
 * and this device *carries* those over from another relay, by a download and an upload, or uploads
 * its own copies.
 *
 * An *album* is the group's file store at one relay, under one invite link. When Ada removes Ben,
 * the group gets a new link, whose albums are empty. A *takeover* is then pending until the new
 * albums have the needed files of the earlier ones.
 *
 * A relay that the app has *dropped* gets no sweep, and is only a source of files.
 *
 * A sweep runs only while this device has read the whole *mailbox*, the group's log of entries at a
 * relay. Otherwise the device could miss the entry that refers to a photo, and tell the relay that
 * the photo is not needed.
 */
import type { FileInternals } from '../../files/files.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { GroupState } from '../../store/api/group.ts'
import type { Invite } from '../../store/api/invite.ts'
import { eraseAlbum, syncAlbum } from './album-sync.ts'
import type { Album } from '../../relay-formats/album-port.ts'
import { mailboxKeys } from '../../store/mailbox/format/keys.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { until } from '../../store/support/live.ts'
import { Mutex } from '../../store/support/mutex.ts'
import { pause } from '../../store/support/pause.ts'
import type { EarlierLink } from './earlier-links.ts'
import { httpAlbum, keepsNoFiles } from '../../adapters/mailbox/http-album.ts'
import type { AlbumState } from '../../relay-formats/album.ts'
import { reasonOf } from '../../store/support/text.ts'
import { FileCarrier } from './carry-file.ts'
import {
  keptFiles,
  type KeptFilesDependencies,
  type RelayAlbum,
  type SeenAlbum
} from './kept-files.ts'
import type { UploadSteps } from './paced-upload.ts'
import { pathOfName } from './paths.ts'

/**
 * The pauses between sweeps. A sweep reads all entries that can have a file, so it must not follow
 * each change of a busy group.
 */
const sweepEveryMs = { whileRefused: 2000, afterChange: 30_000, idle: 600_000 } as const

/** A sweep goes on after a file that it cannot carry, but gives up on a relay that keeps failing. */
const carryFailuresMax = 8
const notCarried = "Some of the group's files have not reached each of its relays yet."

export interface SweeperDependencies extends KeptFilesDependencies {
  readonly invite: Invite
  readonly earlierLinks: readonly EarlierLink[]
  readonly droppedRelays?: readonly string[]
  /** Opens this device's own files: its upload queue and its cache. */
  readonly internals: () => Promise<FileInternals>
  /** Is called when the pending takeover has ended. */
  readonly onTakenOver: () => Promise<void>
  /**
   * Reports the relays to which all files have been carried. That is every relay after a sweep
   * without a failure, and none after a sweep in which a carry has failed.
   */
  readonly onCarried: (relays: readonly string[]) => Promise<void>
  readonly beforePart: UploadSteps['beforePart']
  readonly closed: AbortSignal
}

export function relayAlbumsOf({ secret, cluster, relays }: Invite): readonly RelayAlbum[] {
  const keys = mailboxKeys(secret, cluster)
  return relays.map(relay => ({ relay, album: httpAlbum(relay, keys) }))
}

export const albumsOf = (invite: Invite): readonly Album[] =>
  relayAlbumsOf(invite).map(({ album }) => album)

export async function eraseAlbumAt(
  link: Invite,
  relay: string,
  signal: AbortSignal
): Promise<void> {
  for (const album of albumsOf({ ...link, relays: [relay] }))
    await eraseAlbum(album, Date.now(), signal).catch((error: unknown) => {
      if (!keepsNoFiles(error)) throw error
    })
}

/**
 * Asks albums for their state. Those that answer are `seen`, and the errors of the others are
 * `failures`. A relay that keeps no files is in neither.
 */
export async function askAlbums(
  albums: readonly RelayAlbum[],
  signal: AbortSignal
): Promise<{ readonly seen: readonly SeenAlbum[]; readonly failures: readonly unknown[] }> {
  const failures: unknown[] = []
  const ask = (each: RelayAlbum): Promise<readonly SeenAlbum[]> =>
    each.album.state(signal).then(
      state => [{ ...each, state }],
      (error: unknown) => {
        if (!keepsNoFiles(error)) failures.push(error)
        return []
      }
    )
  return { seen: (await Promise.all(albums.map(ask))).flat(), failures }
}

/** A mailbox that has used up its quota (`'full'`) takes no edit, but has been read whole. */
const hasAllEntries = ({ mailbox, firstSync }: GroupState): boolean =>
  firstSync === 'complete' && (mailbox === 'synced' || mailbox === 'full')

export class Sweeper {
  readonly #dependencies: SweeperDependencies
  readonly #mutex = new Mutex()
  #isTakeoverPending: boolean
  #hasChanged = true
  /**
   * The albums of earlier links that `carryFrom` has picked. Sweeps fetch missing files from them
   * even after the takeover has ended.
   */
  #formerAlbums: readonly RelayAlbum[] = []
  /** The dropped relays that the latest sweep has taken as sources. */
  #droppedSources: readonly string[] = []
  /** Why the last sweep has left files at another link or relay. */
  #carryProblem: string | undefined

  constructor(dependencies: SweeperDependencies) {
    this.#dependencies = dependencies
    this.#isTakeoverPending = dependencies.earlierLinks.some(({ isPending }) => isPending)
  }

  get isTakeoverPending(): boolean {
    return this.#isTakeoverPending
  }

  /**
   * Makes later sweeps also fetch missing files from the earlier links' albums at the relays that
   * `isOld` picks. `checkSwitchOff` calls it before such a relay is switched off. It applies even
   * if the device has stored that the takeover has ended, because release 0.9.0 could store that
   * too early, and nothing shows whether it did.
   */
  carryFrom(isOld: (relay: string) => boolean): void {
    this.#formerAlbums = this.#dependencies.earlierLinks
      .flatMap(link => relayAlbumsOf(link.invite))
      .filter(({ relay }) => isOld(relay))
  }

  /**
   * Sweeps at the start, after changes, and now and then, until the files are closed. If the
   * group's mailbox is erased, it erases the albums instead. It never rejects.
   */
  async run(hasRefusedFiles: () => boolean): Promise<void> {
    const { peer, closed } = this.#dependencies
    const group = peer.group()
    peer.addEventListener('key:changed', () => (this.#hasChanged = true), { signal: closed })
    // A relay that was away may have come back empty.
    const stop = group.subscribe(({ mailbox }) => {
      if (mailbox === 'away' || mailbox === 'erased') this.#hasChanged = true
    })
    for (let isErased = false; !closed.aborted;) {
      const isNewlyErased = ({ mailbox }: GroupState): boolean => mailbox === 'erased' && !isErased
      await until(group, state => hasAllEntries(state) || isNewlyErased(state), closed)
      isErased = group.snapshot().mailbox === 'erased'
      await (isErased ? this.#erase(this.#dependencies.invite) : this.sweep(closed))
      for (let waitedMs = 0; !closed.aborted && waitedMs < this.#pauseMs(hasRefusedFiles());) {
        await pause(realEnvironment, sweepEveryMs.whileRefused, closed)
        waitedMs += sweepEveryMs.whileRefused
      }
    }
    stop()
  }

  /**
   * The pause until the next sweep. It is short while a relay refuses an upload of this device: a
   * user whose quota is full deletes entries, and must not wait long for the free space.
   */
  #pauseMs(hasRefusedFiles: boolean): number {
    if (this.#readDroppedRelays().some(relay => !this.#droppedSources.includes(relay)))
      return sweepEveryMs.whileRefused
    if (!this.#hasChanged) return sweepEveryMs.idle
    return hasRefusedFiles ? sweepEveryMs.whileRefused : sweepEveryMs.afterChange
  }

  /**
   * Returns the dropped relays whose mailboxes this run has read. No other one is asked for files,
   * since a relay that is silent for good would hold up each sweep.
   */
  #readDroppedRelays(): readonly string[] {
    const { peer, droppedRelays = [] } = this.#dependencies
    if (droppedRelays.length === 0 || peer.stopped().snapshot() !== undefined) return []
    const { droppedMailboxes = [] } = peer.status()
    return droppedRelays.filter(relay =>
      droppedMailboxes.some(({ url, state }) => url === relay && state === 'synced')
    )
  }

  #droppedAlbumsOf(invite: Invite): readonly RelayAlbum[] {
    return relayAlbumsOf({ ...invite, relays: this.#droppedSources })
  }

  /**
   * Sweeps once, if this device has all entries of the mailbox. It never rejects. Resolves to a
   * message if some files have not yet reached the albums of the group's current link at all its
   * relays.
   */
  sweep(signal: AbortSignal): Promise<string | undefined> {
    return this.#mutex.run(async () => {
      const { peer, warn } = this.#dependencies
      if (!signal.aborted && hasAllEntries(peer.group().snapshot())) {
        this.#hasChanged = false
        await this.#sweep(false, signal).catch((error: unknown) => {
          this.#hasChanged = true
          if (!signal.aborted) warn("the relay's files are not checked", error)
        })
      }
      return this.#carryProblem
    })
  }

  /**
   * Sweeps once, and trusts the app's option `needed`: a file that it leaves out is given up even
   * without evidence that its reference was deleted (`kept-files.ts`).
   */
  freeUnneeded(): Promise<void> {
    return this.#mutex.run(async () => {
      const { peer, closed } = this.#dependencies
      if (hasAllEntries(peer.group().snapshot())) return this.#sweep(true, closed)
      throw new StoreError(
        'ERR_NETWORK',
        "This device has not fetched the group's mailbox. Try again when it is up to date."
      )
    })
  }

  /**
   * Copies the needed files of earlier links at `relay` to the current link, and rejects if one is
   * left behind. The caller has read the mailbox. Only one album is swept, so that another relay
   * that is away does not hold this one up.
   */
  takeOverFrom(relay: string): Promise<void> {
    return this.#mutex.run(async () => {
      const { invite, closed } = this.#dependencies
      this.carryFrom(each => each === relay)
      const albums = relayAlbumsOf(invite)
      const target = albums.find(each => each.relay === relay) ?? albums[0]
      if (target === undefined) return
      const failures = await this.#sweepAlbum(target, false, closed).catch((error: unknown) =>
        keepsNoFiles(error) && target.relay === relay ? [] : [error]
      )
      if (failures.length > 0) throw failures[0]
    })
  }

  /**
   * Sweeps the albums at all relays, and ends a pending takeover if nothing has failed.
   * `trustsNeeded` is true for `freeUnneeded`, and false for an ordinary sweep.
   */
  async #sweep(trustsNeeded: boolean, signal: AbortSignal): Promise<void> {
    const { invite, earlierLinks, internals, onTakenOver, onCarried } = this.#dependencies
    this.#droppedSources = this.#readDroppedRelays()
    const results = await Promise.allSettled(
      relayAlbumsOf(invite).map(target => this.#sweepAlbum(target, trustsNeeded, signal))
    )
    // Each refused upload is tried again, since no refusal is final: the sweep may have made space,
    // the operator may have raised a limit, and a disk that has failed to read a file may work
    // again.
    const { files } = await internals()
    for (const file of files.uploads().snapshot().unsent)
      if (file.refusal !== undefined) await files.retry(file)
    // Two things can go wrong. `failures` are the albums that could not be swept at all. A
    // `carryError` means that an album was swept, but a file of another album has not reached it.
    // Either one leaves a pending takeover for the next sweep.
    const failures = results.flatMap(result =>
      result.status === 'rejected' && !keepsNoFiles(result.reason) ? [result.reason as unknown] : []
    )
    const swept = results.flatMap(result => (result.status === 'fulfilled' ? [result.value] : []))
    const [carryError] = swept.flat()
    const problem = carryError ?? (this.#isTakeoverPending ? failures[0] : undefined)
    this.#carryProblem = problem === undefined ? undefined : `${notCarried} ${reasonOf(problem)}`
    if (carryError !== undefined) await onCarried([])
    if (carryError !== undefined || failures.length > 0) throw carryError ?? failures[0]
    await onCarried([...invite.relays, ...this.#droppedSources])
    if (!this.#isTakeoverPending || swept.length === 0) return
    // The takeover is complete. `isErased` marks an earlier link whose mailbox this device erases,
    // and the device now erases that link's albums too.
    for (const link of earlierLinks)
      if (link.isPending && link.isErased) await this.#erase(link.invite)
    await onTakenOver()
    this.#isTakeoverPending = false
  }

  /**
   * Sweeps one album in two steps. It tells the relay which files are needed, and then supplies
   * each file that the relay reports as missing. Resolves to the errors that have kept a file of
   * another album from reaching this one.
   */
  async #sweepAlbum(
    target: RelayAlbum,
    trustsNeeded: boolean,
    signal: AbortSignal
  ): Promise<readonly unknown[]> {
    const { invite, earlierLinks } = this.#dependencies
    const pendingAlbums = earlierLinks
      .filter(({ isPending }) => isPending && this.#isTakeoverPending)
      .flatMap(link => relayAlbumsOf(link.invite))
    const atOtherRelays = relayAlbumsOf(invite).filter(({ relay }) => relay !== target.relay)
    // The mode says how `keptFiles` finds the files to keep. It can search all stored values for
    // references to files. `'sweep'` lets it skip that search if the albums already have the right
    // files, and `'always search'` does not. `'trust needed'` is for `freeUnneeded`.
    const usualMode = pendingAlbums.length > 0 ? 'always search' : 'sweep'
    const mode = trustsNeeded ? 'trust needed' : usualMode
    let sources: readonly SeenAlbum[] = []
    let unreachableErrors: readonly unknown[] = []
    let mayLackNames = false
    // `syncAlbum` calls this for each attempt. The variables above keep what the last call found.
    const needed = async (state: AlbumState): Promise<readonly string[]> => {
      const [others, earlier] = await Promise.all([
        askAlbums(atOtherRelays, signal),
        askAlbums([...pendingAlbums, ...this.#droppedAlbumsOf(invite)], signal)
      ])
      sources = [...others.seen, ...earlier.seen]
      unreachableErrors = earlier.failures
      const albums = [{ ...target, state }, ...sources]
      const kept = await keptFiles(this.#dependencies, albums, mode, signal)
      mayLackNames = kept.mayLackNames
      return kept.names
    }
    // These are the ids of the earlier links' albums, from which the relay may take missing files.
    const from = earlierLinks.map(link => mailboxKeys(link.invite.secret, link.invite.cluster).id)
    const missing = await syncAlbum(target.album, { needed, from, wallMs: Date.now }, signal)
    // An earlier link's relay, or a dropped one, that does not answer may be gone for good. That is
    // an error only if it may have a needed file: some file is missing here, or the list of needed
    // files is incomplete.
    const failures = missing.length > 0 || mayLackNames ? [...unreachableErrors] : []
    if (missing.length === 0) return failures
    const formerAlbums = [
      ...(pendingAlbums.length > 0 ? [] : this.#formerAlbums),
      ...earlierLinks.flatMap(link => this.#droppedAlbumsOf(link.invite))
    ]
    const former = (await askAlbums(formerAlbums, signal)).seen
    return this.#supply(target, missing, [...sources, ...former], failures, signal)
  }

  /**
   * Gets the missing files to an album. A relay copies files only among its own albums, so this
   * device carries them over from the `sources`, or else uploads its own copies. Resolves to
   * `earlierFailures` with the errors of this step.
   */
  async #supply(
    target: RelayAlbum,
    missing: readonly string[],
    sources: readonly RelayAlbum[],
    earlierFailures: readonly unknown[],
    signal: AbortSignal
  ): Promise<readonly unknown[]> {
    const { beforePart } = this.#dependencies
    const failures = [...earlierFailures]
    const carrier = new FileCarrier(target.album, beforePart)
    const offers = await Promise.all(
      sources.map(async ({ album }) => ({
        album,
        names: new Set(await album.names(signal))
      }))
    )
    const internals = await this.#dependencies.internals()
    for (const name of missing) {
      const holders = offers.filter(({ names }) => names.has(name)).map(({ album }) => album)
      if (signal.aborted) return [...failures, signal.reason as unknown]
      const failuresBefore = failures.length
      const triesCarry = holders.length > 0 && failuresBefore < carryFailuresMax
      if (triesCarry)
        await carrier.carry(name, holders, signal).catch((error: unknown) => failures.push(error))
      // If no other album has delivered the file, this device uploads its own copy, if it has one.
      if (!triesCarry || failures.length > failuresBefore)
        await internals.sendAgain(pathOfName(name))
    }
    return failures
  }

  /** Erases the albums of a link. If that fails, an album still expires with its mailbox. */
  async #erase(invite: Invite): Promise<void> {
    const { closed } = this.#dependencies
    await Promise.allSettled(albumsOf(invite).map(album => eraseAlbum(album, Date.now(), closed)))
  }
}
