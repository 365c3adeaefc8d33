/**
 * Mark-and-sweep for a group's *album*, which is its file store at one relay. A relay cannot read
 * the entries, so it cannot know which files they refer to. A member therefore sends a *statement*
 * that lists the needed files. The relay marks the other files, and deletes them after a grace
 * period. It also copies needed files from the albums of the group's earlier invite links, and
 * answers with those that it still lacks.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Album } from '../../relay-formats/album-port.ts'
import {
  digestOfNames,
  earlierAlbumsMax,
  neededFilesMax,
  type AlbumState
} from '../../relay-formats/album.ts'

/**
 * Limits the statements of one sync. It is high, because a relay copies only one batch of files
 * from the earlier albums for each statement.
 */
const attemptsMax = 1000
/** How often the relay may refuse a statement because the album's version has changed meanwhile. */
const conflictsMax = 8

type StatedAlbum = Pick<Album, 'state' | 'declare'>

export interface Needs {
  /**
   * Returns the names of the files that the group's entries refer to. It is called after the
   * album's version was read. If Ben sends a statement while Ada computes her list, the version
   * changes, the relay refuses hers (a compare-and-swap), and she computes it again.
   */
  readonly needed: (state: AlbumState) => Promise<readonly string[]>
  /**
   * The mailboxes of the group's earlier links, newest first. The relay copies from their albums.
   */
  readonly from: readonly string[]
  readonly wallMs: () => number
}

/**
 * Sends the statement, and resolves to the needed files that the relay lacks.
 *
 * Call it only while this device has read the whole *mailbox*, which is the group's log of entries
 * at the relay. If Ben's device lacked the entry with Ada's new photo, his statement would mark
 * that photo for deletion.
 */
export async function syncAlbum(
  album: StatedAlbum,
  { needed, from, wallMs }: Needs,
  signal: AbortSignal
): Promise<readonly string[]> {
  let conflicts = 0
  for (let attempt = 0; attempt < attemptsMax && conflicts < conflictsMax; attempt++) {
    const state = await album.state(signal)
    const { version, digest, isDue } = state
    const names = [...new Set(await needed(state))]
    // The relay has this very list already, and no marked file is due for deletion.
    if (!isDue && digest === digestOfNames(names)) return []
    if (names.length > neededFilesMax)
      throw new StoreError('ERR_QUOTA', `A group can have at most ${neededFilesMax} files.`)
    const answer = await album.declare(
      { version, wallMs: wallMs(), needed: names, from: from.slice(0, earlierAlbumsMax) },
      signal
    )
    if (answer === 'conflict') conflicts += 1
    // `isUnfinished` says that the relay has done only a part of the work, so the loop goes on.
    else if (answer.isUnfinished !== true) return answer.missing
  }
  throw busyError()
}

/**
 * Tells the relay that the group's mailbox was erased, so that the album needs no file. Usually a
 * marked file is deleted only by a later statement, but no member will visit this album again. So
 * this statement has `isErased`, and the relay deletes the files by itself after the grace period.
 */
export async function eraseAlbum(
  album: StatedAlbum,
  wallMs: number,
  signal: AbortSignal
): Promise<void> {
  for (let conflicts = 0; conflicts < conflictsMax; conflicts++) {
    const { version, digest } = await album.state(signal)
    // The album has never had a statement, so there is nothing to erase.
    if (version === '' && digest === digestOfNames([])) return
    const statement = { version, wallMs, needed: [], from: [], isErased: true } as const
    if ((await album.declare(statement, signal)) !== 'conflict') return
  }
  throw busyError()
}

function busyError(): StoreError {
  return new StoreError('ERR_NETWORK', "The relay keeps changing the group's list of files.")
}
