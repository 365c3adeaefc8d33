/**
 * React's hooks that keep a browser's groups in sync, and that say how far they are: a status for
 * the open group, a background sync of the groups that are
 * not open, and a name that all members share.
 */
import { useEffect, useState, useSyncExternalStore } from 'react'
import type { Collection } from '../../store/api/collections.ts'
import type { Group, Groups, UnsyncedGroup } from '../../groups/api/groups.ts'
import type { Peer } from '../../store/api/peer.ts'
import { groupStatusOf, type GroupStatus } from './group-status.ts'
import { useEntry, useGroup, useSyncState } from './live-hooks.ts'
import { onPageEvents } from './page-events.ts'
import { useHasConflicts } from './use-has-conflicts.ts'
import { useCurrentLink } from './use-links.ts'

const syncEveryMs = 60_000
const followNetwork = (changed: () => void): (() => void) =>
  onPageEvents(['online', 'offline'], changed)

/**
 * One word for whether the group is current, and where the user's edits are. `hasConflicts` says
 * whether there is something to review.
 *
 * @example const { word, tone } = useGroupStatus(group, useGroupPeer(groups, group.id))
 */
export function useGroupStatus(group: Group, peer: Peer | undefined): GroupStatus {
  const state = useGroup(peer)
  const isSaving = useSyncState(peer) === 'saving'
  const hasNetwork = useSyncExternalStore(
    followNetwork,
    () => navigator.onLine,
    () => true
  )
  const hasConflicts = useHasConflicts(peer)
  return { ...groupStatusOf({ group, state, isSaving, hasNetwork }), hasConflicts }
}

/**
 * Does nothing, and can be left out: every page asks before it closes with an unstored edit.
 *
 * @example useUnsavedWarning(useGroupPeer(groups, group.id))
 */
export function useUnsavedWarning(_peer: Peer | undefined): void {
  // `createPeer` has seen to it.
}

/**
 * Calls `groups.sync()` at the start, when `openId` or the network changes, and once a minute while
 * somebody uses the page. An idle page calls it only for a group that is still to be sent or
 * downloaded. Returns the groups that the last call could not sync. `openId` names the group on the screen.
 *
 * It pauses while the page's address is a link, such as an invite. That may be a group's new link,
 * and edits must then no longer be sent to its old one.
 *
 * @example const unsynced = useBackgroundSync(groups, group.id)
 */
export function useBackgroundSync(
  groups: Groups,
  openId: string | undefined
): readonly UnsyncedGroup[] {
  const [unsynced, setUnsynced] = useState<readonly UnsyncedGroup[]>([])
  // Say that Ben was removed from a group, and the group has got a new invite link. Ada is just
  // opening that link. A sync at this moment would send her offline edits to the old link, which
  // Ben can still read.
  const isPaused = useCurrentLink() !== undefined
  useEffect(
    () => (isPaused ? undefined : keepSynced(groups, openId, setUnsynced)),
    [groups, openId, isPaused]
  )
  return unsynced
}

/**
 * Syncs when the page appears or the network changes, once a minute while the user is active, and
 * once a minute for as long as a group has work left. Returns a function that stops.
 */
function keepSynced(
  groups: Groups,
  openId: string | undefined,
  report: (unsynced: readonly UnsyncedGroup[]) => void
): () => void {
  let syncedAtMs = 0
  const reportFailure = ({ message }: Error): void =>
    report((groups.live().snapshot().groups ?? []).map(({ id }) => ({ id, problem: message })))
  const sync = (): void => {
    if (document.hidden) return
    syncedAtMs = Date.now()
    groups.sync().then(report, reportFailure)
  }
  const syncIfDue = (): void => {
    // The user may have set the clock back.
    if (Math.abs(Date.now() - syncedAtMs) >= syncEveryMs) sync()
  }
  // A group that is not on the screen has work left if it is still to be downloaded (`isWaiting`),
  // or has edits to send. Edits that are *set aside*, as after a removal, are never sent by a sync.
  const isUnfinished = (group: Group): boolean =>
    group.id !== openId &&
    !group.isRemoved &&
    (group.isWaiting || (group.hasUnsentEdits && !group.hasOnlySetAsideEdits))
  const syncIfUnfinished = (): void =>
    void groups.list().then(all => all.some(isUnfinished) && sync(), reportFailure)

  const timer = setInterval(syncIfUnfinished, syncEveryMs)
  const stopChanges = onPageEvents(['online', 'offline', 'visibilitychange'], sync)
  const stopUses = onPageEvents(['focus', 'keydown', 'pointerdown', 'pointermove'], syncIfDue)
  sync()
  return () => {
    clearInterval(timer)
    stopChanges()
    stopUses()
  }
}

/** Options of `useSharedName`. */
export interface SharedNameOptions {
  /** The collection of texts whose entry `'name'` has the name, once the group's peer is there. */
  readonly collection: Collection<string> | undefined
  /** A longer name is cut, since any member can write one. At most 1,000. @default 200 */
  readonly lengthMax?: number | undefined
  /** Gets the error if a name cannot be stored, as on a full disk. */
  readonly onError: (error: unknown) => void
}

/**
 * Keeps `group.name`, which is a label on this device, equal to a name in the group's data. While
 * the data has no name, the label is written there, so a new group shares the name that you gave to
 * `groups.create`. To rename the group for everybody, write that entry.
 *
 * @example useSharedName(groups, group, { collection: peer.collection('settings', { of: text() }), onError: console.error })
 */
export function useSharedName(groups: Groups, group: Group, options: SharedNameOptions): void {
  const { collection, lengthMax = 200, onError } = options
  const { id, name: label, isReadOnly, isWaiting } = group
  const { value, isKnown } = useEntry(collection, 'name')
  const name = value?.slice(0, lengthMax)
  const mayWrite = !isReadOnly && !isWaiting
  const isUnnamed = isKnown && name === undefined && label !== '' && mayWrite
  // `label` is no dependency on purpose. All tabs share the label, but one tab may still have the
  // old name in its data while another has the new one. If each reacted to the label, they would
  // set it back and forth for ever.
  useEffect(() => {
    if (name !== undefined && name !== label) groups.rename(id, name).catch(onError)
    if (isUnnamed) collection?.update('name', () => label).catch(onError)
  }, [collection?.peer, name, isUnnamed])
}
