/** The slow work on a stream that a server holds: bases, merges, pruning, and a look at what is there. */
import { isStoreError, StoreError } from '../../core/errors.ts'
import { streamLogBytesMax } from '../../core/limits.ts'
import type { Storage } from '../../ports/storage.ts'
import type { StreamTimes } from '../../support/bucket.ts'
import { Alarm } from './alarm.ts'
import { deleted, names, type Row } from './format.ts'
import { takeoverShares, type Claimant, type Tip } from './holding.ts'
import { hasPieces, lastPieceOf, type Listed } from './listing.ts'
import { Merger } from './merging.ts'
import { writeNote } from './note.ts'
import type { Problems, Work } from './problems.ts'
import { pruneOthers, pruneOwn } from './pruning.ts'
import type { Sender } from './sender.ts'
import { allRows, sendBlocks } from './stored-rows.ts'

/** The files of a server. Their bytes lie beside the stream, whose rows name them. */
export interface StreamFiles {
  /** Sends all files that the bucket lacks, and gives the rows of all. */
  all(stream: number): Promise<Iterable<Row>>
  /** Deletes the bytes that no moment since `oldestMs` needs. */
  prune(oldestMs: number): Promise<void>
  readonly unsentSinceMs: number
}

export interface UpkeepParts {
  readonly claimant: Claimant
  readonly cluster: string
  readonly times: StreamTimes
  readonly storage: Storage
  readonly sender: Sender
  readonly problems: Problems
  readonly files: StreamFiles | undefined
  readonly signal: AbortSignal
  readonly damaged: (key: Uint8Array) => void
  readonly becameWhole: () => void
  readonly takenOver: () => void
}

const [hourMs, dayMs] = [3_600_000, 86_400_000]
/** With more objects of pieces after a base, a new base is sent. */
const objectsMax = 90

export class Upkeep {
  /** Since when the storage may have commits that are in no piece. The next base has them. */
  gapSinceMs: number
  readonly #parts: UpkeepParts
  readonly #merger: Merger
  readonly #alarm: Alarm
  #base = { from: 0, sentAtMs: 0, rowBytes: 0, objects: [] as readonly string[] }
  #gaps = 0
  #noted = 0
  #lastPieceAtMs = 0
  readonly #clockOffsetMs: number
  /** Of the pieces since that base. */
  #rowBytes = 0
  #lookAtMs = 0
  #isResting = false

