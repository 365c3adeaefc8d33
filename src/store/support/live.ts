/** Observable values, in the form that UI frameworks subscribe to. */
import { StoreError } from '../../dynamo/core/errors.ts'

/**
 * A value that changes over time. You can use it as a Svelte store, pass it to `from` of Solid 1,
 * or pass its two functions to React's `useSyncExternalStore`.
 */
export interface Live<Value> {
  /**
   * Calls `listener` now and after every change. Returns a function that unsubscribes. Nothing is
   * read while nobody is subscribed.
   *
   * @example const stop = items.live().subscribe(({ entries }) => render(entries))
   */
  readonly subscribe: (listener: (value: Value) => void) => () => void
  /**
   * The latest value: the same object until it changes.
   *
   * @example const { entries } = list.snapshot()
   */
  readonly snapshot: () => Value
}

export function mustBeListener(listener: unknown): void {
  if (typeof listener !== 'function')
    throw new StoreError('ERR_OPTIONS', 'subscribe needs a function.')
}

/**
 * Makes a lazy observable. `follow` runs from the first subscriber on, and its signal aborts when
 * the last one has gone. Setting the same value again notifies nobody.
 *
 * If `read` is given, `snapshot` calls it, and so can return a value that the listeners have never
 * heard. Say that the value is a write's status, and the listeners have last heard `'saved'`. React
 * renders during the next write, and its snapshot says `'saving'`. When that write ends,
 * `set('saved')` repeats the last value. It must notify all the same (`hasSnapshotDiffered`), or
 * the screen would say `'saving'` for good.
 */
export function live<Value>(
  first: Value,
  follow: (set: (value: Value) => void, signal: AbortSignal) => void,
  read?: () => Value
): Live<Value> {
  const listeners = new Set<() => Promise<void>>()
  let current = first
  let hasSnapshotDiffered = false
  let following: AbortController | undefined
  return {
    snapshot: () => {
      const value = read === undefined ? current : read()
      hasSnapshotDiffered ||= value !== current
      return value
    },
    subscribe: listener => {
      mustBeListener(listener)
      if (following === undefined) {
        following = new AbortController()
        const { signal } = following
        follow(value => {
          if (signal.aborted || (value === current && !hasSnapshotDiffered)) return
          hasSnapshotDiffered = false
          current = value
          for (const notify of listeners) void notify()
        }, signal)
      }
      // Async, so that a listener's exception is reported by the platform and stops no other
      // listener.
      const notify = async (): Promise<void> => listener(current)
      listeners.add(notify)
      void notify()
      return () => {
        if (!listeners.delete(notify) || listeners.size > 0) return
        following?.abort()
        following = undefined
      }
    }
  }
}

/** A live value that its owner sets, whether or not anybody is subscribed. */
export interface Cell<Value> extends Live<Value> {
  readonly set: (value: Value) => void
}

export function cell<Value>(first: Value): Cell<Value> {
  let current = first
  let notify: ((value: Value) => void) | undefined
  const { subscribe } = live(first, set => {
    notify = set
    set(current)
  })
  return {
    subscribe,
    snapshot: () => current,
    set: value => {
      current = value
      notify?.(value)
    }
  }
}

/** Resolves as soon as the condition holds for the live value, or the signal has aborted. */
export function until<Value>(
  source: Live<Value>,
  holds: (value: Value) => boolean,
  signal: AbortSignal
): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>()
  const end = (): void => resolve()
  const unsubscribe = source.subscribe(value => (holds(value) || signal.aborted) && end())
  signal.addEventListener('abort', end)
  return promise.finally(() => {
    signal.removeEventListener('abort', end)
    unsubscribe()
  })
}
