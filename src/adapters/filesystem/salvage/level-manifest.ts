/**
 * Reads a manifest of LevelDB: which tables and logs a database consists of.
 *
 * It is a log of changes (see level-log.ts), each a list of tags with their values
 * (`db/version_edit.cc` of LevelDB).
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
  /** Bytes of each table by its number. */
  readonly tables: ReadonlyMap<number, number>
  /** Number of the first log that is still needed, 0 for none. */
  readonly log: number
  /** How far the file was read. */
  readonly end: number
}

/** Offset of the block that holds the first change since `before`. */
export function unreadFrom(before: Manifest | undefined): number {
  return before === undefined ? 0 : before.end - (before.end % logBlockBytes)
}

/**
 * Parses a manifest; `undefined` where it is damaged. A torn last record, left by a crash, is
 * ignored. `bytes` begin at `unreadFrom(before)`: a manifest grows as long as its database is open.
 */
export function readManifest(bytes: Buffer, before?: Manifest): Manifest | undefined {
  const { bodies, end, stop } = readRun(bytes, (before?.end ?? 0) % logBlockBytes)
  return endsAt(bytes, stop) ? changed(before, bodies, unreadFrom(before) + end) : undefined
}

function changed(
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
      else if (tag === Tag.deletedTable) tables.delete(edit.numbers(2)[1])
      else if (tag === Tag.newTable) {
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