  constructor(parts: UpkeepParts, startedAtMs: number) {
    const { claimant, sender, signal } = parts
    this.#parts = parts
    this.gapSinceMs = startedAtMs
    this.#clockOffsetMs = claimant.clock.wallMs() - claimant.clock.monotonicMs()
    this.#merger = new Merger(claimant.sealed.bucket, sender.tip.id)
    this.#alarm = new Alarm(claimant.clock)
    signal.addEventListener('abort', () => this.#alarm.ring())
  }

  sent({ last, head }: Tip, piece: Uint8Array, rowBytes: number): void {
    // A restore of a moment ends at the first later piece, so a clock that was ahead needs a base.
    if (head.atMs < this.#lastPieceAtMs) this.noticeGap(this.#parts.claimant.clock.monotonicMs())
    this.#lastPieceAtMs = head.atMs
    this.#rowBytes += rowBytes
    this.#merger.add(last, piece)?.catch(this.#mergeFailed)
    if (this.#isResting) this.#alarm.ring()
  }

  readonly #mergeFailed = (error: unknown): void => {
    this.#parts.problems.failed('pruning', error)
    this.#lookAtMs = 0
  }

  /** A bucket that was away may have come back empty. */
  bucketIsBack(): void {
    this.#lookAtMs = 0
    this.#alarm.ring()
  }

  noticeGap(sinceMs: number): void {
    this.#gaps++
    this.gapSinceMs = Math.min(this.gapSinceMs, sinceMs)
  }

  async run(): Promise<void> {
    const { claimant, signal, times } = this.#parts
    for (let failures = 0; !signal.aborted;) {
      const leftMs = this.#lookAtMs - claimant.clock.monotonicMs()
      const work = this.#isBaseDue() ? 'base' : leftMs <= 0 ? 'pruning' : undefined
      this.#isResting = work === undefined
      if (work === undefined) await this.#alarm.sleep(leftMs)
      else if (await this.#attempt(work)) failures = 0
      else {
        const retryMs = times.takeoverMs * takeoverShares.retry * 2 ** failures++
        if (work === 'base') await this.#alarm.sleep(Math.min(retryMs, hourMs / 6))
        else this.#lookAtMs = claimant.clock.monotonicMs() + Math.min(retryMs, hourMs)
      }
    }
  }

  /** False if the work has to be tried again. */
  async #attempt(work: Work): Promise<boolean> {
    const { problems, signal } = this.#parts
    try {
      await (work === 'base' ? this.#sendBase() : this.#lookAndPrune())
      problems.succeeded(work)
      return true
    } catch (error) {
      if (signal.aborted) return true
      // The peer stops just before its stream. The last base and its pieces are still whole then.
      if (isStoreError(error) && error.code === 'ERR_CLOSED') return false
      problems.failed(work, error)
      if (work === 'base') await this.#makeRoom().catch(() => undefined)
      return false
    }
  }

  /** A bucket that is full takes no base, so pruning must not wait for one. */
  async #makeRoom(): Promise<void> {
    const { claimant, sender } = this.#parts
    const own = (await claimant.sealed.streams()).find(({ id }) => id === sender.tip.id)
    if (own !== undefined) await pruneOwn(claimant, own, this.#retentionMs)
  }

  /** A clock that has jumped ahead must not make the whole retention look old. */
  get #retentionMs(): number {
    const [{ clock }, { retentionMs }] = [this.#parts.claimant, this.#parts.times]
    return retentionMs + Math.max(clock.wallMs() - clock.monotonicMs() - this.#clockOffsetMs, 0)
  }

  #isBaseDue(): boolean {
    const { claimant, times, problems } = this.#parts
    const ageMs = claimant.clock.monotonicMs() - this.#base.sentAtMs
    const bytesMax = Math.min(streamLogBytesMax / 4 + 2 * this.#base.rowBytes, streamLogBytesMax)
    return (
      this.gapSinceMs !== Infinity ||
      problems.has('base') ||
      this.#merger.objects > objectsMax ||
      this.#rowBytes > bytesMax ||
      (this.#rowBytes > 0 && ageMs > Math.min(dayMs, times.retentionMs))
    )
  }

  /** Commits go on meanwhile. The pieces between `from` and `until` make the base one moment. */
  async #sendBase(): Promise<void> {
    const { claimant, storage, sender, files, signal } = this.#parts
    const { sealed, clock } = claimant
    const gaps = this.#gaps
    await this.note(sender.tip.last)
    const fileRows = (await files?.all(sender.tip.id)) ?? []
    const { id: stream, last: from } = await sender.cut()
    this.#rowBytes = 0
    await this.#merger.startAnew().catch(this.#mergeFailed)
    const rows = allRows(storage, fileRows, key => this.#damaged(key))
    const { blocks, objects, rowBytes } = await sendBlocks(sealed, { stream, from }, rows, signal)
    await this.note(sender.tip.last)
    const { last: until, head } = await sender.cut()
    if (gaps !== this.#gaps) return
    const name = names.base(stream, { from, until, atMs: head.atMs, blocks })
    await sealed.bucket.replace(name, await sealed.cipher.seal(name, deleted))
    sender.facts.hasBase = true
    this.#base = { from, sentAtMs: clock.monotonicMs(), rowBytes, objects: [...objects, name] }
    this.#lookAtMs = 0
    if (gaps !== this.#gaps) return
    this.gapSinceMs = Infinity
    this.#parts.becameWhole()
  }

  /** A base must not lack a key in silence. The peer repairs or drops the row before the next try. */
  #damaged(key: Uint8Array): never {
    this.#parts.damaged(key)
    throw new StoreError(
      'ERR_RECORD_CORRUPT',
      'A stored row is damaged. Check the disk. The earlier moments of the backup have that row.'
    )
  }

  /** Commits end in order, so after this one the sender knows of all that a scan has seen. */
  async note(piece: number): Promise<void> {
    const { storage, sender } = this.#parts
    const noted = (this.#noted = Math.max(this.#noted, piece))
    // A server with a full disk needs its backup all the more.
    await writeNote(storage, { noted }).then(
      () => (sender.facts.noted = noted),
      () => undefined
    )
  }

  async #lookAndPrune(): Promise<void> {
    const { claimant, cluster, sender, files, times } = this.#parts
    const { sealed, clock } = claimant
    this.#lookAtMs = clock.monotonicMs() + Math.min(hourMs, times.retentionMs)
    const { id, last } = sender.tip
    const isWhole = (stream: Listed): boolean => stream.id === id && this.#isWhole(stream, last)
    let streams = await sealed.streams()
    // A listing can miss the pieces that are merged while it runs.
    if (!streams.some(isWhole)) streams = await sealed.streams()
    if (streams.some(stream => stream.id === id && lastPieceOf(stream) > sender.tip.last + 1))
      return this.#parts.takenOver()
    if ((await sealed.readLabel(cluster)) === undefined) await sealed.createLabel(cluster)
    const own = streams.find(isWhole)
    if (own === undefined) return this.#noticeLoss()
    const others = streams.filter(stream => stream !== own)
    await pruneOthers(claimant, others, this.#retentionMs)
    const oldestMs = await pruneOwn(claimant, own, this.#retentionMs)
    await files?.prune(oldestMs)
  }

  #isWhole(stream: Listed, last: number): boolean {
    const { from, objects } = this.#base
    const there = new Set([...stream.bases, ...stream.blocks].map(({ name }) => name))
    return objects.every(name => there.has(name)) && hasPieces(stream, { first: from + 1, last })
  }

  #noticeLoss(): void {
    const { sealed, clock } = this.#parts.claimant
    const message =
      `Objects have gone from ${sealed.bucket.location}, so all is sent again. Let nothing else ` +
      'delete there, such as a lifecycle rule.'
    this.#parts.problems.failed('base', new StoreError('ERR_BACKUP_CORRUPT', message))
    this.noticeGap(clock.monotonicMs())
  }
}
