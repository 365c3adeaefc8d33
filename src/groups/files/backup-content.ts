/**
 * Decides which files belong in a group's backup, and fetches them.
 *
 * Those are the files that the app's function `needed` lists, and the *unlisted* ones, to which only
 * a search of all stored values finds a reference (`stored-references.ts`). Ada deletes a receipt,
 * and `needed` no longer lists its photo. But the history still has the receipt in its bin, so the
 * backup must have the photo. A search gives only a file's name, which is enough to verify its bytes.
 *
 * An *album* is the group's file store at one relay, under one invite link.
 */
import { isStoreError } from '../../dynamo/core/errors.ts'
import { hashOf } from '../../files/chunks.ts'
import type { FileInternals } from '../../files/files.ts'
import type { Album } from '../../relay-formats/album-port.ts'
import { fileName } from '../../relay-formats/album.ts'
import { keepsNoFiles } from '../../adapters/mailbox/http-album.ts'
import type { Peer } from '../../store/api/peer.ts'
import { peerHistories } from '../../store/support/history-lists.ts'
import type { AlbumRemoteDependencies } from './album-remote.ts'
import { download } from './carry-file.ts'
import { neededFiles, readAlone, type NeededFiles } from './needed-files.ts'
import { nameOfPath, pathOfName } from './paths.ts'
import { storedReferences } from './stored-references.ts'
import type { GroupFilesOptions, MissingFile } from './types.ts'

interface Search {
  readonly peer: Peer
  readonly needed: GroupFilesOptions['needed']
  readonly signal: AbortSignal
}

type Sources = Search & Pick<AlbumRemoteDependencies, 'albums' | 'earlierAlbums'>

export interface BackupContent {
  /** The encrypted files, by their names at a relay. */
  readonly files: ReadonlyMap<string, Blob>
  readonly missing: readonly MissingFile[]
  /** True if it may lack further files, whose names only a relay could have told. */
  readonly mayLackMore: boolean
}

export async function backupContent(
  sources: Sources,
  device: FileInternals
): Promise<BackupContent> {
  const { peer, needed, albums, earlierAlbums, signal } = sources
  const files = new Map<string, Blob>()
  const missing: MissingFile[] = []
  const listed = await neededFiles(needed, peer)
  for (const [name, file] of listed.files) {
    const blob = await device.encrypted(file).catch(() => undefined)
    if (blob === undefined) missing.push(file)
    else files.set(name, blob)
  }
  const [current, earlier] = [listingOf(albums, signal), listingOf(earlierAlbums, signal)]
  const unsent = device.files
    .uploads()
    .snapshot()
    .unsent.map(({ path }) => nameOfPath(path))
  const namesAt = async (listing: typeof current) => [
    ...unsent,
    ...(await listing()).holders.keys()
  ]
  // A record may have a reference in a form of the app, which is found only by a known name.
  const suspects = peerHistories.get(peer)?.openers.size ? await namesAt(current) : []
  const { names, isComplete } = await referencedNames(sources, listed, suspects)
  const inDoubt = isComplete ? [] : [...(await namesAt(current)), ...(await namesAt(earlier))]

  const obtain = async (name: string): Promise<Blob | MissingFile> => {
    const path = pathOfName(name)
    const own = await device.onDevice(path).catch(() => undefined)
    if (own !== undefined && fileName(await hashOf(own), own.size) === name) return own
    let mayExist = !(await current()).hasAnswered
    for (const listing of [current, earlier])
      for (const album of (await listing()).holders.get(name) ?? [])
        try {
          return await download(album, name, signal)
        } catch (error) {
          mayExist ||= !(isStoreError(error) && lossCodes.has(error.code))
        }
    return mayExist ? { path } : { path, isGone: true }
  }
  for (const name of new Set([...names, ...inDoubt])) {
    if (listed.files.has(name)) continue
    const result = await obtain(name)
    if (result instanceof Blob) files.set(name, result)
    else missing.push(result)
  }
  return { files, missing, mayLackMore: !isComplete && !(await current()).hasAnswered }
}

/** With these codes an album says that its copy is absent or damaged, so a retry would not help. */
const lossCodes: ReadonlySet<string> = new Set(['ERR_NOT_FOUND', 'ERR_VALUE_MALFORMED'])

/** Picks the files of a backup that the group still refers to. Import the entries first. */
export async function stillReferenced(
  search: Search,
  files: ReadonlyMap<string, Blob>
): Promise<readonly (readonly [name: string, blob: Blob])[]> {
  if (files.size === 0) return []
  const listed = await neededFiles(search.needed, search.peer)
  const { names, isComplete } = await referencedNames(search, listed, [...files.keys()])
  return [...files].filter(([name]) => !isComplete || listed.files.has(name) || names.has(name))
}

/** `isComplete` is false if a record cannot be decrypted, since it may refer to any file. */
async function referencedNames(
  { peer, signal }: Search,
  { log }: NeededFiles,
  suspects: readonly string[]
): Promise<{ readonly names: ReadonlySet<string>; readonly isComplete: boolean }> {
  const found = await readAlone(peer, () => storedReferences(peer, suspects, log.losers, signal))
  return { names: found.names, isComplete: !found.hasOpaqueRecords }
}

interface Listing {
  /** For each file's name, the albums that have it. */
  readonly holders: ReadonlyMap<string, readonly Album[]>
  /** One answer is enough, or a relay that is away for good would fail every later backup. */
  readonly hasAnswered: boolean
}

/** The albums are asked at the first call, so a backup that needs none of them waits for none. */
function listingOf(albums: readonly Album[], signal: AbortSignal): () => Promise<Listing> {
  const list = async (): Promise<Listing> => {
    const holders = new Map<string, readonly Album[]>()
    const ask = async (album: Album): Promise<boolean> => {
      for (const name of await album.names(signal))
        holders.set(name, [...(holders.get(name) ?? []), album])
      return true
    }
    const answers = await Promise.all(albums.map(album => ask(album).catch(keepsNoFiles)))
    return { holders, hasAnswered: albums.length === 0 || answers.includes(true) }
  }
  let listing: Promise<Listing> | undefined
  return () => (listing ??= list())
}
