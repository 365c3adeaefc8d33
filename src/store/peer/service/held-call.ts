/**
 * Delays a call while the peer restarts, for `direct-link.ts`. `restarted` resolves when the peer
 * runs again. All held calls wait for that one promise, so they go on in the order of their
 * arrival.
 */
import type { Logger } from '../../../dynamo/ports/logger.ts'
import { reasonOf } from '../../support/text.ts'

/**
 * Returns at once, with a stand-in for what `call` will return. `kind` says what that is
 * (`call-table.ts`): a promise for `'result'`, and an async iterable for `'stream'`. Nobody awaits
 * a call of the kind `'nothing'`, so its failure is only logged.
 */
export function heldCall(
  kind: 'result' | 'stream' | 'nothing',
  restarted: Promise<unknown>,
  call: () => unknown,
  logger: Logger
): unknown {
  switch (kind) {
    case 'result':
      return restarted.then(call)
    case 'stream':
      return heldStream(restarted, call as () => AsyncIterable<unknown>)
    case 'nothing':
      return void restarted
        .then(call)
        .catch((error: unknown) => logger.warn('a call has failed', { reason: reasonOf(error) }))
  }
}

/**
 * Delays a stream, such as a watch. This is no async generator, because that would open the stream
 * some microtasks late. A later call that resizes the watch would then run before the watch exists.
 */
function heldStream(
  restarted: Promise<unknown>,
  open: () => AsyncIterable<unknown>
): AsyncIterable<unknown> {
  let items: AsyncIterator<unknown> | undefined
  const stream: AsyncIterableIterator<unknown> = {
    next: () => restarted.then(() => (items ??= open()[Symbol.asyncIterator]()).next()),
    return: () => restarted.then(() => items?.return?.() ?? { done: true, value: undefined }),
    [Symbol.asyncIterator]: () => stream
  }
  return stream
}
