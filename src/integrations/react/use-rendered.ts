/**
 * React's hooks for a server-rendered page whose peer has not read yet. Until it has, the page
 * shows the *early rows*: the rows that the server has rendered, with the user's edits on top
 * (`app/rendered/early-rows.ts`).
 */
import { useEffect, useInsertionEffect, useRef, useState, useSyncExternalStore } from 'react'
import { firstValue, outdatedRows, type LiveRows } from '../../store/api/first-value.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { Rendered } from '../../store/api/rendered.ts'
import { earlyRows } from '../../app/rendered/early-rows.ts'
import {
  editsOn,
  type CollectionOf,
  type EditDependencies,
  type Edits
} from '../../app/rendered/edits.ts'
import { makeWaitingEdits } from '../../app/rendered/waiting-edits.ts'
import { neverChanges } from './use-live.ts'

/**
 * Returns the early rows, or `undefined` when they must not be shown. `hasRead` is true once the
 * calling component has its first result from the peer. From then on the early rows are never shown
 * again: not after a sign-out, and not by a component that mounts later.
 */
export function useEarlyRows<Value>(
  rendered: Rendered<Value> | undefined,
  hasRead: boolean
): LiveRows<Value> | undefined {
  const rows = rendered && earlyRows(rendered)
  const isOutdated = rendered !== undefined && outdatedRows.has(rendered)
  // Say that two components show the same rendered rows, and one of them gets its first read a
  // moment earlier. It sets `isReplaced`, which says that the peer's data has replaced these rows.
  // The other component must not go blank meanwhile, so it keeps the rows that it has on screen
  // until its own read. The same holds for *outdated* rows, which the server read before a change
  // that this page has already shown.
  const onScreen = useRef<typeof rows>(undefined)
  // The arguments are the subscription, the value in the browser, and the value on the server.
  const shown = useSyncExternalStore(
    rows?.shown.subscribe ?? neverChanges,
    () => {
      const isStale = isOutdated || rows?.isReplaced === true
      const isOnScreen = onScreen.current === rows
      return hasRead || (isStale && !isOnScreen) ? undefined : rows?.shown.snapshot()
    },
    () => rendered && firstValue(rendered)
  )
  useInsertionEffect(() => {
    onScreen.current = shown && rows
    if (hasRead && rows !== undefined) rows.isReplaced = true
  })
  return shown
}

/**
 * `put`, `update` and `delete` of a collection with a data type, for a page that a server has
 * rendered. While `peer` is `undefined`, an edit waits in memory, and is written when the peer is
 * there. Hooks such as `useEntries` show the edit at once, if you give them the same rendered rows
 * as `initial`. The result is the same object in each render.
 *
 * An edit that waits is written even if its component has unmounted by then, or the device is
 * offline. Up to 500 edits can wait. The function of an `update` is called a second time if the
 * entry has changed meanwhile.
 *
 * @example const { update } = useEdits(peer, () => items, undefined)
 */
export function useEdits<Value>(
  peer: Peer | undefined,
  collectionOf: CollectionOf<Value>,
  initial: Rendered<Value> | null | undefined
): Edits<Value> {
  const dependencies: EditDependencies<Value> = {
    peer,
    collectionOf,
    rendered: initial ?? undefined
  }
  const latest = useRef(dependencies)
  useInsertionEffect(() => void (latest.current = dependencies))
  useEffect(() => peer && makeWaitingEdits(peer), [peer])
  return useState(() => editsOn(() => latest.current))[0]
}
