/** Helpers with which a session combines the sync states of its writes, actions, files and documents. */
import type { Problem } from '../../store/api/parts.ts'
import type { SyncState } from '../../store/api/sync.ts'
import { live, type Live } from '../../store/support/live.ts'

/**
 * Text that a user has typed into a shared document, and that the device's disk has not taken.
 * `discard` ends the sync of that document.
 */
export interface DocumentProblem extends Problem {
  readonly kind: 'document'
  /** The key of the document. */
  readonly key: Uint8Array
}

/** The states in the order of precedence, which is the same as for a peer's own writes. */
const states: readonly SyncState[] = ['saving', 'refused', 'waiting for the network', 'saved here']

/** Combines several states into the one that comes first in `states`. */
export function stateOfAll(all: readonly SyncState[]): SyncState {
  return states.find(state => all.includes(state)) ?? 'on the server'
}

/**
 * A live value that `read` computes from `sources`. As long as the computed value is unchanged,
 * `read` must return the same object.
 */
export function following<Value>(
  sources: readonly Live<unknown>[],
  read: () => Value
): Live<Value> {
  const follow = (set: (value: Value) => void, signal: AbortSignal): void => {
    for (const source of sources)
      signal.addEventListener(
        'abort',
        source.subscribe(() => set(read()))
      )
  }
  return live(read(), follow, read)
}
