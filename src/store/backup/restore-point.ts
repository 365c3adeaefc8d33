/**
 * Point-in-time recovery: the state of all streams of a bucket at one time, read as the blocks of
 * an ordinary backup and a list of files. The streams of several servers merge as replicas do.
 *
 * A *stream* is the log of one server: snapshots of its rows, and *segments* with the commits since
 * (`README.md`). A `Replay` computes one stream's rows at the wanted time (`replay.ts`). A *gap* is
 * a period whose commits the bucket may lack. A *grave* is the record that outlasts a
 * garbage-collected tombstone. Writes that it covers are *buried*, and are not restored.
 */
import type { ReplicaPolicy } from '../extension/policy.ts'
import { fromMapKey, toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import {
  backupBlockBytes,
  backupBlockCopiesMax,
  partBytesMaxDefault
} from '../../dynamo/core/limits.ts'
import { recordBytesGuess } from '../../dynamo/core/versions/record-writing.ts'
import { missingParts } from '../../dynamo/core/versions/record-parts.ts'
import { emptyRecord, mergeRecords, type StoredRecord } from '../../dynamo/core/versions/record.ts'
import { revocationRow } from '../../dynamo/protocol/access/revocations.ts'
import { decodeRow, keyOfRow } from '../../dynamo/protocol/machine/storage-layout.ts'
import { positionOf } from '../../dynamo/protocol/partition/routing.ts'
import { withoutBuried } from '../../dynamo/protocol/replica/buried-writes.ts'
import { gravesIn } from '../../dynamo/protocol/replica/grave-rows.ts'
import { valueRowsOf, withStoredValues } from '../../dynamo/protocol/replica/value-rows.ts'
import type { Grave, Revocation } from '../../dynamo/protocol/wire/messages.ts'
import type { RestoredBackup } from '../support/restore-mark.ts'
import { BackupWriter, type BackupBlock, type BackupEntry } from '../sync/device/backup-format.ts'
import { rowKinds, type Row } from './format.ts'
import { endsOf, type ListedStream } from './listing.ts'
import type { Origin, StreamEnds } from './checkpoint.ts'
import { damage, Replay, timeText, type RestoreOptions } from './replay.ts'

export class RestorePoint {
  /** All commits up to this time are in it. */
  readonly atMs: number
  /** The oldest restore point that the bucket has. */
  readonly oldestMs: number
  /**
   * For a restore of the latest state, this is `ends`, which says how far each stream was read. It
   * is `'chosen'` if the caller has asked for a certain time.
   */
  readonly origin: Origin
  /** The number of the last segment of each stream. */
  readonly ends: StreamEnds
  /**
   * The rows of files, by their keys. This map and `copies` are complete once the blocks have been
   * read.
   */
  readonly files: Map<string, { readonly stream: number; readonly value: Uint8Array }> = new Map()
  copies = 0
  readonly #options: RestoreOptions
  /**
   * One replay for each stream, the newest first. So the graves of the live servers are known
   * before the old values of a dead server are read.
   */
  readonly #replays: readonly Replay[]
  /**
   * The graves of all streams, by position on the ring. The stream of a server that died last week
   * still has values that the others have deleted since. Their graves keep those values from being
   * restored.
   */
  readonly #graves = new Map<string, StoredRecord>()

  /**
   * Finds the restore point, or returns `undefined` for a bucket without a stream. Throws
   * `ERR_BACKUP_CORRUPT` and `ERR_NOT_FOUND`.
   */
  static async read(options: RestoreOptions): Promise<RestorePoint | undefined> {
    const streams = await options.sealed.streams()
    if (streams.length === 0) return undefined
    const replays: Replay[] = []
    for (const stream of streams) {
      const replay = await replayOf(options, stream)
      if (replay !== undefined) replays.push(replay)
    }
    if (replays.length === 0) throw tooEarlyError(options, streams)
    return new RestorePoint(options, streams, replays)
  }

  private constructor(
    options: RestoreOptions,
    streams: readonly ListedStream[],
    replays: readonly Replay[]
  ) {
    const timeOf = ({ reached }: Replay): number => reached?.atMs ?? 0
    this.#options = options
    this.#replays = replays.toSorted((one, other) => timeOf(other) - timeOf(one))
    this.atMs = Math.max(...replays.map(timeOf))
    this.oldestMs = oldestMsOf(streams)
    this.ends = endsOf(streams)
    this.origin = options.atMs === undefined ? this.ends : 'chosen'
  }

  /**
   * What a server stores about this restore (`markRestored`). Read it only after the blocks, since
   * reading those can reveal a gap. Writes after `backupAtMs` may be lost, so devices check what
   * they have written since then. `isEndOfStream` is true for a restore of the latest state that
   * has met no gap.
   */
  get mark(): RestoredBackup {
    const times = this.#replays.flatMap(({ reached, gapAtMs }) => [reached?.atMs ?? 0, gapAtMs])
    const isWhole = this.#replays.every(({ gapAtMs }) => gapAtMs === Infinity)
    return { backupAtMs: Math.min(...times), isEndOfStream: isWhole && this.origin !== 'chosen' }
  }

  get servers(): number {
    return this.#replays.length
  }

  /**
   * Yields the blocks, and can be read only once. They have each server's copy of a key, which the
   * reader merges.
   */
  async *blocks(isWanted: (key: string) => boolean = () => true): AsyncGenerator<BackupBlock> {
    const block = new OpenBlock()
    for (const replay of this.#replays)
      for await (const rows of replay.rows())
        for (const row of rows) {
          const [key] = row
          const filledBlocks = isWanted(key) ? this.#add(block, replay, row) : []
          for (const filled of filledBlocks) yield filled
        }
    yield* block.take()
  }

  /**
   * Like `blocks`, but a restore to an earlier time must not undo everything. If Ada has logged out
   * since that time, her login must not work again. So the policy says for each key whether it gets
   * its state at the `chosen` time, its `latest` state, or `both` merged. Revocations get both.
   * With the option `takesOldAccounts`, the keys marked `latest` get their state at the chosen time
   * instead.
   */
  async *blocksToRestore(policy: ReplicaPolicy): AsyncGenerator<BackupBlock> {
    const { sealed, newRowMap, atMs, takesOldAccounts = false } = this.#options
    const needsLatestState = (key: string): boolean =>
      atMs !== undefined && !takesOldAccounts && restorePointOf(policy, key) === 'latest'
    yield* this.blocks(key => !needsLatestState(key))
    if (atMs === undefined) return
    // The keys that need their latest state come from a second restore point, at the end of the
    // streams.
    let isWhole = true
    const gap = (): void => void (isWhole = false)
    const last = await RestorePoint.read({ sealed, newRowMap, skipsDamage: true, gap })
    yield* (
      last?.blocks(key => needsLatestState(key) || restorePointOf(policy, key) === 'both') ?? []
    )
    if (isWhole) return
    this.#options.gap(
      'The later moments have a gap. Erase again whom you have erased since. Logins and passwords that were ended since may work again.'
    )
    // The latest state may lack some of those keys, such as accounts. So their state at the chosen
    // time is restored too.
    yield* (await RestorePoint.read({ ...this.#options, gap }))?.blocks(needsLatestState) ?? []
  }

  /** The bytes of a backup file. */
  async *asBackup(cluster: string, blocks: AsyncIterable<BackupBlock>): AsyncGenerator<Uint8Array> {
    const writer = new BackupWriter()
    // The segments have no cluster time, so only the wall clock tells this backup's age.
    yield writer.head({ cluster, wallMs: this.atMs, clusterMs: this.atMs, copies: 0 })
    for await (const { entries, ...others } of blocks) yield writer.block(entries, others)
    yield writer.block([])
  }

  /** Yields the blocks that the row has filled. */
  *#add(block: OpenBlock, replay: Replay, [name, value]: Row): Iterable<BackupBlock> {
    if (name.startsWith(rowKinds.record)) {
      this.copies++
      const key = keyOfRow(fromMapKey(name))
      for (const entry of entriesOf(replay, key, this.#unburied(key, decodeRow(value).record))) {
        block.entries.push(entry)
        yield* block.grownBy(recordBytesGuess(entry.record))
      }
    } else if (name.startsWith(rowKinds.file)) {
      if (!this.files.has(name))
        this.files.set(name, { stream: replay.id, value: new Uint8Array(value) })
    } else {
      if (name.startsWith(rowKinds.grave)) block.graves.push(...this.#rememberGraves([name, value]))
      else block.revocations.push(...[revocationRow.decode(value) ?? []].flat())
      yield* block.grownBy(value.length)
    }
  }

  /** Returns a row's graves. They are remembered only if they can bury another server's writes. */
  #rememberGraves([name, value]: Row): readonly Grave[] {
    const graves = gravesIn([{ key: fromMapKey(name), value }])
    for (const { place, record } of this.servers > 1 ? graves : []) {
      const position = toMapKey(place)
      this.#graves.set(position, mergeRecords(this.#graves.get(position) ?? emptyRecord, record))
    }
    return graves
  }

  #unburied(key: Uint8Array, record: StoredRecord): StoredRecord {
    const grave = this.#graves.size > 0 && this.#graves.get(toMapKey(positionOf(key)))
    const rest = grave ? withoutBuried(record, [grave]) : record
    return rest.siblings.length === 0 ? emptyRecord : rest
  }
}

/**
 * The block that is being filled. `grownBy` and `take` return it in a list, which is empty while
 * there is no block to yield.
 */
class OpenBlock {
  readonly entries: BackupEntry[] = []
  readonly revocations: Revocation[] = []
  readonly graves: Grave[] = []
  #bytes = 0

  get #count(): number {
    return this.entries.length + this.revocations.length + this.graves.length
  }

  grownBy(bytes: number): readonly BackupBlock[] {
    this.#bytes += bytes
    return this.#count < backupBlockCopiesMax && this.#bytes < backupBlockBytes ? [] : this.take()
  }

  take(): readonly BackupBlock[] {
    if (this.#count === 0) return []
    this.#bytes = 0
    const entries = this.entries.splice(0)
    const graves = this.graves.splice(0)
    return [{ entries, graves, revocations: this.revocations.splice(0) }]
  }
}

function entriesOf(replay: Replay, key: Uint8Array, stored: StoredRecord): readonly BackupEntry[] {
  const values = valueRowsOf(key, stored).map(name => replay.valueAt(toMapKey(name)))
  const whole = values.length === 0 ? stored : withStoredValues(stored, values)
  return missingParts(whole, emptyRecord, partBytesMaxDefault, Infinity).map(
    ({ record }, index) => ({ key, record, kind: 'replica', isContinued: index > 0 })
  )
}

/**
 * Prepares the replay of a stream. Returns `undefined` if the stream had not begun at the wanted
 * time, or had been *retired*, which means that it was given up and restores ignore it.
 */
async function replayOf(
  options: RestoreOptions,
  stream: ListedStream
): Promise<Replay | undefined> {
  const { sealed, atMs = Infinity, gap } = options
  const head = await sealed.lastHead(stream)
  if (head?.mark === 'retired' && head.atMs <= atMs) return undefined
  // Snapshots are listed in the order of their making. If the server has restarted with a clock
  // that was behind, that is not the order of their times, so a search by time sorts them.
  const snapshots =
    atMs === Infinity
      ? stream.snapshots
      : stream.snapshots.toSorted((one, other) => one.atMs - other.atMs)
  const snapshot = snapshots.findLast(one => one.atMs <= atMs)
  if (snapshot !== undefined) {
    const replay = new Replay(options, stream, snapshot)
    await replay.readSegments()
    return replay
  }
  // No snapshot is old enough. That is harmless if the stream began later, but not if its old
  // snapshots were deleted (*pruned*). A stream with no snapshot at all is damaged, unless its last
  // segment says that it never had one (`hasBase`).
  if (stream.snapshots.length > 0) {
    if (isPruned(stream)) throw tooEarlyError(options, [stream])
  } else if (head?.hasBase === false)
    gap(`The server ${head.holder} has never sent all its data, so its stream was left out.`)
  else damage(options, `The base of streams/${stream.id}`)
  return undefined
}

/** True if the stream no longer has its first segment. */
function isPruned({ spans }: ListedStream): boolean {
  return spans[0]?.first !== 1
}

/**
 * The time of the oldest restore point. A stream that was pruned limits that time. A stream that
 * merely began later does not.
 */
function oldestMsOf(streams: readonly ListedStream[]): number {
  const startsOf = (some: readonly ListedStream[]): number[] =>
    some.flatMap(({ snapshots }) => snapshots[0]?.atMs ?? [])
  const pruned = streams.filter(isPruned)
  return Math.max(Math.min(...startsOf(streams)), ...startsOf(pruned))
}

function tooEarlyError({ sealed }: RestoreOptions, streams: readonly ListedStream[]): StoreError {
  const { location } = sealed.bucket
  const firstMs = oldestMsOf(streams)
  return new StoreError(
    'ERR_NOT_FOUND',
    firstMs === Infinity
      ? `The backup in ${location} has no whole copy of the data. If its server runs, wait for it. ` +
          'Otherwise restore a file, or name an empty place in DYNAMESH_BACKUP to begin without data.'
      : `The backup in ${location} goes back to ${timeText(firstMs)}. Name that time or a later one.`
  )
}

function restorePointOf(
  policy: ReplicaPolicy,
  row: string
): ReturnType<ReplicaPolicy['restorePointOf']> {
  if (row.startsWith(rowKinds.record)) return policy.restorePointOf(keyOfRow(fromMapKey(row)))
  return row.startsWith(rowKinds.revocation) ? 'both' : 'chosen'
}
