/**
 * Decides which of a group's files are still in use, for their garbage collection. It runs on a
 * member's device, for `sweeper.ts`. A relay cannot read the entries, so the member sends it a
 * *statement*: the list of files to keep in the group's *album*, which is its file store there. A
 * file that is left out is *released*. The relay *marks* that file for deletion, and deletes it
 * after a grace period.
 *
 * The app's function `needed` names the files that its entries refer to, but that is not enough.
 * Ada's app is a version behind, and does not know the collection in which Ben has just stored a
 * receipt. Her statement must not release it. So the list has:
 * 1. the files that `needed` names;
 * 2. the files that a search of all stored values finds (`stored-references.ts`);
 * 3. the albums' other files, unless there is evidence that their reference has gone
 *    (`releaseTest`).
 *
 * That evidence is in the device's *memory* (`file-memory.ts`), which has two sets. The *named*
 * files are those that `needed` has once named on this device: if it stops naming one, the
 * reference was deleted. The *unexplained* files were in an album before this device first looked,
 * and it has never seen a reference to them: their entries may still be on their way.
 *
 * A *history record* is the signed account of one change (`groups/history/`). If it mentions the
 * photo of an entry that has since been deleted, that photo must stay. `needed` does not read
 * history records, so only the search finds such a photo. In most functions below, the variable
 * `needed` is the set of files that the app's function has named. `relay/albums/README.md` has all
 * rules.
 */
import type { Album } from '../../relay-formats/album-port.ts'
import { digestOfNames, type AlbumState } from '../../relay-formats/album.ts'
import type { Peer } from '../../store/api/peer.ts'
import { emptyReadLog } from '../../store/support/read-log.ts'
import type { ChangeMemory, FileMemory, NamedFiles } from './file-memory.ts'
import { neededFiles, readAlone } from './needed-files.ts'
import { sourcesIn, storedReferences, type StoredReferences } from './stored-references.ts'
import type { GroupFilesOptions } from './types.ts'

export interface KeptFilesDependencies {
  readonly peer: Peer
  readonly needed: GroupFilesOptions['needed']
  /**
   * True if the group began on this device, so that its replica has seen the group from the start.
   */
  readonly isFounder: boolean
  readonly changeMemory: ChangeMemory
  readonly warn: (message: string, error: unknown) => void
}

export interface RelayAlbum {
  readonly relay: string
  readonly album: Album
}

/**
 * An album that has answered. Its `state` has a `digest`, which is a hash of the names of its
 * unmarked files, and `isDue`, which says that the grace period of a marked file has ended.
 */
export interface SeenAlbum extends RelayAlbum {
  readonly state: AlbumState
}

export interface KeptFiles {
  readonly names: readonly string[]
  /** True if some values could not be searched, so they may refer to files that `names` lacks. */
  readonly mayLackNames: boolean
}

/**
 * Returns the files that these albums must keep. `mode` is one of:
 * - `'sweep'` skips the search of all stored values if there is nothing to release. That is so if
 *   the albums keep only the files that `needed` names, and those that the last search has found in
 *   history records that still exist.
 * - `'always search'` never skips the search.
 * - `'trust needed'` searches too, and then releases each file that neither `needed` nor the search
 *   has named, without `releaseTest`. The app vouches that `needed` covers the values that cannot
 *   be searched.
 */
export async function keptFiles(
  dependencies: KeptFilesDependencies,
  albums: readonly SeenAlbum[],
  mode: 'sweep' | 'always search' | 'trust needed',
  signal: AbortSignal
): Promise<KeptFiles> {
  const { peer, warn } = dependencies
  const { needed, sources, losers, isComplete } = await askApp(dependencies, signal)
  const unchanged = mode === 'sweep' && (await unchangedFiles(dependencies, albums, needed, signal))
  if (unchanged) {
    await remember(dependencies, { albums, needed, sources })
    return { names: unchanged, mayLackNames: false }
  }
  const contents = await Promise.all(albums.map(album => contentOf(album, needed, signal)))
  const listed = new Set(contents.flatMap(content => content.listed))
  const found = await readAlone(peer, () => storedReferences(peer, listed, losers, signal)).catch(
    (error: unknown) => {
      signal.throwIfAborted()
      warn('no file is deleted, because the entries cannot be searched', error)
      return undefined
    }
  )
  // The peer may have stopped because the group was deleted from this device. `remember` would then
  // store that group's memory again.
  signal.throwIfAborted()
  const memory = await remember(dependencies, {
    albums,
    needed,
    sources,
    contents,
    found
  })
  let isReleased: (name: string) => boolean = () => false
  if (isComplete && found !== undefined)
    isReleased = mode === 'trust needed' ? () => true : releaseTest(memory, found, sources)
  const inDoubt = contents.flatMap(({ unreleased }) => unreleased).filter(name => !isReleased(name))
  return {
    names: [...new Set([...needed, ...(found?.names ?? []), ...inDoubt])],
    mayLackNames: found === undefined || found.opaqueSources.size > 0
  }
}

