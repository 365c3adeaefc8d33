/**
 * Keeps a group's files on an *always-on copy*, which is a server that has joined the group by its
 * link. The copy does not know the app's entries, and so cannot tell which files they refer to. It
 * downloads whatever the group's *albums*, its file stores at the relays, list, and puts back what
 * a relay loses.
 *
 * It learns what may go from *statements*, which are lists of the needed files that a member has
 * signed. Ada deletes a photo, and her next statement omits it. The copy deletes its own file only
 * if a statement at least `graceMs` later still omits it, so that neither one mistake nor a
 * dishonest relay can empty the copy.
 *
 * Each invite link has its own albums, which are named by the id of the link's *mailbox*, its log
 * of entries. The copy's folder has each file under its name, and `album.json` for its own notes.
 */
import { readFile, rename, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { backoffMs } from '../../dynamo/core/backoff.ts'
import {
  atomicWriteIn,
  deleteOldDrafts,
  namesIn,
  unlessMissing
} from '../../adapters/filesystem/atomic-files.ts'
import { hashOf } from '../../files/chunks.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Invite } from '../../store/api/invite.ts'
import type { Peer } from '../../store/api/peer.ts'
import { isReadOnlySecret } from '../../store/engine/input/read-only.ts'
import { syncAlbum } from '../files/album-sync.ts'
import type { Album } from '../../relay-formats/album-port.ts'
import {
  bytesOfName,
  earlierAlbumsMax,
  fileName,
  isFileName,
  type Statement
} from '../../relay-formats/album.ts'
import { mailboxKeys } from '../../store/mailbox/format/keys.ts'
import { isFormatOne, objectOf, parsed } from '../../dynamo/core/json-shapes.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { until } from '../../store/support/live.ts'
import { pause } from '../../store/support/pause.ts'
import { PacedUpload } from '../files/paced-upload.ts'
import { albumsOf } from '../files/sweeper.ts'

/**
 * The bounds of the pause between two syncs. A member uploads a file only after she has written its
 * entry, so the first sync after a change may miss the file. The pause is therefore short after a
 * change, and grows while nothing changes.
 */
const syncBackoff = { firstMs: 3000, longestMs: 600_000 } as const
const graceMs = 30 * 86_400_000
/** These bounds are needed because a relay can list files that no member has sent. */
const storedBytesMax = 64 * 2 ** 30
const fileBytesMax = 2 ** 30

/** The content of `album.json`. */
interface Records {
  readonly format: 1
  /** The ids of the group's mailboxes, newest first. */
  readonly mailboxes: readonly string[]
  /** For each file's name, the date of the first statement that has omitted the file. */
  readonly unneededSinceMs: Readonly<Record<string, number>>
}

export interface AlbumCopyOptions {
  readonly folder: string
  /** The link of the running peer, with the relays that it uses. */
  readonly invite: Invite
  readonly warn: (message: string, error: unknown) => void
}

/** Syncs the files again and again, and resolves when the peer has stopped. It never rejects. */
export async function keepAlbumCopy(peer: Peer, options: AlbumCopyOptions): Promise<void> {
  const stopped = new AbortController()
  const { signal } = stopped
  peer.stopped().subscribe(reason => reason && stopped.abort())
  // An abort of this controller ends the pause between two syncs. Each sync makes a new controller.
  let changed = new AbortController()
  peer.addEventListener('key:changed', () => changed.abort(), { signal })
  // The pause also ends when the mailbox is no longer synced, as when its relay goes away. That
  // relay may come back empty, and then needs the files again.
  const unsubscribe = peer
    .group()
    .subscribe(({ mailbox }) => mailbox !== 'synced' && changed.abort())
  signal.addEventListener('abort', unsubscribe)
  const copy = new AlbumCopy(options)
  let lastFailure = ''
  let quietRounds = 0
  while (!signal.aborted) {
    // A sync waits until the mailbox is synced, or is `'full'`, which means that it has reached a
    // quota of the relay.
    await until(peer.group(), ({ mailbox }) => mailbox === 'synced' || mailbox === 'full', signal)
    changed = new AbortController()
    await copy.sync(signal).then(
      () => (lastFailure = ''),
      (error: unknown) => {
        const isRepeated = String(error) === lastFailure
        if (!signal.aborted && !isRepeated) options.warn("the group's files are not copied", error)
        lastFailure = String(error)
      }
    )
    const pauseMs = backoffMs(++quietRounds, syncBackoff)
    await pause(realEnvironment, pauseMs, AbortSignal.any([signal, changed.signal]))
    if (changed.signal.aborted) quietRounds = 0
    // The file of a changed entry is still being uploaded, so the sync does not follow at once.
    if (changed.signal.aborted) await pause(realEnvironment, syncBackoff.firstMs, signal)
  }
}

/**
 * Asks the empty album of a new link to take over the needed files from the albums of the `earlier`
 * mailboxes, which saves their upload. The request has to be a statement. But this server may lack
 * some of the group's files, and its statement would declare those unneeded. So the statement gets
 * the date 0. An always-on copy heeds a statement only for the files that are older than it
 * (`#applyStatement`), so no copy deletes a file because of this statement.
 */
async function requestTakeover(
  album: Album,
  needed: readonly string[],
  earlier: readonly string[],
  signal: AbortSignal
): Promise<void> {
  const names = [...needed, ...(await album.names(signal))]
  await syncAlbum(album, { needed: async () => names, from: earlier, wallMs: () => 0 }, signal)
}

export class AlbumCopy {
  readonly #folder: string
  readonly #invite: Invite

  constructor({ folder, invite }: Pick<AlbumCopyOptions, 'folder' | 'invite'>) {
    this.#folder = folder
    this.#invite = invite
  }

  /** Syncs with each relay once. If any step fails, the others still run, and this then rejects. */
  async sync(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted()
    await deleteOldDrafts(this.#folder)
    const failures: unknown[] = []
    const onFailure = (error: unknown): void => void failures.push(error)
    for (const album of albumsOf(this.#invite))
      await this.#syncWith(album, onFailure, signal).catch(onFailure)
    if (failures.length > 0) throw failures[0]
  }

  /** Applies the relay's last statement, and then sends each side the files that it lacks. */
  async #syncWith(
    album: Album,
    onFailure: (error: unknown) => void,
    signal: AbortSignal
  ): Promise<void> {
    const statement = await album.lastStatement(signal)
    const { mailboxes, unneededSinceMs } = await this.#applyStatement(
      statement,
      await album.names(signal)
    )
    const storedNames = await this.#storedNames()
    const needed = storedNames.filter(name => unneededSinceMs[name] === undefined)
    const isNewLink = statement === undefined && mailboxes.length > 1
    // A copy with a read-only link cannot sign a statement, and must still download.
    if (isNewLink && !isReadOnlySecret(this.#invite.secret))
      await requestTakeover(album, needed, mailboxes.slice(1), signal)
    const listed = new Set(await album.names(signal))
    const stored = new Set(storedNames)
    const lackingThere = needed.filter(name => !listed.has(name))
    await this.#uploadAll(album, lackingThere, onFailure, signal)
    let storedBytes = storedNames.reduce((sum, name) => sum + bytesOfName(name), 0)
    const lackingHere = [...listed].filter(name => !stored.has(name))
    for (const name of lackingHere) {
      storedBytes += bytesOfName(name)
      if (storedBytes > storedBytesMax)
        throw new StoreError('ERR_QUOTA', 'An always-on copy keeps at most 64 GiB of files.')
      await this.#download(album, name, signal).catch(onFailure)
    }
  }

  async #uploadAll(
    album: Album,
    names: readonly string[],
    onFailure: (error: unknown) => void,
    signal: AbortSignal
  ): Promise<void> {
    const upload = new PacedUpload(album)
    const steps = { beforePart: async (): Promise<void> => {}, onProgress: (): void => {} }
    for (const name of names) {
      const blob = new Blob([await readFile(join(this.#folder, name))])
      await upload.send(name, blob, steps, signal).catch(onFailure)
    }
  }

  /**
   * Applies a statement. A file that it omits gets the statement's date in `unneededSinceMs`, and
   * is deleted if a statement at least `graceMs` later still omits it. A file that is needed again
   * loses that date. Resolves to the new records.
   */
  async #applyStatement(
    statement: Statement | undefined,
    listed: readonly string[]
  ): Promise<Records> {
    const before = await this.#readRecords()
    const { id } = mailboxKeys(this.#invite.secret, this.#invite.cluster)
    const mailboxes = [...new Set([id, ...before.mailboxes])].slice(0, earlierAlbumsMax + 1)
    const needed = new Set(statement?.needed)
    const stillListed = new Set(listed)
    // A date in the future must not shorten the grace period.
    const wallMs = Math.min(statement?.wallMs ?? 0, Date.now())
    const unneededSinceMs: Record<string, number> = {}
    for (const name of (await this.#storedNames()).filter(each => !needed.has(each))) {
      const file = join(this.#folder, name)
      const sinceMs = before.unneededSinceMs[name]
      const isDue = sinceMs !== undefined && wallMs >= sinceMs + graceMs
      // A file that the relay still lists is not deleted. The relay may have a longer grace period,
      // and the copy would then only download the file again.
      if (isDue && !stillListed.has(name)) await rm(file, { force: true })
      else if (sinceMs !== undefined) unneededSinceMs[name] = sinceMs
      // The grace period begins only if the statement is newer than the file. Ada's statement of
      // Monday says nothing about Ben's photo of Tuesday, and a relay may serve an old statement
      // again.
      else if (wallMs > (await stat(file)).mtimeMs) unneededSinceMs[name] = wallMs
    }
    const records = { format: 1, mailboxes, unneededSinceMs } as const
    if (JSON.stringify(records) !== JSON.stringify(before))
      await this.#write('album.json', JSON.stringify(records))
    return records
  }

  async #download(album: Album, name: string, signal: AbortSignal): Promise<void> {
    const parts: Uint8Array<ArrayBuffer>[] = []
    // A file that is too large is not read, and so fails the check of its name.
    if (bytesOfName(name) <= fileBytesMax)
      await album.read(name, 0, part => parts.push(part), signal)
    const blob = new Blob(parts)
    if (fileName(await hashOf(blob), blob.size) !== name)
      throw new StoreError('ERR_VALUE_MALFORMED', 'A file at the relay does not match its name.')
    await this.#write(name, blob.stream())
  }

  async #storedNames(): Promise<readonly string[]> {
    return (await namesIn(this.#folder)).filter(isFileName)
  }

  #write(name: string, content: AsyncIterable<Uint8Array> | string): Promise<void> {
    return atomicWriteIn(this.#folder, join(this.#folder, name), content, rename)
  }

  async #readRecords(): Promise<Records> {
    const file = join(this.#folder, 'album.json')
    const text = await readFile(file, 'utf8').catch(unlessMissing)
    if (text === undefined) return { format: 1, mailboxes: [], unneededSinceMs: {} }
    const records = parsed(text, objectOf({ format: isFormatOne }))
    if (records !== undefined) return records as Records
    throw new StoreError(
      'ERR_STORE_VERSION',
      `The file ${file} is damaged, or is of a newer release. Delete it, or upgrade dynamesh.`
    )
  }
}
