/**
 * Shares an `Awareness` of y-protocols through a presence room. Editors keep each user's name and
 * cursor in it.
 *
 * Each peer in the room (a *visitor*) publishes `[client id, state]`, where the client id is the
 * number by which Yjs knows its document. The room knows who is there and has each one's latest
 * state, so the clocks and timeouts of Yjs's own protocol are not needed.
 */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { decodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import type { StoreError } from '../../dynamo/core/errors.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import type { Visitor } from '../../store/api/presence.ts'
import { listenerThrew } from './failures.ts'
import type { DocDependencies } from './dependencies.ts'
import { checkedState, isCount } from './visitor-state.ts'

/**
 * The part of the class `Awareness` of `y-protocols/awareness` that this file uses. It is declared
 * here, so that an app without cursors does not need that package.
 */
export interface DocAwareness {
  readonly clientID: number
  readonly states: Map<number, object>
  readonly meta: Map<number, { clock: number; lastUpdated: number }>
  readonly on: (event: 'update', listener: () => void) => unknown
  readonly off: (event: 'update', listener: () => void) => unknown
  readonly emit: (event: 'change' | 'update', parts: unknown[]) => unknown
}

/** Runs until the sync is stopped. The others' states are then removed. */
export function shareAwareness(
  { peer, log, doc, failures, signal }: DocDependencies,
  awareness: DocAwareness
): void {
  const room = peer.presence<unknown>(roomOf(log))
  /** The others' states as the room has sent them, by their client ids. */
  let shown = new Map<number, object>()
  // The last errors are remembered, so that a lasting failure is reported only once.
  let publishError: StoreError | undefined
  let roomError: StoreError | undefined

  const publish = (): void => {
    const localState = awareness.states.get(awareness.clientID)
    try {
      // Editors keep class instances in the state. Other Yjs providers send those as JSON, so this
      // one does too.
      room.set(
        localState && {
          // The room demands a name. Editors read the user's name from the state instead.
          name: '',
          state: [awareness.clientID, JSON.parse(JSON.stringify(localState))]
        }
      )
      publishError = undefined
    } catch (error) {
      if (publishError === undefined) failures.report(error)
      publishError = error as StoreError
    }
  }

  const show = (visitors: readonly Visitor<unknown>[]): void => {
    const before = shown
    shown = new Map(visitors.flatMap(stateOf).filter(([client]) => client !== awareness.clientID))
    const { added, updated, removed } = changedClients(before, shown)
    if (added.length + updated.length + removed.length === 0) return
    for (const [client, state] of shown) {
      // Another user can send anything, and editors trust it, so `checkedState` sanitises it.
      if (before.get(client) !== state || !awareness.states.has(client))
        awareness.states.set(client, checkedState(state, doc))
      // An awareness drops a state that was last updated 30 seconds ago. Here the room decides who
      // has gone, so `lastUpdated: Infinity` turns that timeout off.
      awareness.meta.set(client, {
        clock: awareness.meta.get(client)?.clock ?? 0,
        lastUpdated: Infinity
      })
    }
    for (const client of removed) awareness.states.delete(client)
    try {
      for (const event of ['change', 'update'] as const)
        awareness.emit(event, [{ added, updated, removed }, room])
    } catch (cause) {
      failures.report(listenerThrew('awareness', cause))
    }
    // Listeners may read the `meta` of a removed client, so it is deleted after the events.
    for (const client of removed) awareness.meta.delete(client)
  }

  publish()
  awareness.on('update', publish)
  const unsubscribe = room.subscribe(visitors => {
    if (visitors.error !== undefined && visitors.error !== roomError)
      failures.report(visitors.error)
    roomError = visitors.error
    show(visitors)
  })
  signal.addEventListener('abort', () => {
    awareness.off('update', publish)
    unsubscribe()
    show([])
  })
}

function changedClients(
  before: ReadonlyMap<number, object>,
  now: ReadonlyMap<number, object>
): Record<'added' | 'updated' | 'removed', number[]> {
  return {
    added: [...now.keys()].filter(client => !before.has(client)),
    updated: [...now.keys()].filter(
      client => before.has(client) && before.get(client) !== now.get(client)
    ),
    removed: [...before.keys()].filter(client => !now.has(client))
  }
}

/**
 * The presence room has the name of the document's *log*, the list of its stored updates, so the
 * same permissions (*grants*) cover both. A room's name must be a text. If the log's name is not
 * valid UTF-8, the room's name is its decoded beginning, followed by a hash of the whole name. The
 * beginning is kept because a grant covers a prefix.
 */
function roomOf(log: Uint8Array): string {
  return (
    decodeUtf8(log) ?? `${new TextDecoder().decode(log.subarray(0, 256))}:${toHex(sha256(log))}`
  )
}

/** Validates a visitor's state, which may be anything. */
function stateOf({
  state,
  self
}: Visitor<unknown>): readonly (readonly [client: number, state: object])[] {
  const [client, received] = Array.isArray(state) ? (state as readonly unknown[]) : []
  return !self && isCount(client) && typeof received === 'object' && received !== null
    ? [[client, received]]
    : []
}
