/**
 * Gives the space of deleted rows back to the disk. LevelDB compacts when its levels grow, and a
 * delete adds next to nothing to them. So this compacts the key ranges that are worth it: those in
 * which a fixed share of the bytes is garbage. The work is then in proportion to what was deleted,
 * whatever the size of the storage.
 *
 * `filesystem-storage.ts` reports each freed row, and one key is kept as a *sample* for every
 * `stepBytes` freed bytes (`garbage-samples.ts`). So the samples in a key range estimate its
 * garbage. A *review* runs in the background: it waits for a pause in the deletes, compacts the
 * ranges whose samples show enough garbage, and then the whole storage if earlier runs have left
 * much garbage.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { backoffMs } from '../../dynamo/core/backoff.ts'
import { reclaimStretchRows } from '../../dynamo/core/limits.ts'
import { GarbageSamples, type Sample } from './garbage-samples.ts'
import type { LevelEngine } from './level-engine.ts'

const mebibyte = 1024 * 1024
/**
 * The fixed cost of compacting any range: the bytes of LevelDB's upper levels that it may rewrite.
 */
const overheadBytes = 32 * mebibyte
/**
 * Limits the size of one range, because closing the storage has to wait for the range that is being
 * compacted.
 */
const rangeBytesMax = 128 * mebibyte
/**
 * The samples of garbage (`garbage-samples.ts`) are reviewed once this many more bytes were freed.
 */
const reviewAfterBytes = mebibyte / 2
/**
 * The longest pause between two ranges. The pause grows with the time that a range took, which can
 * be minutes if it waits for LevelDB's own compactions.
 */
const pauseMsMax = 10_000
/** How many samples are located in the tables at a time. */
const lookupsMax = 128
const retryBackoff = { firstMs: 500, longestMs: 60_000 } as const

/**
 * A range is compacted if that rewrites at most `rewrittenPerFreed` bytes for each freed byte. A
 * review waits for `quietMs` without deletes, but for `delayMsMax` at most. Each range is followed
 * by a pause of `pauseFactor` times its duration.
 */
const policies = {
  /**
   * This policy lets a burst of deletes end first, and leaves the disk to requests most of the
   * time.
   */
  usual: { rewrittenPerFreed: 12, quietMs: 2000, delayMsMax: 60_000, pauseFactor: 3 },
  lowDisk: { rewrittenPerFreed: 64, quietMs: 200, delayMsMax: 1000, pauseFactor: 0 }
} as const

export interface CompactedStorage {
  /** Runs `work` while the engine stays open. */
  withEngine<Result>(work: (engine: LevelEngine) => Promise<Result>): Promise<Result>
  status(): { readonly bytes: number; readonly isDiskLow?: boolean | undefined }
  /** Compacts the next stretch of rows. Resolves to where the next begins, or `undefined` at the end. */
  reclaim(after: Uint8Array | undefined, rowsMax: number): Promise<Uint8Array | undefined>
  /** Rejects if the compaction may have failed. */
  compactRange(first: Uint8Array, last: Uint8Array): Promise<void>
  /** False if the disk has too little free space for a compaction. */
  hasSpace(): Promise<boolean>
  /** Is called after garbage was compacted away. */
  reclaimed(): void
}

interface Located extends Sample {
  /** Bytes of the tables before its key. */
  readonly offsetBytes: number
}

export class GarbageCompactor {
  readonly #storage: CompactedStorage
  readonly #samples = new GarbageSamples()
  readonly #stopped = new AbortController()
  /**
   * By how many bytes the tables exceeded the live rows at the start. No sample tells where that
   * garbage lies.
   */
  #inheritedBytes: number | undefined
  #unreviewedBytes = 0
  /** The policy of the last review that succeeded. */
  #lastReviewPolicy: object | undefined
  #isRunning = false
  #failures = 0

  constructor(storage: CompactedStorage) {
    this.#storage = storage
    this.check()
  }

  /** A commit has made this row smaller, or has deleted it. */
  freed(key: Uint8Array, bytes: number): void {
    this.#samples.add(key, bytes)
    this.#unreviewedBytes += bytes
  }

  /**
   * Starts a review if one is due. Call it after each commit, also a refused one. A refusal may
   * mean that the disk is low, and the policy `lowDisk` then compacts ranges that had too little
   * garbage before.
   */
  check(): void {
    // A change of policy makes a review due. `#lastReviewPolicy` is `undefined` at the start and
    // after a failed review, so a review is due then too.
    const isDue =
      this.#unreviewedBytes >= reviewAfterBytes || this.#lastReviewPolicy !== this.#policy
    if (isDue && !this.#isRunning && !this.#stopped.signal.aborted) void this.#review()
  }

  stop(): void {
    this.#stopped.abort()
  }

  get #policy(): (typeof policies)[keyof typeof policies] {
    return this.#storage.status().isDiskLow === true ? policies.lowDisk : policies.usual
  }

