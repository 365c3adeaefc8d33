/**
 * The observable behind `peer.group()`: this tab's copy of who is online, and of whether its writes
 * have reached others. The running peer computes that state (`../service/group.ts`).
 */
import { live, type Live } from '../../support/live.ts'
import type { GroupState } from '../../api/group.ts'
import { untilStopped } from '../../engine/runtime/stop-reason.ts'
import type { EngineLink } from '../service/engine-link.ts'

export function groupState(engineLink: EngineLink): Live<GroupState> {
  let latest: GroupState = { isKnown: false, online: [], isShared: false, isReceiving: false }
  let subscription: AbortSignal | undefined
  let notify: ((state: GroupState) => void) | undefined
  /**
   * Keeps the same object while the state is equal, because React compares snapshots by identity.
   */
  const update = (state: GroupState = latest): GroupState => {
    // The peer starts anew under a new link, and when the tab that ran it closes. This page goes
    // on, so it is not told of a start again (`mailbox/member/mailbox-sync.ts`).
    const isRestart = state.mailbox === 'checking' && (latest.mailbox ?? 'checking') !== 'checking'
    const shown: GroupState = isRestart
      ? { ...state, mailbox: 'syncing', isReceiving: true }
      : state
    if (JSON.stringify(shown) !== JSON.stringify(latest)) latest = shown
    return latest
  }
  const read = (): GroupState => update(engineLink.group())
  // This listener runs when the group moves to a new invite link, which has a new mailbox. It
  // resets who is online, and whether this device's writes have reached other members and the
  // mailbox. Those facts were about the old link, and the app would take them for facts about the
  // new one.
  engineLink.relinking?.listeners.add(() => {
    const mailbox = latest.mailbox && ({ mailbox: 'checking', isInMailbox: false } as const)
    if (latest.isKnown) update({ ...latest, ...mailbox, online: [], isShared: false })
    if (subscription?.aborted === false) notify?.(latest)
  })
  const follow = (set: (state: GroupState) => void, signal: AbortSignal): void => {
    subscription = signal
    notify = set
    set(read())
    // The call fails only when the peer has stopped, which `untilStopped` reports.
    engineLink
      .call('group', { signal, back: async state => set(update(state)) })
      .catch(() => undefined)
  }
  // While there is a subscriber, a snapshot returns what that subscriber was last told, and does
  // not read the state afresh. Say that the state goes from A to B and back so quickly that the
  // subscription reports nothing. A fresh read in between would make React draw B. No event would
  // follow, so B would stay on the screen.
  const snapshot = (): GroupState => (subscription?.aborted === false ? latest : read())
  return untilStopped(engineLink.stopped, live(latest, follow, snapshot), (_reason, last) => ({
    ...last,
    online: [],
    isReceiving: false
  }))
}
