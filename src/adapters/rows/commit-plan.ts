/**
 * Works out what one commit will change, before anything is written: which of its batches fit
 * within the storage's limit, and how many bytes the storage holds afterwards. A *batch* is the
 * operations of one writer, and several batches can share a commit (`group-commit.ts`). The
 * storages on LevelDB, on IndexedDB and in memory all plan their commits here.
 *
 * A row counts as the bytes of its key and its value, which are its *accounted bytes*. Their total
 * is exact and costs no scan. Each commit looks up the sizes of the rows that it replaces, and
 * stores the new total in the same atomic step as the rows.
 *
 * A full storage has a *reserve* beyond its limit, for urgent writes such as deletes. A batch's
 * `reserveShare`, from 0 to 1, says how much of that reserve it may use. Say that the storage is
 * exactly at its limit. A batch with a new entry has a share of 0, and is refused. A small batch
 * that the peer needs to go on running has a share of 1, and is admitted, even in the same commit.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { limitReserveBytesMin } from '../../dynamo/core/limits.ts'
import type { StorageOperation } from '../../dynamo/ports/storage.ts'

/** The state of the storage before the commit, and the calls by which a plan asks about it. */
export interface CommitPlanStart {
  /** Accounted bytes before the commit. */
  readonly bytes: number
  /**
   * Returns the error if the storage may not grow from `bytes` by `growth`, or else `undefined`.
   */
  readonly refuse: (bytes: number, growth: number, reserveShare: number) => StoreError | undefined
  /**
   * Returns the accounted bytes of a stored row, or 0 if it is absent. `text` is `toMapKey(key)`.
   */
  readonly rowBytes: (key: Uint8Array, text: string) => number
  /** Is called with the freed bytes of each row that an admitted batch shrinks or deletes. */
  readonly freed?: (key: Uint8Array, bytes: number) => void
}

/** Admits batches one after the other, each whole or not at all. */
export class CommitPlan {
  readonly #start: CommitPlanStart
  /**
   * The rows that the batches name, by {@link toMapKey}: their accounted bytes after the commit, 0
   * when absent.
   */
  readonly changed: Map<string, number> = new Map()
  /** Operations of all admitted batches in order. */
  readonly operations: StorageOperation[] = []
  /**
   * Scratch arrays that `admit` reuses: the map key of each row of its batch, and that row's size
   * before the batch. They serve to undo a refused batch.
   */
  readonly #texts: string[] = []
  readonly #sizes: number[] = []
  #bytes: number

  constructor(start: CommitPlanStart) {
    this.#start = start
    this.#bytes = start.bytes
  }

  /** Accounted bytes once the admitted batches are applied. */
  get bytes(): number {
    return this.#bytes
  }

  /**
   * Admits `batch`, or says why it does not fit. A batch that does not grow the storage always
   * fits.
   */
  admit(batch: readonly StorageOperation[]): StoreError | undefined {
    const texts = this.#texts
    const sizes = this.#sizes
    let growth = 0
    let reserveShare = 0
    for (let index = 0; index < batch.length; index++) {
      const operation = batch[index] as StorageOperation
      const text = toMapKey(operation.key)
      const before = this.changed.get(text) ?? this.#start.rowBytes(operation.key, text)
      texts[index] = text
      sizes[index] = before
      const after = bytesAfter(operation)
      this.changed.set(text, after)
      growth += after - before
      // A batch is a plain array, so its puts carry the share, which applies to the whole batch.
      if (operation.type === 'put') reserveShare = operation.reserveShare ?? reserveShare
    }
    const refusal = growth > 0 ? this.#start.refuse(this.#bytes, growth, reserveShare) : undefined
    if (refusal !== undefined) {
      // The sizes are restored backwards, because a batch may name one row twice.
      for (let index = batch.length - 1; index >= 0; index--)
        this.changed.set(texts[index] as string, sizes[index] as number)
      return refusal
    }
    for (let index = 0; index < batch.length; index++) {
      const operation = batch[index] as StorageOperation
      this.operations.push(operation)
      const freedBytes = (sizes[index] as number) - bytesAfter(operation)
      if (freedBytes > 0) this.#start.freed?.(operation.key, freedBytes)
    }
    this.#bytes += growth
    return undefined
  }
}

function bytesAfter(operation: StorageOperation): number {
  return operation.type === 'put' ? operation.key.length + operation.value.length : 0
}

/**
 * Makes a `refuse` function that answers growth past `bytesMax` with `ERR_QUOTA`. The reserve comes
 * on top of `bytesMax`. It is an eighth of that limit, and at least `limitReserveBytesMin`.
 */
export function refuseBeyond(bytesMax: number | undefined): CommitPlanStart['refuse'] {
  return (bytes, growth, reserveShare) => {
    if (bytesMax === undefined) return undefined
    const reserveBytes = reserveShare * Math.max(bytesMax / 8, limitReserveBytesMin)
    if (bytes + growth <= bytesMax + reserveBytes) return undefined
    const message = `The storage is full: it holds ${bytes} bytes, and ${growth} more would exceed its limit of ${bytesMax}. Delete something or raise the limit.`
    return new StoreError('ERR_QUOTA', message, { details: { bytes, growth, bytesMax } })
  }
}
