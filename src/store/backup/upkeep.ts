/** The slow work on a stream that a server holds: bases, merges, pruning, and verification. */
import { backoffMs } from '../../dynamo/core/backoff.ts'
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { streamLogBytesMax } from '../../dynamo/core/limits.ts'
import type { Storage } from '../../dynamo/ports/storage.ts'
import type { StreamTimes } from '../support/bucket.ts'
import { Alarm } from './alarm.ts'
import { deleted, names, type Row } from './format.ts'
import { takeoverShares, type Claimant, type Tip } from './holding.ts'
import { hasPieces, lastPieceOf, type Listed } from './listing.ts'
import { Merger } from './merging.ts'
import { writeNote } from './note.ts'
import { damageIn } from './other-streams.ts'
import type { Problems } from './problems.ts'
import { cutoffOf, pruneOthers, pruneOwn } from './pruning.ts'
import type { Sender } from './sender.ts'
import { allRows, sendBlocks } from './stored-rows.ts'

/** The files of a server. Their bytes lie beside the stream, whose rows name them. */
export interface StreamFiles {
  /** Sends all files that the bucket lacks, and gives the rows of all. */
  all(stream: number): Promise<Iterable<Row>>
  /** Deletes the bytes that no moment since `oldestMs` needs. */
  prune(oldestMs: number, bucketNowMs: number): Promise<void>
  /** False if the bucket has lost a file. A long listing is left out unless it is due or demanded. */
  verify(isDemanded: boolean): Promise<boolean>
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

type Task = 'base' | 'verify' | 'pruning'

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
  /** Since the last verification that has found all. */
  #losses = 0
  #noted = 0
  #lastPieceAtMs = 0
  readonly #clockOffsetMs: number
  /** Of the pieces since that base. */
  #rowBytes = 0
  readonly #dueMs = { verify: 0, pruning: 0 }
  /** Who waits for a verification that has yet to begin, or for the base that it has asked for. */
  readonly #demands = new Set<(isWhole: boolean) => void>()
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
    this.#dueMs.pruning = 0
  }

  /** A bucket that was away may have come back empty. */
  bucketIsBack(): void {
    this.#dueMs.pruning = 0
    this.#alarm.ring()
  }

  noticeGap(sinceMs: number): void {
    this.#gaps++
    this.gapSinceMs = Math.min(this.gapSinceMs, sinceMs)
  }

  /** Compares the bucket with what was sent, and sends what is missing. False if either fails. */
  verify(): Promise<boolean> {
    this.#alarm.ring()
    return new Promise(resolve => this.#demands.add(resolve))
  }

  async run(): Promise<void> {
    const { claimant, signal, times } = this.#parts
    const failures = { base: 0, verify: 0, pruning: 0 }
    while (!signal.aborted) {
      const work = this.#nextTask()
      const leftMs = Math.min(...Object.values(this.#dueMs)) - claimant.clock.monotonicMs()
      this.#isResting = work === undefined
      if (work === undefined) await this.#alarm.sleep(leftMs)
      else if (await this.#attempt(work)) failures[work] = 0
      else {
        if (work !== 'pruning') this.#answer([...this.#demands], false)
        const retryMs = backoffMs(++failures[work], {
          firstMs: times.takeoverMs * takeoverShares.retry,
          longestMs: work === 'base' ? hourMs / 6 : hourMs
        })
        if (work === 'base') await this.#alarm.sleep(retryMs)
        else if (work === 'pruning') this.#dueMs.pruning = claimant.clock.monotonicMs() + retryMs
      }
    }
    this.#answer([...this.#demands], false)
  }

  #nextTask(): Task | undefined {
    const nowMs = this.#parts.claimant.clock.monotonicMs()
    if (this.#demands.size > 0 && this.gapSinceMs === Infinity) return 'verify'
    if (this.#isBaseDue()) return 'base'
    return (['pruning', 'verify'] as const).find(task => this.#dueMs[task] <= nowMs)
  }

  #answer(demands: readonly ((isWhole: boolean) => void)[], isWhole: boolean): void {
    for (const demand of demands) if (this.#demands.delete(demand)) demand(isWhole)
  }

  /** False if the work has to be tried again. */
  async #attempt(work: Task): Promise<boolean> {
    const { problems, signal } = this.#parts
    try {
      if (work === 'base') await this.#sendBase()
      else await (work === 'verify' ? this.#verify() : this.#prune())
      problems.succeeded(work)
      return true
    } catch (error) {
      if (signal.aborted) return true
      // The peer stops just before its stream. The last base and its pieces are still whole then.
      if (isStoreError(error) && error.code === 'ERR_CLOSED') return false
      // An outage is told once, and `bucketIsBack` verifies again.
      if (work !== 'verify' || !problems.has('pieces')) problems.failed(work, error)
      if (work === 'base') await this.#makeRoom().catch(() => undefined)
      return false
    }
  }

  /** A bucket that is full takes no base, so pruning must not wait for one. */
  async #makeRoom(): Promise<void> {
    const { claimant, sender } = this.#parts
    const own = (await claimant.sealed.streams()).find(({ id }) => id === sender.tip.id)
    if (own !== undefined) await pruneOwn(claimant, own, cutoffOf(claimant, own, this.#retentionMs))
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
    // A bucket that loses each base at once must not get one after the other.
    if (this.#losses > 1)
      await this.#alarm.sleep(backoffMs(this.#losses, { firstMs: 2000, longestMs: hourMs / 6 }))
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
    this.#dueMs.pruning = 0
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

  async #prune(): Promise<void> {
    const { claimant, sender, files, times } = this.#parts
    this.#dueMs.pruning = claimant.clock.monotonicMs() + Math.min(hourMs, times.retentionMs)
    await this.#repairLabel()
    const streams = await this.#verify()
    const own = streams.find(({ id }) => id === sender.tip.id)
    if (own === undefined) return
    const cutoff = cutoffOf(claimant, own, this.#retentionMs)
    const others = streams.filter(stream => stream !== own)
    await pruneOthers(claimant, others, cutoff)
    const oldestMs = await pruneOwn(claimant, own, cutoff)
    await files?.prune(oldestMs, cutoff.bucketNowMs)
  }

  async #repairLabel(): Promise<void> {
    const [{ sealed }, { cluster }] = [this.#parts.claimant, this.#parts]
    if ((await sealed.readLabel(cluster)) === undefined) await sealed.createLabel(cluster)
  }

  /** Returns the bucket's streams, or none if this server's stream is not whole. */
  async #verify(): Promise<readonly Listed[]> {
    const { claimant, sender, files, times, problems } = this.#parts
    const { sealed, clock } = claimant
    const demands = [...this.#demands]
    this.#dueMs.verify = clock.monotonicMs() + times.takeoverMs * takeoverShares.verify
    if (demands.length > 0) await this.#repairLabel()
    const { id, last } = sender.tip
    const isWhole = (stream: Listed): boolean => stream.id === id && this.#isWhole(stream, last)
    let streams = await sealed.streams()
    // A listing can miss the pieces that are merged while it runs.
    if (!streams.some(isWhole)) streams = await sealed.streams()
    if (streams.some(stream => stream.id === id && lastPieceOf(stream) > sender.tip.last + 1))
      this.#parts.takenOver()
    else if (!streams.some(isWhole) || (await files?.verify(demands.length > 0)) === false)
      this.noticeLoss()
    else if (this.gapSinceMs === Infinity) {
      this.#losses = 0
      const damage = await damageIn(
        claimant,
        streams.filter(stream => stream.id !== id)
      )
      if (damage === undefined) problems.succeeded('others')
      else problems.failed('others', damage)
      problems.succeeded('verify')
      this.#answer(demands, true)
      return streams
    }
    return []
  }

  #isWhole(stream: Listed, last: number): boolean {
    const { from, objects } = this.#base
    const readable = [...stream.bases, ...stream.blocks].filter(one => one.isUnreadable !== true)
    const there = new Set(readable.map(({ name }) => name))
    return objects.every(name => there.has(name)) && hasPieces(stream, { first: from + 1, last })
  }

  noticeLoss(): void {
    const { sealed, clock } = this.#parts.claimant
    const message =
      `Objects have gone from ${sealed.bucket.location}, or cannot be read, so they are sent again. ` +
      'Let nothing else delete or archive there, such as a lifecycle rule.'
    this.#parts.problems.failed('base', new StoreError('ERR_BACKUP_CORRUPT', message))
    this.#losses++
    this.noticeGap(clock.monotonicMs())
  }
}
