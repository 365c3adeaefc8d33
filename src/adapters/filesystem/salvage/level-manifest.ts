/**
 * Reads a manifest of LevelDB, which says which tables and write-ahead logs a database consists of.
 *
 * A manifest is a sequence of changes, stored in the same file format as a write-ahead log
 * (`level-log.ts`). Each change is a list of tags with their values (`db/version_edit.cc` of
 * LevelDB).
 */
import { FieldReader } from './level-fields.ts'
import { endsAt, logBlockBytes, readRun } from './level-log.ts'

const Tag = {
  comparator: 1,
  log: 2,
  nextFile: 3,
  lastSequence: 4,
  compactPointer: 5,
  deletedTable: 6,
  newTable: 7,
  previousLog: 9
} as const

/** What a database consists of. */
export interface Manifest {
  /** The size of each table in bytes, by the table's file number. */
  readonly tables: ReadonlyMap<number, number>
  /** The file number of the first write-ahead log that is still needed, or 0 for none. */
  readonly log: number
  /** The offset in the manifest's file up to which it was read. */
  readonly end: number
}

/** Returns the offset of the block that holds the first change that `before` does not include. */
export function unreadFrom(before: Manifest | undefined): number {
  return before === undefined ? 0 : before.end - (before.end % logBlockBytes)
}

/**
 * Parses a manifest, or returns `undefined` if it is damaged. A torn last record, left by a crash, is
 * ignored. A manifest grows while its database is open, so it can be read incrementally: `before` is
 * the result of the previous call, and `bytes` begin at `unreadFrom(before)`.
 */
export function readManifest(bytes: Buffer, before?: Manifest): Manifest | undefined {
  const { bodies, end, stop } = readRun(bytes, (before?.end ?? 0) % logBlockBytes)
  return endsAt(bytes, stop) ? applyEdits(before, bodies, unreadFrom(before) + end) : undefined
}

/** Applies the changes in `bodies` to `before`. Returns `undefined` if a change is malformed. */
function applyEdits(
  before: Manifest | undefined,
  bodies: readonly Buffer[],
  end: number
): Manifest | undefined {
  const tables = new Map(before?.tables)
  let log = before?.log
  for (const body of bodies) {
    const edit = new FieldReader(body)
    while (!edit.isAtEnd) {
      const tag = edit.number()
      if (tag === Tag.log) log = edit.number()
      else if (tag === Tag.deletedTable) {
        // The fields are the level and the file number.
        const [, number] = edit.numbers(2)
        tables.delete(number)
      } else if (tag === Tag.newTable) {
        // The fields are the level, the file number, the size, and the smallest and largest key.
        const [, number, size] = edit.numbers(3)
        tables.set(number, size)
        edit.skipText()
        edit.skipText()
      } else if (tag === Tag.nextFile || tag === Tag.lastSequence || tag === Tag.previousLog)
        edit.number()
      else if (tag === Tag.comparator) edit.skipText()
      else if (tag === Tag.compactPointer) {
        edit.number()
        edit.skipText()
      } else return undefined
    }
    if (edit.isCut) return undefined
  }
  return log === undefined ? undefined : { tables, log, end }
}
