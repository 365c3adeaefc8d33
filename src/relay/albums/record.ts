/**
 * An *album* holds one group's files at a relay, and its *record* is all that the relay knows of
 * it, apart from the files' bytes. A *stamp* is the unique, ascending id of an object in the bucket
 * (`objects.ts`). A *statement* is a member's list of the files that are still needed
 * (`statement-rule.ts`). A file that a statement leaves out is *marked*, and is deleted after a
 * grace period.
 *
 * A group that replaces its link gets a new album, which does not copy the files, but reads their
 * bytes from the old album. The new album is then a *borrower* of the old one, and each time that
 * it borrows files is a *loan* (`sharing.ts`).
 */

/** A file has either `stamp` or `home`. */
export interface FileEntry {
  /** Names the chunks of a file whose bytes this album stores itself. */
  readonly stamp?: string
  /** The id of the album that stores the bytes of a borrowed file. */
  readonly home?: string
  /** The file's *mark*: the time of the first statement that no longer needed the file. */
  readonly markedMs?: number | undefined
  /** The album has deleted the file, and keeps its bytes only because a borrower may read them. */
  readonly isDeleted?: true
}

export interface UploadEntry {
  readonly stamp: string
  /** The time of the upload's latest part, to within a day. */
  readonly touchedMs: number
}

export interface AlbumRecord {
  /** Changes with each statement. It is the condition of the next statement's compare-and-swap. */
  readonly version: string
  /** The stamp and the size of the object in the bucket that holds the latest statement. */
  readonly statement: { readonly stamp: string; readonly bytes: number } | undefined
  /** True if the group's link was replaced. All files are then deleted after their grace period. */
  readonly isErased: boolean
  /** The files, by their names. */
  readonly files: ReadonlyMap<string, FileEntry>
  /** The unfinished uploads, by the names of their files, oldest first. */
  readonly uploads: ReadonlyMap<string, UploadEntry>
  /** For each album that may read this album's bytes, the time of its latest loan. */
  readonly borrowers: ReadonlyMap<string, number>
  /**
   * Each album belongs to the mailbox that has its group's entries. This is the time at which the
   * relay first found that mailbox missing.
   */
  readonly orphanedMs: number | undefined
}

export const emptyRecord: AlbumRecord = {
  version: '',
  statement: undefined,
  isErased: false,
  files: new Map(),
  uploads: new Map(),
  borrowers: new Map(),
  orphanedMs: undefined
}

/** True for a file that members can download, whether or not it is marked. */
export const isListed = (file: FileEntry | undefined): file is FileEntry =>
  file !== undefined && file.isDeleted !== true

export const isUnmarked = (file: FileEntry | undefined): boolean =>
  isListed(file) && file.markedMs === undefined

/** Returns an entry for the same bytes that is neither marked nor deleted. */
export const revived = ({ stamp, home }: FileEntry): FileEntry => ({
  ...(stamp !== undefined && { stamp }),
  ...(home !== undefined && { home })
})

export function namesWhere(
  { files }: AlbumRecord,
  matches: (file: FileEntry) => boolean
): string[] {
  return [...files].filter(([, file]) => matches(file)).map(([name]) => name)
}

export function filtered<Value>(
  map: ReadonlyMap<string, Value>,
  keeps: (value: Value, key: string) => boolean
): Map<string, Value> {
  return new Map([...map].filter(([key, value]) => keeps(value, key)))
}

/**
 * Deletes these files. If the album has borrowers, a file whose bytes it stores is only flagged as
 * deleted. The bytes stay until `sharing.ts` has asked the borrowers whether they still list it.
 */
export function withDeleted(record: AlbumRecord, names: readonly string[]): AlbumRecord {
  const files = new Map(record.files)
  for (const name of names) {
    const stamp = files.get(name)?.stamp
    if (stamp === undefined || record.borrowers.size === 0) files.delete(name)
    else files.set(name, { stamp, isDeleted: true })
  }
  return { ...record, files }
}

/** The marked files whose grace began at `markedByMs` or earlier. */
export const dueNames = (record: AlbumRecord, markedByMs: number): string[] =>
  namesWhere(record, ({ markedMs = Infinity }) => markedMs <= markedByMs)
