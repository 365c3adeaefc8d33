/**
 * Log replay for one *stream*, which is a server's log in the continuous backup (`format.ts`). It
 * gives the last snapshot before the restore point, with the later segments applied. The segments
 * are read first, so that the snapshot can be streamed.
 *
 * A *segment* has the rows that some commits have changed, and an empty value deletes its row.
 * Segments are numbered, and one object in the bucket holds a *span* of them. A segment's `mark`
 * tells of an event such as a stop or a crash. A snapshot is stored in *blocks*. It was read while
 * the segments `from` to `until` were written, so it is consistent only once those are applied.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { names, segmentName, rowKinds, type Snapshot, type Segment, type Row } from './format.ts'
import { lastSegmentOf, spanWith, type ListedStream } from './listing.ts'
import type { SealedBucket } from './sealed-bucket.ts'

/** What a replay needs of a `Map`. Its rows may come in any order. */
export interface RowMap extends Iterable<Row> {
  get(key: string): Uint8Array | undefined
  set(key: string, value: Uint8Array): unknown
  delete(key: string): unknown
  clear(): void
}

export interface RestoreOptions {
  readonly sealed: SealedBucket
  /** Where the rows of the segments wait for their snapshot. @default a `Map` */
  readonly newRowMap?: (() => RowMap) | undefined
  /** The time to restore. @default the last moment */
  readonly atMs?: number | undefined
  /**
   * If true, the app's user accounts, with their passwords and logins, are restored as of `atMs`
   * too. Otherwise their latest state is taken.
   */
  readonly takesOldAccounts?: boolean | undefined
  /** If true, the restore skips what is damaged or missing, and reports it as a gap. */
  readonly skipsDamage?: boolean | undefined
  readonly signal?: AbortSignal | undefined
  /** Called with a message for each thing that the result may lack. */
  readonly gap: (message: string) => void
}

export const timeText = (ms: number): string => new Date(ms).toISOString()

export function throwIfAborted({ signal }: RestoreOptions): void {
  if (signal?.aborted === true) throw new StoreError('ERR_ABORTED', 'Interrupted.')
}

/**
 * The first advice in a restore's errors about damage. An object that cannot be read may still be
 * intact, and an operator who skipped it at once would lose its data needlessly.
 */
export const fixCauseFirst =
  'If a warning has named a cause, such as a permission, fix that and try again.'

/**
 * Throws `ERR_BACKUP_CORRUPT`, unless the operator has accepted the gap. `goodMs` is a time before
 * the damage, which the error suggests restoring instead.
 */
export function damage(
  { sealed, skipsDamage, gap }: RestoreOptions,
  what: string,
  goodMs?: number
): void {
  const fact = `${what} is damaged or missing in ${sealed.bucket.location}.`
  if (skipsDamage === true) return gap(`${fact} It was left out.`)
  const earlier =
    goodMs === undefined ? '' : ` --at ${timeText(goodMs)} for a moment before it, or with`
  throw new StoreError(
    'ERR_BACKUP_CORRUPT',
    `${fact} ${fixCauseFirst} If the server still has its folder, restart it, and it sends a new copy. Otherwise ` +
      `run "dynamesh restore" with${earlier} --at now --skip-damaged for all that can be read.`
  )
}

export class Replay {
  /** The last segment that was read. */
  reached: Pick<Segment, 'atMs' | 'mark'> | undefined
  /** From this time on, something may be missing. */
  gapAtMs = Infinity
  readonly #options: RestoreOptions
  readonly #snapshot: Snapshot
  /** The last version of each row in the segments. */
  readonly #segmentRows: RowMap
  /** The large values of the snapshot's current record. */
  readonly #values = new Map<string, Uint8Array>()
  #stream: ListedStream
  #lastApplied: number

  constructor(options: RestoreOptions, stream: ListedStream, snapshot: Snapshot) {
    const gap = (message: string): void => {
      this.gapAtMs = Math.min(this.gapAtMs, this.reached?.atMs ?? 0)
      options.gap(message)
    }
    this.#options = { ...options, gap }
    this.#segmentRows = options.newRowMap?.() ?? new Map()
    this.#stream = stream
    this.#snapshot = snapshot
    this.#lastApplied = snapshot.from
  }

