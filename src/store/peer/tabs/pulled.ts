/**
 * Turns a call that pushes items into an async iterator, with backpressure. The producer waits for
 * the reader, so a slow reader of a watch gets the latest state.
 */
import { abortable } from '../../engine/runtime/iterators.ts'

/** Resolves when the reader wants another item. An item that was not taken yet is replaced. */
export type Push<Item> = (item: Item) => Promise<void>

export function pulled<Item>(
  signal: AbortSignal | undefined,
  produce: (push: Push<Item>, signal: AbortSignal) => Promise<void>
): AsyncIterableIterator<Item> {
  async function* read(over: AbortSignal): AsyncGenerator<Item, undefined, undefined> {
    const slot: Item[] = []
    let wanted = Promise.withResolvers<void>()
    let wake = (): void => undefined
    const producer = { isDone: false }
    const push: Push<Item> = item => {
      slot[0] = item
      wake()
      return wanted.promise
    }
    const finish = (): void => {
      producer.isDone = true
      wanted.resolve()
      wake()
    }
    const producing = produce(push, over)
    void producing.then(finish, finish)
    while (!over.aborted) {
      if (slot.length > 0) yield slot.pop() as Item
      else if (producer.isDone) return producing.then(() => undefined)
      else {
        wanted.resolve()
        wanted = Promise.withResolvers()
        await new Promise<void>(resolve => (wake = resolve))
      }
    }
    return undefined
  }
  return abortable(signal, read)
}
