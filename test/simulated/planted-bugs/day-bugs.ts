/** A planted bug for each check of the day in the life. */
import type { PlantedBug } from './planted-bugs.ts'

export const dayBugs: readonly PlantedBug[] = [
  {
    name: 'refused-action-is-tidied-away',
    breaks: 'an action is neither carried out nor listed as refused',
    file: 'bindings/actions/page.ts',
    find: 'answer !== undefined && answer.refusal === undefined',
    replace: 'answer !== undefined',
    day: true,
    check: 'NOT-ONCE'
  },
  {
    name: 'action-waits-for-no-part',
    breaks: 'an action runs before its photo is there',
    file: 'store/device/tab-parts.ts',
    find: 'async part => part.sent?.(signal)',
    replace: 'async part => part.kind',
    day: true,
    check: 'OVERTAKEN'
  },
  {
    name: 'session-state-without-files',
    breaks: 'a page says "on the server" while only the device has a photo',
    file: 'bindings/session/all-work.ts',
    find: '...parts.map(({ work }) => work.snapshot().state)',
    replace:
      "...parts.filter(({ kind }) => kind !== 'file').map(({ work }) => work.snapshot().state)",
    day: true,
    check: 'UNSENT'
  },
  {
    name: 'sign-out-deletes-before-it-counts',
    breaks: 'a cancelled sign-out has deleted the files',
    file: 'store/device/forget.ts',
    find: '  parts.verify()',
    replace: '  await parts.erase(false).catch(() => parts.verify())',
    day: true,
    check: 'CHANGED'
  }
]
