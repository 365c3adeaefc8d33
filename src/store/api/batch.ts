/** The public types of `peer.batch()`, for writes that belong together. */
import type { Collection, CollectionReads } from './collections.ts'
import type { ContextInput, KeyInput, ValueInput } from './keys.ts'
import type { DeleteOptions, PutOptions, UpdateChange, WriteOptions } from './requests.ts'

/** The options of a whole batch. `timeoutMs` limits each read and each write in it separately. */
export interface BatchOptions extends Pick<
  WriteOptions,
  'until' | 'timeoutMs' | 'retryOnOverload' | 'signal'
> {
  /**
   * Is called after each page of keys, with a share that rises to 1. Up to 0.5 the batch reads, and
   * `signal` cancels all of it. Then it writes.
   */
  readonly onProgress?: ((share: number) => void) | undefined
}

/** The options of one put or update in a batch. */
export type BatchPutOptions = Pick<PutOptions, 'expiresAt'>

/** The options of the put of an entry in a batch. */
export interface BatchEntryOptions extends BatchPutOptions {
  /**
   * Only for a collection with a codec. The put replaces the values that this context has seen.
   * With `null` it replaces nothing, so existing values stay as its siblings.
   * @default the batch reads the entry, and the put replaces all values that it finds
   */
  readonly context?: ContextInput | undefined
}

/** A collection with a data type or with a codec, from `peer.collection` or `collection.in`. */
export type BatchCollection<Value> = CollectionReads<Value> & Pick<Collection<Value>, 'update'>

export interface BatchResult {
  /** True if durable peers have acknowledged all writes of the batch. */
  readonly durable: boolean
}

/**
 * Collects the writes of one `peer.batch`. If you write one entry or key several times, each write
 * builds on the result of the one before, and only the final result is stored. A write with a
 * context must be the only write of its key in the batch.
 */
export interface Batch {
  /**
   * Sets the whole value of an entry. It needs no context, even in a collection with a codec: the
   * batch reads the entry first, and replaces the values that it finds.
   *
   * @example await peer.batch(batch => batch.put(items, 'milk', { title: 'Milk', done: false }))
   */
  put<Value>(
    collection: BatchCollection<Value>,
    id: string,
    value: NoInfer<Value>,
    options?: BatchEntryOptions
  ): void
  /**
   * Writes a value of a key that supersedes what `context` has seen.
   *
   * @example await peer.batch(batch => batch.put('cart:42', context, 'milk'))
   */
  put(key: KeyInput, context: ContextInput, value: ValueInput, options?: BatchPutOptions): void
  /**
   * Calls `change` once, when the entry has been read, and writes its result. `undefined` leaves
   * the entry as it is.
   *
   * @example await peer.batch(batch => batch.update(likes, 'post', (count = 0) => count + 1))
   */
  update<Value>(
    collection: BatchCollection<Value>,
    id: string,
    change: (value: NoInfer<Value> | undefined) => NoInfer<Value> | undefined,
    options?: BatchPutOptions
  ): void
  /**
   * Calls `change` once with the values of a key, and writes its result. A result of `undefined`
   * deletes the key. A value that another peer writes meanwhile is kept as a sibling.
   *
   * @example await peer.batch(batch => batch.update('greeting', values => values[0] ?? 'hello'))
   */
  update(key: KeyInput, change: UpdateChange, options?: BatchPutOptions): void
  /**
   * Deletes an entry as this peer sees it.
   *
   * @example await peer.batch(batch => batch.delete(items, 'milk'))
   */
  delete<Value>(collection: BatchCollection<Value>, id: string): void
  /**
   * Deletes the values of a key that `context` has seen. With `force`, it deletes the values that
   * this peer sees.
   *
   * @example await peer.batch(batch => batch.delete('cart:42', context))
   */
  delete(key: KeyInput, context: ContextInput, options?: Pick<DeleteOptions, 'force'>): void
}
