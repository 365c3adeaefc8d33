/**
 * Reads a whole *mailbox*, the encrypted log of a group's data at a relay, into a *snapshot* in
 * memory. When Ada opens an invite link for the first time, her page shows the data from the
 * snapshot, while the peer's code still loads (`peer/tabs/first-visit.ts`).
 *
 * The files of the log are *segments*, and `names` lists them, oldest first. Several may have an
 * *entry* for the same key, and only the newest of those counts. A snapshot has no history, so
 * its read skips the segments that have nothing else.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { position } from '../../../dynamo/core/ring/position.ts'
import type { WholeRecord } from '../../../dynamo/core/versions/record.ts'
import { decodeEntryFields, type EntryFields } from '../format/entry-fields.ts'
import { olderSegments } from '../format/history-segments.ts'
import { isHistoryKey } from '../../support/history-lists.ts'
import { segmentBytesOf } from '../../../relay-formats/listing.ts'
import { SegmentReader, type SegmentSource } from './segment-reader.ts'

/**
 * The limits of a snapshot. The page can store a user's edit only after the snapshot is read, which
 * must therefore be quick. A larger mailbox gets no snapshot: the peer downloads it into its
 * replica.
 */
const snapshotMax = { listedBytes: 8 * 2 ** 20, decodedBytes: 32 * 2 ** 20, keys: 20_000 } as const
const guessedBytesMax = 8 * 1024

export interface Snapshot {
  /** The newest record of each key, by the key as a string. Tombstones are among them. */
  readonly records: ReadonlyMap<string, WholeRecord>
  /** False while the mailbox still lacks some of the group's data, as during its first upload. */
  readonly isWhole: boolean
}

/** `undefined` for a mailbox that is empty or too large. Rejects unless all of it is authentic. */
export async function readSnapshot(
  source: SegmentSource,
  names: readonly string[]
): Promise<Snapshot | undefined> {
  let decodedBytes = 0
  const reader = new SegmentReader(source, names, encoded => {
    decodedBytes += encoded.length
    return decodeEntryFields(encoded)
  })
  const listedBytes = names.reduce((sum, name) => sum + segmentBytesOf(name), 0)
  if (listedBytes > snapshotMax.listedBytes) return undefined
  const headName = names.at(-1)
  if (headName === undefined) return undefined
  // A small segment costs less than a further round trip, even if it turns out to be a history's.
  reader.readAhead(
    names.toReversed().filter(name => name === headName || segmentBytesOf(name) <= guessedBytesMax)
  )
  const head = await reader.read(headName)
  const live = new LiveRecords()
  const newestFirst = [headName, ...olderSegments(names, head.historyBits).others]
  for (const [index, name] of newestFirst.entries()) {
    reader.readAhead(newestFirst.slice(Math.max(index, 1)))
    const { entries } = name === headName ? head : await reader.read(name)
    for (const entry of entries) live.addUnlessShadowed(entry)
    if (live.records.size > snapshotMax.keys || decodedBytes > snapshotMax.decodedBytes)
      return undefined
  }
  // The newest segment's summary describes the whole mailbox. Its `awaited` is set while the
  // mailbox's data is incomplete.
  const isWhole = head.summary.source.awaited === undefined
  return live.records.size === 0 ? undefined : { records: live.records, isWhole }
}

/** Takes the entries newest first, because the newest entry of a key shadows the older ones. */
class LiveRecords {
  readonly records = new Map<string, WholeRecord>()
  /** The ring positions of deleted keys of which only graves are left. A grave stores no key. */
  readonly #graves = new Set<string>()

  addUnlessShadowed(entry: EntryFields): void {
    if (entry.key === undefined) return void this.#graves.add(toMapKey(entry.place))
    if (isHistoryKey(entry.key)) return
    const name = toMapKey(entry.key)
    const isReaped = this.#graves.size > 0 && this.#graves.has(toMapKey(position(entry.key)))
    if (!isReaped && !this.records.has(name)) this.records.set(name, entry.record)
  }
}
