/** Planted bugs in how a tab makes and shows an edit. */
import type { PlantedBug } from './planted-bug.ts'

const attempts = 'unit/store/crdt/attempts.test.ts'
const requestIds = 'simulated/dynamo/requests/request-ids.test.ts'

export const editBugs: readonly PlantedBug[] = [
  {
    name: 'edit-made-to-kept-screen',
    breaks: 'an edit just after a start misses an entry that others have added meanwhile',
    file: 'store/peer/collections/editor.ts',
    find: 'shown.isKnown && shown.isEditable &&',
    replace: 'shown.isKnown &&',
    foundBy: 'simulated/store/collections/edits-at-once.test.ts'
  },
  {
    name: 'typing-waits-for-a-put',
    breaks: 'letters are lost that are typed into an entry whose put still waits',
    file: 'store/peer/collections/editor.ts',
    find: 'if (isBuiltOn) this.#edits',
    replace: 'if (false) this.#edits',
    foundBy: 'simulated/store/collections/edits-at-once.test.ts'
  },
  {
    name: 'undo-counts-anew',
    breaks: 'a counter that is put back counts twice beside a concurrent edit',
    file: 'store/crdt/known-counts.ts',
    find: 'name === COUNTER_NODE && old === undefined',
    replace: 'false',
    foundBy: 'simulated/store/collections/undo.test.ts'
  },
  {
    name: 'upgrade-stored-from-kept',
    breaks: 'an offline migration brings a deleted entry back',
    file: 'store/peer/collections/formats.ts',
    find: '(isKept || current.version >= version)',
    replace: '((isKept && false) || current.version >= version)',
    foundBy: 'simulated/store/engine/tidying.test.ts'
  },
  {
    name: 'repetition-takes-first-dot',
    breaks: 'an edit on top of a repeated update replaces a first attempt that it has not seen',
    file: 'store/sync/outbox/acknowledgements.ts',
    find: 'isRepetition && entry.isUpdate',
    replace: 'false',
    foundBy: requestIds
  },
  {
    name: 'edit-replaces-unseen',
    breaks: 'an edit supersedes a write that its screen had not shown',
    file: 'store/peer/collections/put-on-copy.ts',
    find: 'unseen.length ===',
    replace: 'unseen.length >=',
    foundBy: 'simulated/store/collections/edits-at-once.test.ts'
  },
  {
    name: 'edit-outlives-its-base',
    breaks: 'an edit that has failed counts as a part of the next',
    file: 'store/peer/collections/entry-write.ts',
    find: 'if (edit.failure !== undefined) throw edit.failure',
    replace: '',
    foundBy: 'nodejs/store/peer/live.test.ts'
  },
  {
    name: 'edit-leaves-at-its-answer',
    breaks: 'a deleted entry comes back until the mirror has the delete',
    file: 'store/peer/mirror/edits.ts',
    find: 'if (behind.length > 0) await',
    replace: 'if (behind.length < 0) await',
    foundBy: 'unit/store/mirrors.test.ts'
  },
  {
    name: 'shown-write-waits-behind',
    breaks: 'a write that is on the screen stays off the disk while an earlier edit waits',
    file: 'store/sync/requests/edit-basis.ts',
    find: 'this.#endWaitByKey.get(name)?.()',
    replace: 'this.#endWaitByKey.has(name)',
    foundBy: 'simulated/store/outbox/waiting-edits.test.ts'
  },
  {
    name: 'put-beside-its-draft',
    breaks: 'a put counts twice where a restored device brings its draft back',
    file: 'store/sync/requests/update.ts',
    find: 'draft.onTopOf(reading.record)',
    replace: 'reading.record',
    foundBy: 'simulated/store/outbox/restored-drafts.test.ts'
  },
  {
    name: 'early-draft-without-its-call',
    breaks: 'a tab that wakes repeats an early update whose draft was sent, and deleted since',
    file: 'store/sync/requests/edit-basis.ts',
    find: 'isInOrder ? ownCalls : []',
    replace: '[]',
    foundBy: 'simulated/store/tabs/early-updates-in-tabs.test.ts'
  },
  {
    name: 'retired-beside-refused',
    breaks: 'a refused edit is lost if it is retried after many starts',
    file: 'store/peer/service/direct-link.ts',
    find: 'entries.at.refused.size > 0',
    replace: 'entries.at.refused.size < 0',
    foundBy: 'simulated/store/outbox/refused-writes.test.ts'
  },
  {
    name: 'repeats-add-up',
    breaks: 'an update that a restored device repeats counts twice',
    file: 'store/crdt/attempts.ts',
    find: 'group.length > 1',
    replace: 'group.length > 99',
    devices: true
  },
  {
    name: 'repeat-made-to-its-attempt',
    breaks: 'an update is made again to a value that has it',
    file: 'store/peer/collections/entry-write.ts',
    find: '&& format.contains(siblings, name))',
    replace: '&& format.contains([], name))',
    foundBy: requestIds
  },
  {
    name: 'dropped-note-leaves-nothing',
    breaks: 'a worker that runs its jobs again counts the earlier ones twice',
    file: 'store/crdt/attempts.ts',
    find: 'withFingerprints(after.root, dropped)',
    replace: 'withFingerprints(after.root, new Map([...dropped].slice(1)))',
    foundBy: requestIds
  },
  {
    name: 'first-attempt-without-request',
    breaks: 'an update counts twice if its id comes from the error of its first attempt',
    file: 'store/crdt/attempts.ts',
    find: "request === '' || !annotations.some(lacksRequest)",
    replace: "request !== '' || !annotations.some(lacksRequest)",
    foundBy: requestIds
  },
  {
    name: 'attempt-in-doubt-forgotten',
    breaks: 'the next edit drops the note of one that may yet be repeated',
    file: 'store/crdt/actors.ts',
    find: 'this.#succeeded.get(actor + counter) === true',
    replace: 'this.#succeeded.get(actor + counter) !== undefined || counter > 0',
    foundBy: requestIds
  },
  {
    name: 'removed-attempt-stands',
    breaks: 'an attempt is undone for one that has gone with its key',
    file: 'store/crdt/attempts.ts',
    find: 'isCounted(addition) || isSummed(undoing(addition))',
    replace: 'isCounted(addition) || !isSummed(undoing(addition))',
    foundBy: attempts
  },
  {
    name: 'undoing-in-every-snapshot',
    breaks: 'the count that undoes an attempt stays when the other attempt is removed',
    file: 'store/crdt/attempts.ts',
    find: 'if (child.children.has(SNAPSHOTS_NODE))',
    replace: "if (child.children.has('??'))",
    foundBy: attempts
  }
]
