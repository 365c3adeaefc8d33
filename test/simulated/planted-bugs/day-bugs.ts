/** A planted bug for each check of the day in the life. */
import type { PlantedBug } from './planted-bugs.ts'

export const dayBugs: readonly PlantedBug[] = [
  {
    name: 'sign-out-forgets-the-parts',
    breaks: 'a sign-out deletes a refused action without a warning',
    file: 'store/device/unsent-work.ts',
    find: 'this.#keys + sum(this.#parts, piecesOf)',
    replace: 'this.#keys',
    day: true,
    check: 'NOT-ONCE'
  },
  {
    name: 'action-waits-for-no-part',
    breaks: 'an action runs before its photo is there',
    file: 'bindings/actions/earlier-work.ts',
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
