/**
 * Async iterators that can be ended while they wait. A plain async generator cannot: its `return`
 * waits for the next item, so a caller that leaves the watch of a quiet key would hang.
 */

/**
 * Iterates over the items of a generator. `generate` gets a signal `ended`, which aborts when
 * `signal` does, or when the reader leaves its loop. The generator must then stop waiting.
 */
export function abortable<Item>(
  signal: AbortSignal | undefined,
  generate: (ended: AbortSignal) => AsyncGenerator<Item, undefined, undefined>
): AsyncIterableIterator<Item> {
  const returned = new AbortController()
  const items = generate(
    signal === undefined ? returned.signal : AbortSignal.any([signal, returned.signal])
  )
  return {
    next: () => items.next(),
    return: () => {
      returned.abort()
      return items.return(undefined)
    },
    [Symbol.asyncIterator]() {
      return this
    }
  }
}

/**
 * Converts the items of an async iterable. This is no generator, so that `return` reaches `source`
 * at once, even while a `next` is waiting.
 */
export function mapped<From, To>(
  source: AsyncIterable<From>,
  convert: (from: From) => To
): AsyncIterableIterator<To> {
  const items = source[Symbol.asyncIterator]()
  const end = async (): Promise<IteratorReturnResult<undefined>> => {
    await items.return?.()
    return { done: true, value: undefined }
  }
  return {
    next: async () => {
      const item = await items.next()
      if (item.done === true) return { done: true, value: undefined }
      try {
        return { done: false, value: convert(item.value) }
      } catch (error) {
        await end()
        throw error
      }
    },
    return: end,
    [Symbol.asyncIterator]() {
      return this
    }
  }
}
