/**
 * Reads the write-ahead log, which may have megabytes. A page reads it to draw early, and its engine
 * does a moment later. An entry never changes, so the two share a reader that fetches each one once.
 */
import { equalBytes } from '../../core/bytes/bytes.ts'
import { unpack, type Packed } from './packed-rows.ts'
import { reading, resultOf } from './requests.ts'

/** The entries by their numbers, in order; `undefined` for a damaged one. */
export type LogEntries = ReadonlyMap<number, Packed | undefined>

interface KnownLog {
  readonly entries: LogEntries
  /** The last entry. While it is stored with these bytes, the database is still the same one. */
  readonly lastNumber: number
  readonly lastRecord: Uint8Array
}

export class LogReader {
  #known: KnownLog | undefined

  async read(connection: IDBDatabase): Promise<LogEntries> {
    const known = this.#known
    const [numbers, records, first = 0] = await reading(connection, ['log', 'meta'], of =>
      Promise.all([
        resultOf(of.objectStore('log').getAllKeys()) as Promise<number[]>,
        resultOf(
          of.objectStore('log').getAll(IDBKeyRange.lowerBound(known?.lastNumber ?? 0))
        ) as Promise<Uint8Array[]>,
        resultOf<unknown>(of.objectStore('meta').get('first'))
      ])
    )
    const fetched = new Map(records.map((record, at) => [numbers.at(at - records.length), record]))
    const entries = new Map(
      numbers
        // An entry in front of the first is from an opener that had been replaced. It was never
        // acknowledged.
        .filter(number => number >= Number(first))
        .map(number => [
          number,
          fetched.has(number) ? unpack(fetched.get(number)) : known?.entries.get(number)
        ])
    )
    const isSound = ![...entries.values()].includes(undefined)
    const [lastNumber, lastRecord] = [numbers.at(-1), records.at(-1)]
    this.#known = undefined
    // An opener drops a damaged entry for good, so only the disk may call one damaged.
    if (
      known !== undefined &&
      !(isSound && isSame(fetched.get(known.lastNumber), known.lastRecord))
    )
      return this.read(connection)
    if (isSound && lastNumber !== undefined && lastRecord !== undefined)
      this.#known = { entries, lastNumber, lastRecord }
    return entries
  }
}

function isSame(record: unknown, known: Uint8Array): boolean {
  return record instanceof Uint8Array && equalBytes(record, known)
}