  async #review(): Promise<void> {
    this.#isRunning = true
    try {
      const { bytes } = this.#storage.status()
      this.#inheritedBytes ??= (await this.#tableBytes()) - bytes
      do await this.#awaitQuiet()
      while (!(await this.#storage.hasSpace()))
      this.#unreviewedBytes = 0
      this.#lastReviewPolicy = this.#policy
      await this.#compactSampled()
      await this.#compactInherited(this.#inheritedBytes)
      this.#failures = 0
    } catch {
      // The error is not reported. Either the storage has closed, or the disk has a fault, which
      // the storage's writes report too. The review is repeated after a backoff.
      this.#lastReviewPolicy = undefined
      const pauseMs = backoffMs(++this.#failures, retryBackoff)
      await this.#pause(pauseMs).catch(() => undefined)
    }
    this.#isRunning = false
    this.check()
  }

  /**
   * Waits until less than one sample's bytes are freed in `quietMs`, but for `delayMsMax` at most.
   */
  async #awaitQuiet(): Promise<void> {
    for (let waitedMs = 0; waitedMs < this.#policy.delayMsMax; waitedMs += this.#policy.quietMs) {
      const beforeBytes = this.#unreviewedBytes
      await this.#pause(this.#policy.quietMs)
      if (this.#unreviewedBytes - beforeBytes < this.#samples.stepBytes) return
    }
  }

  async #compactSampled(): Promise<void> {
    const { stepBytes } = this.#samples
    const uncompacted = new Set(this.#samples.take())
    const samples = [...uncompacted]
    try {
      const located = await this.#locate(samples)
      const { rewrittenPerFreed } = this.#policy
      // The samples only estimate the garbage, and a few of them prove little. So a range must have
      // more garbage than would just pay for its compaction, by the bytes of four samples.
      const marginBytes = 4 * stepBytes * rewrittenPerFreed
      const fixedBytes = Math.min(overheadBytes, await this.#tableBytes()) + marginBytes
      for (const [from, to] of worthwhileRanges(located, rewrittenPerFreed, fixedBytes)) {
        const [first, last] = [samples[from] as Sample, samples[to] as Sample]
        await this.#runThenPause(() => this.#storage.compactRange(first.key, last.key))
        for (const sample of samples.slice(from, to + 1)) uncompacted.delete(sample)
      }
    } finally {
      this.#samples.putBack([...uncompacted])
    }
    if (uncompacted.size < samples.length) this.#storage.reclaimed()
  }

  /**
   * Finds where each sample lies in the tables. Many are looked up at a time, because each answer
   * waits for a turn of an event loop that may be busy.
   */
  async #locate(samples: readonly Sample[]): Promise<readonly Located[]> {
    const located: Located[] = []
    while (located.length < samples.length) {
      const lookups = samples
        .slice(located.length, located.length + lookupsMax)
        .map(async sample => ({ ...sample, offsetBytes: await this.#tableBytes(sample.key) }))
      located.push(...(await Promise.all(lookups)))
    }
    return located
  }

  /**
   * Compacts the whole storage if earlier runs have left much garbage. That garbage is estimated as
   * the *excess* of the tables' bytes over the live rows' bytes. Small rows take up to a third more
   * than their own size in a table, so only a larger excess is surely garbage.
   */
  async #compactInherited(inheritedBytes: number): Promise<void> {
    const { bytes, isDiskLow = false } = this.#storage.status()
    const excessBytes = Math.min(inheritedBytes, (await this.#tableBytes()) - bytes)
    const toleratedBytes = 4 * mebibyte + bytes / (isDiskLow ? 16 : 2)
    if (excessBytes < toleratedBytes) return
    let after: Uint8Array | undefined
    const next = (): Promise<typeof after> => this.#storage.reclaim(after, reclaimStretchRows)
    do after = await this.#runThenPause(next)
    while (after !== undefined)
    this.#inheritedBytes = 0
    this.#storage.reclaimed()
  }

  async #runThenPause<Result>(work: () => Promise<Result>): Promise<Result> {
    const sinceMs = performance.now()
    const result = await work()
    const pauseMs = (performance.now() - sinceMs) * this.#policy.pauseFactor
    await this.#pause(Math.min(pauseMs, pauseMsMax))
    return result
  }

  #tableBytes(before?: Uint8Array): Promise<number> {
    return this.#storage.withEngine(engine => engine.tableBytes(before))
  }

  #pause(ms: number): Promise<void> {
    return pause(ms, undefined, { signal: this.#stopped.signal, ref: false })
  }
}

/**
 * Yields the indexes of the first and last sample of each range that is worth rewriting. Each byte
 * of garbage *earns* the right to rewrite `rewrittenPerFreed` bytes. From each sample on, the
 * search takes the end with the highest gain, and yields that range if its gain covers
 * `fixedBytes`.
 */
function* worthwhileRanges(
  samples: readonly Located[],
  rewrittenPerFreed: number,
  fixedBytes: number
): Generator<readonly [from: number, to: number]> {
  const spanBytesMax = Math.max(rangeBytesMax, 4 * fixedBytes)
  for (let from = 0; from < samples.length; from++) {
    const startBytes = (samples[from] as Located).offsetBytes
    let best = { to: from, gainBytes: 0 }
    let earnedBytes = 0
    for (let to = from; to < samples.length; to++) {
      const { offsetBytes, bytes } = samples[to] as Located
      const spanBytes = offsetBytes - startBytes
      // The range ends where the next sample lies too far off. Otherwise one distant sample would
      // pull all the live rows before it into the range.
      if (spanBytes > Math.min(spanBytesMax, earnedBytes + fixedBytes / 4)) break
      earnedBytes += bytes * rewrittenPerFreed
      // The gain is what the garbage so far allows to be rewritten, less what the range rewrites.
      const gainBytes = earnedBytes - spanBytes
      if (gainBytes > best.gainBytes) best = { to, gainBytes }
    }
    if (best.gainBytes < fixedBytes) continue
    yield [from, best.to]
    from = best.to
  }
}