/**
 * Returns the test of whether a file may go, given that neither `needed` nor the search has found a
 * reference to it. A *source* is a list or a key, and is *opaque* if it cannot be searched, as when
 * its values are encrypted.
 */
function releaseTest(
  memory: FileMemory,
  { opaqueSources, hasOpaqueRecords }: StoredReferences,
  sourcesOfNeeded: ReadonlySet<string>
): (name: string) => boolean {
  // `needed` does not cover a history, so a record that cannot be read may refer to any file.
  if (hasOpaqueRecords) return () => false
  if (opaqueSources.size === 0) {
    // Every value was searched. Only a file whose entry may have yet to arrive must stay.
    const unexplained = new Set(memory.unexplained)
    return name => !unexplained.has(name)
  }
  // An opaque value may hide a reference, so a file can go only if `needed` once named it, and no
  // longer does. Even that can mislead. Ada's new app version has named a photo from an encrypted
  // list, and she then opens an older version, whose `needed` does not read that list. The photo is
  // no longer named, although its entry exists. So the memory also has the sources that `needed`
  // had read when it named a file. The file may go only if this call of `needed` has read all the
  // opaque ones among them again.
  const isUnread = (source: string): boolean =>
    opaqueSources.has(source) && !sourcesOfNeeded.has(source)
  const onceNamed = new Set(filesOf(memory.named.filter(({ sources }) => !sources.some(isUnread))))
  return name => onceNamed.has(name)
}

/**
 * The shortcut that spares a sweep the search. Returns the needed files and those that the last
 * search has found in history records, if the albums keep exactly these, or only the needed ones.
 * Resolves to `undefined` if a search is necessary.
 */
async function unchangedFiles(
  { peer, changeMemory }: KeptFilesDependencies,
  albums: readonly SeenAlbum[],
  needed: ReadonlySet<string>,
  signal: AbortSignal
): Promise<readonly string[] | undefined> {
  if (albums.some(({ state }) => state.isDue)) return undefined
  const empty: FileMemory = { replicaId: peer.replicaId, relays: [], named: [], unexplained: [] }
  const { named, recordKeys = {} } = await changeMemory(stored => stored ?? empty).catch(
    () => empty
  )
  const recorded = Object.entries(recordKeys).filter(([name]) => !needed.has(name))
  const names = new Set([...needed, ...recorded.map(([name]) => name)])
  // Ada has deleted her only photo, and the relay has then lost its disk. The empty album fits
  // `needed`, but the photo may be in the bin. So a new album must have all that was once named.
  const hasNewAlbum = albums.some(({ state }) => state.version === '')
  const areKept = (files: ReadonlySet<string>): boolean => {
    if (hasNewAlbum && filesOf(named).some(name => !files.has(name))) return false
    const digest = digestOfNames(files)
    return albums.every(({ state }) => state.digest === digest)
  }
  if (![needed, names].some(areKept)) return undefined
  // A record never changes. So it keeps its files until it has expired or was erased.
  return readAlone(peer, async () => {
    for (const [, key] of recorded)
      if ((await peer.get(key, { r: 1, signal })).values.length === 0) return undefined
    return [...names]
  })
}

const filesOf = (named: readonly NamedFiles[]): string[] => named.flatMap(({ files }) => files)

interface AppAnswer {
  readonly needed: ReadonlySet<string>
  /** The lists and keys that `needed` has read. */
  readonly sources: ReadonlySet<string>
  /**
   * The values that have lost a conflict, in the entries that `needed` has read. The app has
   * decrypted them, so they can be searched for references even if the stored values cannot.
   */
  readonly losers: readonly unknown[]
  /** False if `needed` failed, or met a value that it could not read. */
  readonly isComplete: boolean
}

/** Calls the option `needed`. */
async function askApp(
  { peer, needed, warn }: KeptFilesDependencies,
  signal: AbortSignal
): Promise<AppAnswer> {
  const { files, problem, log } = await neededFiles(needed, peer).catch((error: unknown) => ({
    files: new Map<string, never>(),
    problem: error,
    log: emptyReadLog()
  }))
  signal.throwIfAborted()
  if (problem !== undefined)
    warn('no file is deleted, because the option needed has failed', problem)
  return {
    needed: new Set(files.keys()),
    sources: sourcesIn(log),
    losers: log.losers,
    isComplete: problem === undefined && !log.hasUnreadable
  }
}

