/**
 * Group commit (DeWitt et al., SIGMOD 1984), for the storages on LevelDB and on IndexedDB. While
 * one commit is on its way to the disk, all writes that arrive wait, and share the next commit.
 *
 * Making a write durable costs a flush, whether it carries one row or a thousand. With one commit
 * in flight at a time, the number of writes for each flush grows by itself with the load, and a
 * single writer waits for nobody.
 *
 * Sharing a commit must not mean sharing a failure. Say that Ada's batch and Ben's are in one
 * commit, and the engine fails on Ben's. The batches are then tried again one by one, in their
 * order, so Ada's write succeeds and only Ben gets the error.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import {
  commitBatchesMax,
  commitBytesMax,
  commitQueueBytesMax,
  commitRetryFailuresMax
} from '../../dynamo/core/limits.ts'
import type { StorageOperation } from '../../dynamo/ports/storage.ts'

/** Operations that are applied whole or not at all. */
export type Batch = readonly StorageOperation[]

/** What a {@link GroupCommit} needs of the engine underneath. */
export interface GroupCommitOptions {
  /**
   * Applies the batches in order in one atomic, durable step. Returns for each batch why it was
   * left out, or `undefined` where it was applied. Rejects when the step failed as a whole; then it
   * must be safe to apply the batches again.
   */
  readonly commit: (batches: readonly Batch[]) => Promise<readonly (StoreError | undefined)[]>
  /**
   * Yields for a moment before each commit. Callers that were just answered, or are about to write
   * in the same tick, can then join that commit.
   */
  readonly turn: () => Promise<void>
  /**
   * How many writers are answered before `turn` is called again. The default is all. A writer
   * continues its work as soon as it is answered, and hundreds in a row would block a web page.
   */
  readonly answersPerTurn?: number
}

interface Waiting {
  readonly batch: Batch
  readonly bytes: number
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

/** Batches concurrent writes into commits, one at a time. */
export class GroupCommit {
  readonly #options: GroupCommitOptions
  #queue: Waiting[] = []
  #queuedBytes = 0
  #running: Promise<void> | undefined

  constructor(options: GroupCommitOptions) {
    this.#options = options
  }

  /**
   * Queues `batch`, and resolves once it is durable. Rejects with `ERR_OVERLOADED` if too many
   * bytes are waiting already.
   */
  write(batch: Batch): Promise<void> {
    const bytes = batchBytes(batch)
    if (this.#queuedBytes > 0 && this.#queuedBytes + bytes > commitQueueBytesMax)
      return Promise.reject(overloaded(this.#queuedBytes))
    return new Promise<void>((resolve, reject) => {
      this.#queue.push({ batch, bytes, resolve, reject })
      this.#queuedBytes += bytes
      this.#running ??= this.#run()
    })
  }

  /** Resolves when nothing waits and no commit is in flight. */
  async drained(): Promise<void> {
    while (this.#running !== undefined) await this.#running
  }

  async #run(): Promise<void> {
    await this.#options.turn()
    while (this.#queue.length > 0) {
      await this.#commit(this.#takeGroup())
      await this.#options.turn()
    }
    this.#running = undefined
  }

  #takeGroup(): readonly Waiting[] {
    let bytes = 0
    let count = 0
    for (const waiting of this.#queue) {
      if (count > 0 && (bytes + waiting.bytes > commitBytesMax || count === commitBatchesMax)) break
      bytes += waiting.bytes
      count++
    }
    const group = this.#queue.slice(0, count)
    this.#queue = this.#queue.slice(count)
    this.#queuedBytes -= bytes
    return group
  }

  async #commit(group: readonly Waiting[]): Promise<void> {
    try {
      await this.#answer(group, await this.#options.commit(group.map(waiting => waiting.batch)))
    } catch (error) {
      const [first, ...others] = group
      if (others.length === 0) first?.reject(error)
      else await this.#commitOneByOne(group)
    }
  }

  /**
   * Retries each batch of a failed commit alone. If `commitRetryFailuresMax` batches in a row fail,
   * the remaining ones are rejected with the last error, and get no try of their own.
   */
  async #commitOneByOne(group: readonly Waiting[]): Promise<void> {
    let failures = 0
    let failure: unknown
    for (const waiting of group) {
      if (failures < commitRetryFailuresMax) {
        try {
          await this.#answer([waiting], await this.#options.commit([waiting.batch]))
          failures = 0
          continue
        } catch (error) {
          failure = error
          failures++
        }
      }
      waiting.reject(failure)
    }
  }

  async #answer(
    group: readonly Waiting[],
    refusals: readonly (StoreError | undefined)[]
  ): Promise<void> {
    const { turn, answersPerTurn = Infinity } = this.#options
    for (const [index, waiting] of group.entries()) {
      if (index > 0 && index % answersPerTurn === 0) await turn()
      const refusal = refusals[index]
      if (refusal === undefined) waiting.resolve()
      else waiting.reject(refusal)
    }
  }
}

function batchBytes(batch: Batch): number {
  let bytes = 0
  for (const operation of batch)
    bytes += operation.key.length + (operation.type === 'put' ? operation.value.length : 0)
  return bytes
}

function overloaded(queuedBytes: number): StoreError {
  return new StoreError(
    'ERR_OVERLOADED',
    `The storage is ${queuedBytes} bytes behind. Wait for earlier writes before sending more.`,
    {
      details: { queuedBytes, queuedBytesMax: commitQueueBytesMax }
    }
  )
}
