/**
 * Encodes an album's *record*, the list of one group's files at a relay (`record.ts`), as JSON.
 * Adding a photo must not rewrite the entries of ten thousand other photos. So most entries are in
 * a snapshot, the *base*, and the *head* has only the entries that differ from the base.
 */
import { encodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import { assert } from '../../dynamo/core/errors.ts'
import type { AlbumRecord, FileEntry, UploadEntry } from './record.ts'

const format = 1

export interface Base {
  /**
   * The unique id of the base's object in the bucket. It is `undefined` for the empty base, which
   * has no object.
   */
  readonly stamp: string | undefined
  readonly files: AlbumRecord['files']
}

export const emptyBase: Base = { stamp: undefined, files: new Map() }

/** `null` removes a file of the base. */
type Change = readonly [name: string, file: FileEntry | null]

interface HeadFields extends Omit<AlbumRecord, 'files' | 'uploads' | 'borrowers'> {
  readonly format: number
  readonly base: string | undefined
  readonly changes: readonly Change[]
  readonly uploads: readonly (readonly [string, UploadEntry])[]
  readonly borrowers: readonly (readonly [string, number])[]
}

/**
 * Caches the result of `changesSince` for each map of files. An upload stores the record twice:
 * when it begins, and when its file is complete. The first time, only `uploads` has changed and the
 * map of files is the same object, so the files need not be compared with the base again.
 */
const knownChanges = new WeakMap<AlbumRecord['files'], { base: Base; changes: readonly Change[] }>()

export function changesSince(base: Base, { files }: AlbumRecord): readonly Change[] {
  const known = knownChanges.get(files)
  if (known?.base === base) return known.changes
  const changes: Change[] = []
  for (const name of base.files.keys()) if (!files.has(name)) changes.push([name, null])
  for (const [name, file] of files) if (base.files.get(name) !== file) changes.push([name, file])
  knownChanges.set(files, { base, changes })
  return changes
}

export function encodeHead(record: AlbumRecord, base: Base): Uint8Array {
  const { version, statement, isErased, orphanedMs } = record
  const fields: HeadFields = {
    format,
    version,
    statement,
    isErased,
    orphanedMs,
    base: base.stamp,
    changes: changesSince(base, record),
    uploads: [...record.uploads],
    borrowers: [...record.borrowers]
  }
  return encodeUtf8(JSON.stringify(fields))
}

export const encodeBase = ({ files }: Base): Uint8Array => encodeUtf8(JSON.stringify([...files]))

/** Resolves to `undefined` if the head or its base is missing or damaged. */
export async function decodeRecord(
  head: Uint8Array | undefined,
  readBase: (stamp: string) => Promise<Uint8Array | undefined>
): Promise<{ readonly record: AlbumRecord; readonly base: Base } | undefined> {
  const fields = parsed(head) as HeadFields | undefined
  if (fields === undefined) return undefined
  assert(fields.format === format, 'no later release has written this album')
  const { version, statement, isErased, orphanedMs, base: stamp } = fields
  const entries = stamp === undefined ? [] : parsed(await readBase(stamp))
  if (entries === undefined) return undefined
  const base = { stamp, files: new Map(entries as readonly (readonly [string, FileEntry])[]) }
  const files = new Map(base.files)
  for (const [name, file] of fields.changes)
    if (file === null) files.delete(name)
    else files.set(name, file)
  const uploads = new Map(fields.uploads)
  const borrowers = new Map(fields.borrowers)
  return { record: { version, statement, isErased, orphanedMs, files, uploads, borrowers }, base }
}

function parsed(bytes: Uint8Array | undefined): unknown {
  try {
    return JSON.parse(new TextDecoder().decode(bytes))
  } catch {
    return undefined
  }
}
