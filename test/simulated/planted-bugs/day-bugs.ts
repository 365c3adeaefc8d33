/** A planted bug for each check of the day in the life. */
import { lineOf, type PlantedBug } from './planted-bug.ts'
import { ruleBugs } from './rule-bugs.ts'

export const dayBugs: readonly PlantedBug[] = [
  {
    name: 'refused-action-is-tidied-away',
    breaks: 'an action is neither carried out nor listed as refused',
    ...lineOf(ruleBugs, 'inbox-trimmed-of-refusals'),
    day: true,
    check: 'NOT-ONCE'
  },
  {
    name: 'action-waits-for-no-part',
    breaks: 'an action runs before its photo is there',
    file: 'store/sync/device/tab-parts.ts',
    find: 'async part => part.sent?.(signal)',
    replace: 'async part => part.kind',
    day: true,
    check: 'OVERTAKEN'
  },
  {
    name: 'session-state-without-files',
    breaks: 'a page says "on the server" while only the device has a photo',
    file: 'app/session/all-work.ts',
    find: '...parts.map(({ work }) => work.snapshot().state)',
    replace:
      "...parts.filter(({ kind }) => kind !== 'file').map(({ work }) => work.snapshot().state)",
    day: true,
    check: 'UNSENT'
  },
  {
    name: 'sign-out-deletes-before-it-counts',
    breaks: 'a cancelled sign-out has deleted the files',
    file: 'store/sync/device/forget.ts',
    find: '  parts.verify()',
    replace: '  await parts.erase(false).catch(() => parts.verify())',
    day: true,
    check: 'CHANGED'
  },
  {
    name: 'typing-waits-for-the-connection',
    breaks: 'letters that are typed just after a start are lost',
    file: 'store/peer/collections/editor.ts',
    find: 'shown.isOnScreen && !this.#isExpired(shown)',
    replace: 'shown.isOnScreen && this.#isExpired(shown)',
    day: true,
    check: 'SWALLOWED'
  },
  {
    name: 'equal-count-is-taken-for-a-move',
    breaks: 'two new counts become one, because another list has the same count',
    file: 'store/crdt/known-counts.ts',
    find: '(isReturning ? read : undefined)',
    replace: '(isReturning || true ? read : undefined)',
    day: true,
    check: 'MISCOUNTED'
  },
  {
    name: 'early-update-is-never-remade',
    breaks: 'an update at a start brings back an entry that was deleted yesterday',
    file: 'store/peer/collections/entry-write.ts',
    find: '!isUnknown && format.overwrites',
    replace: 'isUnknown && format.overwrites',
    day: true,
    check: 'UNDONE'
  },
  {
    name: 'delete-amends-nothing',
    breaks: 'an old page that puts a card before it deletes it drops its due date',
    file: 'store/crdt/unknown-fields.ts',
    find: 'for (const target of targets)',
    replace: 'for (const target of targets.slice(0, 0))',
    day: true,
    check: 'DROPPED'
  },
  {
    name: 'frozen-tab-keeps-the-sending-lock',
    breaks: 'a tab that is frozen during an upload holds up the files of all tabs',
    file: 'files/sending-lock.ts',
    find: 'this.#unansweredPings >= unansweredMax',
    replace: 'this.#unansweredPings >= unansweredMax * 1000',
    day: true,
    check: 'HELD-UP'
  },
  {
    name: 'ticket-needs-a-write',
    breaks: 'nobody can log in to a full server',
    file: 'app/session/ticketed-devices.ts',
    find: "error.code === 'ERR_CLOSED'",
    replace: "error.code !== 'ERR_CLOSED'",
    day: true,
    check: 'LOCKED-OUT'
  },
  {
    name: 'tombstone-has-no-reserve',
    breaks: 'a full server refuses the delete of a small value',
    file: 'store/engine/disk/reserve-use.ts',
    find: 'const share = isDelete ? shares.delete : 0',
    replace: 'const share = 0',
    day: true,
    check: 'LOCKED-OUT'
  },
  {
    name: 'waiting-action-is-in-no-state',
    breaks: 'a peer says "on the server" while an action waits in its outbox',
    file: 'store/sync/outbox/sync-state.ts',
    find: 'return entries.at[stage].entries.values()',
    replace: 'return [...entries.at[stage].entries.values()].filter(each => !each.isDependent)',
    foundBy: 'simulated/app/rules/order.test.ts',
    day: true,
    check: 'LEFT-UNDONE'
  }
]
