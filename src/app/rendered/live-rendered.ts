/**
 * Server-rendered rows as a live value, for any framework. It shows one of three sources. First
 * come the *early rows*, which are the rendered rows with the edits that the user makes before the
 * page has a peer (`early-rows.ts`). After `follow(peer)` it shows the peer's rows, and after
 * `follow(undefined)` no rows.
 */
import type { LiveEntries, LiveEntry } from '../../store/api/collections.ts'
import {
  firstValue,
  renderedForQuery,
  isForPeer,
  outdatedRows,
  type LiveRows
} from '../../store/api/first-value.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { Rendered, RenderedEntries, RenderedEntry } from '../../store/api/rendered.ts'
import type { WatchRangeOptions } from '../../store/api/requests.ts'
import { unknownEntries, unknownEntry } from '../../store/api/unknown.ts'
import { cell, live, type Live } from '../../store/support/live.ts'
import { earlyRows } from './early-rows.ts'
import { editsOn, type CollectionOf, type EditDependencies, type Edits } from './edits.ts'
import { makeWaitingEdits } from './waiting-edits.ts'

/** The result of `liveRendered`. */
export interface LiveRendered<Value, State> extends Live<State>, Edits<Value> {
  /** Goes on with this peer. `undefined` takes the rows off the screen, as when a login has ended. */
  readonly follow: (peer: Peer | undefined) => void
}

type Range = Omit<WatchRangeOptions, 'signal'>
type StateOf<Value, Part> = Part extends string ? LiveEntry<Value> : LiveEntries<Value>

/**
 * Returns a live value that shows rendered rows, on a server too, and has `put`, `update` and
 * `delete`. Call its `follow(peer)` when the page has a peer. Edits before that are shown at once,
 * and wait for it. `part` is the id of an entry, or the options of `live`.
 *
 * @example liveRendered(undefined, () => items, { limit: 50 }).follow(peer)
 */
export function liveRendered<Value, Part extends string | Range = Range>(
  initial: Rendered<Value> | null | undefined,
  collectionOf: CollectionOf<Value>,
  part?: Part
): LiveRendered<Value, StateOf<Value, Part>> {
  const query: string | Range = part ?? {}
  // `initial` is used only if it was rendered for this query.
  const rendered = renderedForQuery(initial, undefined, query)
  const early = rendered && earlyRows(rendered)
  const noRows = cell<LiveRows<Value>>(typeof query === 'string' ? unknownEntry : unknownEntries)
  // `source` is a live value of live values: it holds whichever of the three sources is shown. It
  // begins with the early rows, unless a peer's rows have replaced them before (`isReplaced`).
  // Showing them again would then go back in time.
  const source = cell<Live<LiveRows<Value>>>(early?.isReplaced === false ? early.shown : noRows)
  let dependencies: EditDependencies<Value> = { peer: undefined, collectionOf, rendered }
  // The state that is on the screen. `read` goes on returning it while a new peer has not read yet.
  let lastShown = source.snapshot().snapshot()

  const read = (): LiveRows<Value> => {
    const rows = source.snapshot()
    const state = rows.snapshot()
    const isOfPeer = rows !== early?.shown && rows !== noRows
    if (isOfPeer) {
      // Until the peer has read, its live value is empty, or has just the rendered rows without the
      // page's edits. The screen keeps what it has meanwhile.
      const isUnread = state === noRows.snapshot() || state === (rendered && firstValue(rendered))
      if (isUnread) return lastShown
      if (early !== undefined) early.isReplaced = true
    }
    lastShown = state
    return state
  }
  const followSource = (set: (state: LiveRows<Value>) => void, signal: AbortSignal): void => {
    let unsubscribeRows: (() => void) | undefined
    const unsubscribeSource = source.subscribe(rows => {
      unsubscribeRows?.()
      unsubscribeRows = rows.subscribe(() => set(read()))
    })
    signal.addEventListener('abort', () => {
      unsubscribeSource()
      unsubscribeRows?.()
    })
  }
  const open = (peer: Peer): Live<LiveRows<Value>> =>
    typeof query === 'string'
      ? collectionOf(peer).liveEntry(query, { initial: rendered as RenderedEntry<Value> })
      : collectionOf(peer).live({ ...query, initial: rendered as RenderedEntries<Value> })
  const isOfShownUser = (peer: Peer): boolean =>
    dependencies.rendered ? isForPeer(dependencies.rendered, peer) : peer === dependencies.peer

  return {
    ...(live(lastShown, followSource, read) as Live<StateOf<Value, Part>>),
    ...editsOn(() => dependencies),
    follow: peer => {
      // Until the new peer has read, the screen keeps its rows, but only if they are the same
      // user's.
      const isSameUser = peer !== undefined && isOfShownUser(peer)
      lastShown = isSameUser ? read() : noRows.snapshot()
      dependencies = { peer, collectionOf, rendered: undefined }
      if (peer !== undefined) makeWaitingEdits(peer)
      const rows = peer === undefined ? noRows : open(peer)
      // The store marks rendered rows as outdated if the page has already shown a newer state of
      // their list, as when a router fetched them long before the click. They must not stay on the
      // screen.
      const isEarly = source.snapshot() === early?.shown
      if (isEarly && rendered && outdatedRows.has(rendered)) lastShown = noRows.snapshot()
      source.set(rows)
    }
  }
}
