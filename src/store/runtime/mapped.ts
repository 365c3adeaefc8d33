/**
 * Converts the items of an async iterable. It is no async generator, whose `return` would wait for
 * the next item.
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
