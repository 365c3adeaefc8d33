/**
 * Sums up in one word whether a group is current, and where the user's edits are. This is the pure
 * function behind `useGroupStatus`.
 *
 * Several things can be true at once, so the order of the checks decides. `'saving'` comes first.
 * After it, most warnings come before work in progress, and `'synced'` is what is left. The
 * *mailbox* is the group's log of edits at its relay. The peer's state has `isShared`, which is
 * true once another member or the mailbox has all of this device's edits.
 */
import type { GroupState } from '../../store/api/group.ts'
import type { Group } from '../../groups/api/groups.ts'

/** The value of `useGroupStatus`. */
export interface GroupStatus {
  /**
   * `'synced'` is the only good word. The words `'saving'`, `'joining'`, `'checking'`, `'sending'`,
   * `'receiving'` and `'waiting'` (for the first download) pass by themselves. The others warn:
   * `'removed'` from the group, a `'withdrawn'` link, a `'full'` mailbox, no relay but friends who
   * are online (`'direct'`), nobody at all (`'disconnected'`), and a browser that is `'offline'`.
   */
  readonly word:
    | 'synced'
    | 'saving'
    | 'joining'
    | 'checking'
    | 'sending'
    | 'receiving'
    | 'waiting'
    | 'removed'
    | 'withdrawn'
    | 'full'
    | 'direct'
    | 'disconnected'
    | 'offline'
  /** The kind of the word, as for a colour. */
  readonly tone: 'good' | 'busy' | 'warning'
  /** True with a warning if some edits are only on this device, and cannot leave it now. */
  readonly hasStuckEdits: boolean
  /** True while an entry that the page reads has conflicts. Say so, also beside `'synced'`. */
  readonly hasConflicts: boolean
}

type SyncWord = Omit<GroupStatus, 'hasConflicts'>

export interface StatusFacts {
  readonly group: Pick<
    Group,
    'isJoining' | 'isRemoved' | 'isReadOnly' | 'hasUnsentEdits' | 'hasOnlySetAsideEdits'
  >
  /** The snapshot of `peer.group()`. */
  readonly state: GroupState
  /** True while an edit is not on the disk yet. */
  readonly isSaving: boolean
  /** The browser's `navigator.onLine`. */
  readonly hasNetwork: boolean
}

const busy = (word: GroupStatus['word']): SyncWord => ({
  word,
  tone: 'busy',
  hasStuckEdits: false
})

const warning = (word: GroupStatus['word'], hasStuckEdits: boolean): SyncWord => ({
  word,
  tone: 'warning',
  hasStuckEdits
})

export function groupStatusOf({ group, state, isSaving, hasNetwork }: StatusFacts): SyncWord {
  if (isSaving) return busy('saving')
  if (group.isRemoved) return warning('removed', group.hasUnsentEdits)
  const ofPeer = peerStatusOf(state)
  // A warning comes before 'joining', because the warning says why joining is stuck.
  if (ofPeer.tone === 'warning') return ofPeer
  if (group.isJoining && hasNetwork) return busy('joining')
  if (ofPeer.tone === 'busy') return ofPeer
  // An idle peer asks its mailbox only now and then, so it may not have noticed that the network is
  // gone. The browser knows that first.
  if (!hasNetwork) return warning('offline', group.hasUnsentEdits)
  // The peer has sent all its edits, so whatever is still unsent is a file on its way. The
  // exception is edits that are *set aside*: the user made them before she was removed or became a
  // viewer, and they are never sent.
  const isSetAside = group.hasOnlySetAsideEdits === true || group.isReadOnly
  return group.hasUnsentEdits && !isSetAside ? busy('sending') : ofPeer
}

function peerStatusOf(state: GroupState): SyncWord {
  const { isKnown, mailbox, firstSync, isShared, isReceiving, online } = state
  if (!isKnown || mailbox === 'checking') return busy('checking')
  if (mailbox === 'erased') return warning('withdrawn', !isShared)
  if (mailbox === 'full') return warning('full', !isShared)
  if (mailbox === 'away') return warning(online.length > 0 ? 'direct' : 'disconnected', !isShared)
  if (!isShared) return busy('sending')
  if (isReceiving) return busy('receiving')
  if (firstSync !== 'complete') return busy('waiting')
  return { word: 'synced', tone: 'good', hasStuckEdits: false }
}
