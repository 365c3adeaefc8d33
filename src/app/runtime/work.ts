/** Helpers with which actions, files and documents report their sync state and their refusals. */
import type { ErrorCode, StoreError } from '../../dynamo/core/errors.ts'
import type { PartWork, Problem } from '../../store/api/parts.ts'
import type { SyncState } from '../../store/api/sync.ts'
import { live, type Live } from '../../store/support/live.ts'

/** Typed text that the device's disk has not taken. `discard` ends the sync of its document. */
export interface DocumentProblem extends Problem {
  readonly kind: 'document'
  /** The key of the document. */
  readonly key: Uint8Array
}

export const noWork: PartWork = { state: 'on the server', unsent: 0, refused: 0, problems: [] }

/** By precedence, as a peer reports them for its writes. */
const states: readonly SyncState[] = ['saving', 'refused', 'waiting for the network', 'saved here']

/** The one state of several kinds of work. */
export function stateOfAll(all: readonly SyncState[]): SyncState {
  return states.find(state => all.includes(state)) ?? 'on the server'
}

const tooMany = 'There is no room for more.'
const reasons: { readonly [Code in ErrorCode]?: string } = {
  ERR_FORBIDDEN: 'You do not have the permission.',
  ERR_LIST_FULL: tooMany,
  ERR_MAX_KEYS: tooMany,
  ERR_QUOTA: tooMany,
  ERR_HINTS_FULL: 'Too many changes wait for the network.',
  ERR_VALUE_TOO_LARGE: 'It is too large.',
  ERR_TOO_MANY_SIBLINGS: 'Too many others have changed it at the same time.',
  ERR_NOT_FOUND: 'It has been deleted.',
  ERR_VALUE_MALFORMED: 'It is damaged.',
  ERR_IO: 'The storage of this device has failed.'
}

/** For an end user. `what` is such as `'A file was not uploaded.'` */
export function reasonFor(what: string, { code, details }: StoreError): string {
  if (code === 'ERR_REJECTED' && typeof details['reason'] === 'string')
    return `${what} ${details['reason']}`
  return `${what} ${reasons[code] ?? 'Something has gone wrong.'}`
}

/** A live value that is computed from others. `read` must return the same object until it changes. */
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
