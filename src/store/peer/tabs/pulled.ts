/**
 * Adapts a producer that pushes items through a callback to an async iterator, with backpressure.
 * Watches and change feeds reach a tab as such callbacks (`carrier.ts`, `carried-changes.ts`), and
 * the app reads them with `for await`.
 *
 * The buffer holds one item, and the producer should await each `push`. If it pushes again before
 * the reader has taken the item, the new item replaces the old one. So a slow reader of a watch
 * gets the latest state, and no queue builds up.
 */
import { abortable } from '../../engine/runtime/iterators.ts'

/** Hands over an item, in place of any that was not taken. Resolves when the reader wants more. */
export type Push<Item> = (item: Item) => Promise<void>

/**
 * Calls `produce` when the reader asks for its first item. The iterator ends when `produce` has
 * resolved and its last item is taken, and throws if `produce` rejects.
 */
export function pulled<Item>(
  signal: AbortSignal | undefined,
  produce: (push: Push<Item>, signal: AbortSignal) => Promise<void>
): AsyncIterableIterator<Item> {
  async function* read(over: AbortSignal): AsyncGenerator<Item, undefined, undefined> {
    const slot: Item[] = []
    // Each side waits for the other: the producer for `wanted`, which the reader resolves when it
    // finds the slot empty, and the reader for `wake`, which a push or the end calls.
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