  get id(): number {
    return this.#stream.id
  }

  /**
   * Applies the segments up to the restore point. One that cannot be read is tried again after a
   * new listing, and then counts as damaged.
   */
  async readSegments(): Promise<void> {
    const { sealed } = this.#options
    const last = lastSegmentOf(this.#stream)
    // The position at which the bucket was last listed again. A second failure there is damage.
    let relistedAt: number | undefined
    while (this.#lastApplied < last) {
      throwIfAborted(this.#options)
      const outcome = await this.#readObject()
      if (outcome === 'reached') return
      if (relistedAt === this.#lastApplied) this.#skipSegment()
      else if (outcome === 'unreadable') {
        // The server may have merged this segment into another object a moment ago.
        relistedAt = this.#lastApplied
        this.#stream = (await sealed.streams()).find(({ id }) => id === this.id) ?? this.#stream
      }
    }
  }

  /** Reads on in the object that has the next segment, until the wanted moment is reached. */
  async #readObject(): Promise<'read' | 'reached' | 'unreadable'> {
    const { sealed, atMs = Infinity } = this.#options
    const span = spanWith(this.#stream, this.#lastApplied + 1)
    if (span === undefined) return 'unreadable'
    for await (const segment of sealed.segments(this.id, span, this.#lastApplied + 1)) {
      if (segment === undefined) return 'unreadable'
      // The segments up to `until` are always applied, because the snapshot needs them.
      const isAfterSnapshot = segment.number > this.#snapshot.until
      const isTooLate = segment.atMs > atMs
      if (isAfterSnapshot && isTooLate) this.#reportSilence(segment, atMs)
      if (isAfterSnapshot && (isTooLate || !this.#continuesData(segment))) return 'reached'
      // The value is copied, because a view of its bytes would keep the whole segment in memory.
      for (const [key, value] of segment.rows) this.#segmentRows.set(key, new Uint8Array(value))
      this.#lastApplied = segment.number
      this.reached = { atMs: segment.atMs, mark: segment.mark }
      if (segment.atMs === atMs) return 'reached'
    }
    return 'read'
  }

  /**
   * Reports a gap if the wanted time lies in a period in which the server may have taken writes,
   * and sent no segment.
   */
  #reportSilence(next: Segment, wantedMs: number): void {
    // The period lies between the last applied segment and `next`. If the last segment has the mark
    // `'stopped'`, the server has stopped cleanly there. If `next` has the mark `'late'`, the
    // server has run without the bucket during the period.
    const { atMs, mark } = this.reached ?? { ...this.#snapshot, mark: undefined }
    // A running server sends several heartbeats within each `takeoverMs`.
    const missedHeartbeats = mark !== 'stopped' && wantedMs - atMs > next.takeoverMs
    if (next.mark === 'late' || missedHeartbeats)
      this.#options.gap(
        `The backup has no moment between ${timeText(atMs)} and ${timeText(next.atMs)}: the server ` +
          'was down, or ran without the backup. This is the moment before, so the changes of that ' +
          'time are missing.'
      )
  }

  /**
   * False if the replay must end before this segment. That is so if an operator has restored other
   * data, which begins there (`'replaced'`) and has no snapshot yet. It also reports a gap if
   * commits before the segment may be missing.
   */
  #continuesData({ mark, atMs }: Segment): boolean {
    const { gap } = this.#options
    const before = this.reached ?? { ...this.#snapshot, mark: undefined }
    // `'resumed'` marks a server that has started again, or has dropped unsent rows. Unless it had
    // stopped cleanly, its last commits may be in no segment.
    const followsCrash = mark === 'resumed' && before.mark !== 'stopped'
    if (mark === 'replaced')
      gap(
        `A server began with other data at ${timeText(atMs)}, and had not sent all of them. This is ` +
          'the moment before.'
      )
    else if (mark === 'late' || followsCrash)
      gap(
        `Changes between ${timeText(before.atMs)} and ${timeText(atMs)} may be missing: the server ` +
          'had crashed or could not reach the backup, and had not caught up yet.'
      )
    return mark !== 'replaced'
  }

  /**
   * Reports the next segment as damaged, and moves past it. If its whole object is missing, the
   * replay goes on with the next object, or ends if there is none.
   */
  #skipSegment(): void {
    const next = this.#lastApplied + 1
    const span = spanWith(this.#stream, next)
    const goodMs = next > this.#snapshot.until ? this.reached?.atMs : this.#previousSnapshotMs()
    damage(this.#options, `The piece ${next} (${span?.name ?? segmentName(this.id, next)})`, goodMs)
    const later = this.#stream.spans.find(({ first }) => first > next)
    this.#lastApplied = span === undefined ? (later?.first ?? Infinity) - 1 : next
  }

  /** Returns the time of the previous snapshot, to which a restore can fall back. */
  #previousSnapshotMs(): number | undefined {
    return this.#stream.snapshots.findLast(({ from }) => from < this.#snapshot.from)?.atMs
  }

  /** A large value of the record that `rows` has just given. */
  valueAt(key: string): Uint8Array | undefined {
    const value = this.#segmentRows.get(key) ?? this.#values.get(key)
    return value?.length === 0 ? undefined : value
  }

  /**
   * Yields each row once, except for large values, which `valueAt` gives. Revocations and graves
   * (the traces of deleted keys) come before the records.
   */
  async *rows(): AsyncGenerator<Iterable<Row>> {
    const changed = this.#segmentRows
    function* ofSegments(isWanted: (key: string) => boolean): Iterable<Row> {
      for (const [key, value] of changed) if (value.length > 0 && isWanted(key)) yield [key, value]
    }
    yield ofSegments(key => !key.startsWith(rowKinds.record) && !key.startsWith(rowKinds.value))
    for await (const block of this.#blocks()) yield this.#withSegmentsApplied(block)
    yield ofSegments(key => key.startsWith(rowKinds.record))
    changed.clear()
  }

  /**
   * Yields the rows of a block, with the segments' version where there is one. A record's large
   * values come before the record, and are kept in `#values` until it has been yielded.
   */
  *#withSegmentsApplied(block: readonly Row[]): Iterable<Row> {
    for (const [key, value] of block) {
      const newer = this.#segmentRows.get(key)
      if (key.startsWith(rowKinds.value)) this.#values.set(key, value)
      else if (key.startsWith(rowKinds.record)) {
        // A newer record from the segments is yielded here, in the place of the snapshot's. It may
        // still have a large value that only the snapshot has, and `#values` holds that only now.
        const isDeleted = newer?.length === 0
        if (!isDeleted) yield [key, newer ?? value]
        if (newer !== undefined) this.#segmentRows.delete(key)
        if (this.#values.size > 0) this.#values.clear()
      } else if (newer === undefined) yield [key, value]
    }
  }

  async *#blocks(): AsyncGenerator<readonly Row[]> {
    const { sealed } = this.#options
    const { from, blocks, atMs } = this.#snapshot
    const listed = new Set(this.#stream.blocks.map(({ name }) => name))
    // If this snapshot is damaged, a time just before it selects the previous one, if there is any.
    const goodMs = this.#previousSnapshotMs() && atMs - 1
    // The server writes this object last, so it proves that the snapshot is complete.
    const end = names.snapshot(this.id, this.#snapshot)
    const proof = await sealed.bucket.read(end)
    if (!proof || !(await sealed.cipher.open(end, proof))) damage(this.#options, end, goodMs)
    let frames: Uint8Array[] = []
    for (let block = 0; block < blocks; block++) {
      throwIfAborted(this.#options)
      const name = names.blocks(this.id, from, block)
      // An object holds several blocks as frames, and is named after the first of them.
      if (listed.has(name)) frames = [...(await sealed.frames(name))]
      const opened = await sealed.openRows(name, frames.shift())
      if (opened !== undefined) yield opened.rows
      else {
        damage(this.#options, `The block ${name}`, goodMs)
        this.gapAtMs = 0
      }
    }
  }
}
