/**
 * The options with which the HTTP handler reads a collection whose type it was not told. It guesses
 * the type from the bytes. Such a collection cannot be written, because a wrong guess would spoil
 * the entry for its app.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Collection, CollectionOptions } from '../../store/api/collections.ts'
import type { Conflicts } from '../../store/api/conflicts.ts'
import type { SiblingInfo } from '../../store/api/requests.ts'
import { readableValues } from '../../store/peer/operations/readable-values.ts'
import { mustBeAsStored } from './exact-codec.ts'

/**
 * Wraps what the `merge` of `untyped` has found: the value, and its conflicts. A merge can only
 * return a value, so both travel in this wrapper, and `decoded` unpacks it.
 */
class Guessed {
  readonly read: { readonly value: unknown; readonly conflicts?: Conflicts }

  constructor(read: Guessed['read']) {
    this.read = read
  }
}

/** `collection.decode`, also for a collection that was opened as {@link untyped}. */
export function decoded(
  collection: Collection<unknown>,
  id: string,
  siblings: readonly SiblingInfo[]
): ReturnType<Collection<unknown>['decode']> {
  const item = collection.decode(id, siblings)
  return item.value instanceof Guessed ? { ...item, ...item.value.read } : item
}

export const untyped: CollectionOptions<unknown> = {
  codec: { encode: bytes => bytes as Uint8Array, decode: bytes => bytes },
  // Turns off the development check that merges the siblings in several orders, and compares the
  // results.
  checkMerge: false,
  merge: (values, siblings) => {
    // `readableValues` guesses the `kind` of the stored bytes. Two kinds can be served: `'entry'`,
    // which is the merged value of a CRDT, and plain `'json'`. Several results are concurrent
    // values that it could not merge.
    const [only, ...others] = readableValues(siblings)
    if (only?.kind === 'encrypted')
      throw new StoreError(
        'ERR_DECRYPTION',
        'The entry is encrypted, and the server has no key for it.'
      )
    if (others.length > 0)
      throw unreadable('has concurrent values, and the server does not know how to merge them')
    if (only?.kind !== 'entry' && only?.kind !== 'json')
      throw unreadable('is not JSON, or has a number that JavaScript would round')
    // This throws if parsing has rounded a long number, so that no client gets an altered value.
    if (only.kind === 'json') mustBeAsStored(values[0] as Uint8Array, only.value)
    return new Guessed(only)
  }
}

function unreadable(why: string): StoreError {
  return new StoreError(
    'ERR_VALUE_MALFORMED',
    `The entry ${why}. Read it below /lists, or give the server this collection's options.`
  )
}