interface AlbumContent {
  readonly relay: string
  /** All files of the album, also those that are marked. */
  readonly listed: readonly string[]
  /** The files that no member is known to have released. */
  readonly unreleased: readonly string[]
}

const namesIn = ({ listed, unreleased }: AlbumContent): string[] => [...listed, ...unreleased]

/**
 * Reads which files an album has, and which of them are still unreleased.
 *
 * An album may have files that the last statement does not name. Either Ben has released such a
 * file, and it is marked for deletion, or Ada has uploaded it since. A new statement must keep
 * Ada's file, and should not revive Ben's. But the relay's listing does not say which files are
 * marked. The only clue is the album's digest, which is a hash of the unmarked files' names. If the
 * digest proves that all the extra files are marked, they stay released. If not, they all count as
 * unreleased, which is the safe choice.
 */
async function contentOf(
  { relay, album, state }: SeenAlbum,
  needed: ReadonlySet<string>,
  signal: AbortSignal
): Promise<AlbumContent> {
  const [listed, last] = await Promise.all([album.names(signal), album.lastStatement(signal)])
  // A statement that erases the album leaves out every file, whether or not an entry refers to it.
  // It is therefore no evidence that a file is unused, and all listed files count as unreleased.
  if (last === undefined || last.isErased === true) return { relay, listed, unreleased: listed }
  const inLastStatement = new Set(last.needed)
  // The test tries two guesses of the unmarked files: those of the last statement, and those plus
  // the needed files that were uploaded since. If a guess has the album's digest, each other listed
  // file is marked.
  const areOthersMarked = [inLastStatement, new Set([...inLastStatement, ...needed])].some(
    known => digestOfNames(listed.filter(name => known.has(name))) === state.digest
  )
  const unreleased = areOthersMarked ? last.needed : [...last.needed, ...listed]
  return { relay, listed, unreleased }
}

interface Observation {
  readonly albums: readonly RelayAlbum[]
  readonly needed: ReadonlySet<string>
  readonly sources: ReadonlySet<string>
  /**
   * Is absent if the sweep has skipped the search (`unchangedFiles`), and so has listed no album.
   */
  readonly contents?: readonly AlbumContent[]
  readonly found?: StoredReferences | undefined
}

/**
 * Adds an observation of the albums to the device's `FileMemory`. If the disk is full, it resolves
 * to the memory that it would have stored.
 */
async function remember(
  { peer: { replicaId }, isFounder, changeMemory }: KeptFilesDependencies,
  { albums, needed, sources, contents, found }: Observation
): Promise<FileMemory> {
  let after: FileMemory | undefined
  const change = (stored: FileMemory | undefined): FileMemory => {
    // A storage that was emptied has a new replica id, and begins with no memory.
    const before = stored?.replicaId === replicaId ? stored : undefined
    const inAlbums = contents && new Set(contents.flatMap(namesIn))
    const isStillRemembered = (name: string): boolean =>
      !needed.has(name) && (inAlbums?.has(name) ?? true)
    // Each call of `needed` is remembered with the sources that it has read. A file that is named
    // again moves to the newest call, and a file that no album has any more is dropped.
    const named = [
      { files: [...needed], sources: [...sources] },
      ...(before?.named ?? []).map(earlier => ({
        ...earlier,
        files: earlier.files.filter(isStillRemembered)
      }))
    ].filter(({ files }) => files.length > 0)
    const everNamed = new Set(filesOf(named))
    // The files that an album has when this device first lists it are unexplained, until a
    // reference to them turns up. The founder has seen every entry, so nothing is unexplained for
    // her.
    const firstSeen = (contents ?? [])
      .filter(({ relay }) => !isFounder && before?.relays.includes(relay) !== true)
      .flatMap(namesIn)
    const unexplained = [...new Set([...(before?.unexplained ?? []), ...firstSeen])].filter(
      name => !everNamed.has(name) && found?.names.has(name) !== true
    )
    const relays = [...new Set([...(before?.relays ?? []), ...albums.map(({ relay }) => relay)])]
    const { recordKeys } = found ?? before ?? {}
    after = { replicaId, relays, named, unexplained, ...(recordKeys && { recordKeys }) }
    return after
  }
  return changeMemory(change).catch(() => after ?? change(undefined))
}
