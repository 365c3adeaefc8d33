/**
 * Lets a page show, in one place, that some of its entries have conflicts to review. A peer does
 * not know the app's types, so it cannot find conflicts by itself. Each hook that reads entries
 * therefore reports here whether it has found any, and `useHasConflicts` needs no list of the app's
 * collections.
 */
import { useEffect, useMemo } from 'react'
import type { Remarks } from '../../store/api/remarks.ts'
import type { Peer } from '../../store/api/peer.ts'
import { cell, type Cell } from '../../store/support/live.ts'
import { useLive } from './use-live.ts'

/** For each peer, how many mounted hooks have an entry with a conflict. */
const reporters = /* @__PURE__ */ new WeakMap<object, Cell<number>>()

function reportersOf(peer: object): Cell<number> {
  const count = reporters.get(peer) ?? cell(0)
  reporters.set(peer, count)
  return count
}

/**
 * True while an entry that this page reads from the peer has `conflicts`. That covers `useEntries`,
 * `useEntry` and the hooks of indexes. Use it to show a notice beside the sync state.
 *
 * @example <output>{useSyncState(peer)}{useHasConflicts(peer) && ' · edits to review'}</output>
 */
export function useHasConflicts(peer: Peer | undefined): boolean {
  return useLive(peer && reportersOf(peer), 0) > 0
}

export function useReportedConflicts(peer: object | undefined, hasConflicts: boolean): void {
  useEffect(() => {
    if (peer === undefined || !hasConflicts) return undefined
    const count = reportersOf(peer)
    count.set(count.snapshot() + 1)
    return () => count.set(count.snapshot() - 1)
  }, [peer, hasConflicts])
}

export function useReportedEntries<Value>(
  peer: object | undefined,
  entries: readonly Remarks<Value>[]
): void {
  const hasConflicts = useMemo(() => entries.some(({ conflicts }) => conflicts), [entries])
  useReportedConflicts(peer, hasConflicts)
}
