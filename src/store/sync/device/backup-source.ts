/**
 * Turns a backup that an app passes in into a stream of chunks. The backup may be bytes, a `Blob`,
 * or an iterable of bytes.
 */
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { kindOf, reasonOf } from '../../support/text.ts'

export async function* chunksOf(source: unknown): AsyncGenerator<Uint8Array, void> {
  try {
    for await (const chunk of iterableOf(source)) {
      if (chunk instanceof Uint8Array) yield chunk
      else
        throw new StoreError(
          'ERR_OPTIONS',
          `A backup must be bytes, a Blob, or an iterable of bytes, got ${kindOf(chunk)}.`
        )
    }
  } catch (error) {
    throw isStoreError(error)
      ? error
      : new StoreError('ERR_IO', `The backup cannot be read: ${reasonOf(error)}.`, { cause: error })
  }
}

function iterableOf(source: unknown): Iterable<unknown> | AsyncIterable<unknown> {
  if (source instanceof Blob) return slicesOf(source)
  const isIterable =
    typeof source === 'object' &&
    source !== null &&
    (Symbol.iterator in source || Symbol.asyncIterator in source)
  // A `Uint8Array` is iterable too, but would yield single numbers, so it becomes one chunk.
  return isIterable && !(source instanceof Uint8Array)
    ? (source as AsyncIterable<unknown>)
    : [source]
}

/** Reads a blob in slices, because Safari cannot iterate over `blob.stream()`. */
async function* slicesOf(blob: Blob, bytes = 1024 * 1024): AsyncGenerator<Uint8Array> {
  for (let from = 0; from < blob.size; from += bytes)
    yield new Uint8Array(await blob.slice(from, from + bytes).arrayBuffer())
}
