/** Planted bugs in how a tab makes and shows an edit. */
import type { PlantedBug } from './planted-bugs.ts'

export const editBugs: readonly PlantedBug[] = [
  {
    name: 'edit-made-to-kept-screen',
    breaks: 'an edit just after a start undoes what others did meanwhile',
    file: 'store/collections/editor.ts',
    find: 'isKnown && (isEditable ||',
    replace: 'isKnown && (true ||',
    foundBy: 'simulated/scenarios/edits-at-once.test.ts'
  },
  {
    name: 'edit-replaces-unseen',
    breaks: 'an edit supersedes a write that its screen had not shown',
    file: 'store/collections/editor.ts',
    find: 'unseen.length === 0 ?',
    replace: 'unseen.length >= 0 ?',
    foundBy: 'simulated/scenarios/edits-at-once.test.ts'
  },
  {
    name: 'edit-outlives-its-base',
    breaks: 'an edit that has failed counts as a part of the next',
    file: 'store/collections/editor.ts',
    find: 'if (edit.failure !== undefined) throw edit.failure',
    replace: '',
    foundBy: 'nodejs/store/live.test.ts'
  },
  {
    name: 'edit-leaves-at-its-answer',
    breaks: 'a deleted entry comes back until the mirror has the delete',
    file: 'store/mirror/edits.ts',
    find: 'if (behind.length > 0) await',
    replace: 'if (behind.length < 0) await',
    foundBy: 'unit/store/mirror/mirrors.test.ts'
  },
  {
    name: 'shown-write-waits-behind',
    breaks: 'a write that is on the screen stays off the disk while an earlier edit waits',
    file: 'store/requests/edit-basis.ts',
    find: 'this.#waits.get(name)?.()',
    replace: 'this.#waits.has(name)',
    foundBy: 'simulated/scenarios/waiting-edits.test.ts'
  },
  {
    name: 'put-beside-its-draft',
    breaks: 'a put counts twice where a restored device brings its draft back',
    file: 'store/requests/update.ts',
    find: 'draft.onTopOf(reading.record)',
    replace: 'reading.record',
    foundBy: 'simulated/scenarios/restored-drafts.test.ts'
  }
]
