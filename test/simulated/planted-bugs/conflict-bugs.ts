/** Planted bugs in how a field keeps its concurrent values. */
import type { PlantedBug } from './planted-bug.ts'

const histories = 'unit/store/crdt/conflict-histories.test.ts'

export const conflictBugs: readonly PlantedBug[] = [
  {
    name: 'runs-alike-in-each-page',
    breaks: 'an edit of a second tab, or after a restore, counts as replaced',
    file: 'store/crdt/stamps.ts',
    find: 'this.#random.bytes(4).reduce((sum, byte) => sum * 256 + byte)',
    replace: 'this.#random.bytes(0).length',
    foundBy: histories
  },
  {
    name: 'run-goes-on-from-an-older-value',
    breaks: 'an edit replaces a later value of its own page, which its writer has not seen',
    file: 'store/crdt/stamps.ts',
    find: '(last.counter === counter || last.edit === edit)',
    replace: '(last.counter >= counter || last.edit === edit)',
    foundBy: histories
  },
  {
    name: 'stamp-names-no-unstamped-value',
    breaks: 'a value without a stamp comes back as a conflict after it was replaced',
    file: 'store/crdt/stamps.ts',
    find: "(unstampedUntilMs < 0 ? '' :",
    replace: "(unstampedUntilMs < Infinity ? '' :",
    foundBy: histories
  },
  {
    name: 'put-ends-conflicts',
    breaks: 'a put that changes nothing drops the losing values',
    file: 'store/crdt/data-types.ts',
    find: 'const endsOthers = isChanged &&',
    replace: "const endsOthers = (isChanged || edit.kind === 'put') &&",
    foundBy: histories
  },
  {
    name: 'put-states-all',
    breaks: "a tick by put contests a friend's correction",
    file: 'store/crdt/edit.ts',
    find: 'writer.isPut && statesAll(type, stored, value)',
    replace: 'writer.isPut && (statesAll(type, stored, value) || true)',
    foundBy: histories
  },
  {
    name: 'resolution-ends-unseen',
    breaks: 'a choice drops a value that has arrived since it was offered',
    file: 'store/crdt/conflicts.ts',
    find: 'isSameJson(each.value, value) && writes[0][TIME] <= each.wallTimeMs',
    replace: 'each.value !== undefined && value !== undefined',
    foundBy: histories
  },
  {
    name: 'dismissal-is-no-change',
    breaks: 'a conflict stays if the user keeps the value that is shown',
    file: 'store/crdt/conflicts.ts',
    find: 'if (isKept && ended.length === 0) return []',
    replace: 'if (isKept) return []',
    foundBy: histories
  },
  {
    name: 'undo-overwrites-revived-entry',
    breaks: 'an undo replaces the edit that has brought its entry back',
    file: 'store/crdt/deleted-entries.ts',
    find: 'if (!mayBeEdit) return { store: merged, isEdit: false }',
    replace: 'if (!mayBeEdit) return undefined',
    foundBy: histories
  },
  {
    name: 'absence-is-no-copy',
    breaks: 'a put replaces an entry that was created after its writer had read "not there"',
    file: 'store/peer/collections/put-on-copy.ts',
    find: 'if (copy === undefined ||',
    replace: 'if (copy === undefined || !hasValue(copy) ||',
    foundBy: histories
  },
  {
    name: 'edit-taken-for-an-undo',
    breaks: 'a put that takes back the edit which has revived an entry is ignored',
    file: 'store/crdt/deleted-entries.ts',
    find: 'deleted.isReadAgain = true',
    replace: 'deleted.isReadAgain = false',
    foundBy: histories
  },
  {
    name: 'reset-replaces-nothing',
    breaks: 'a concurrent edit brings back the texts that a reset has replaced',
    file: 'store/crdt/reset.ts',
    find: 'replacing(value, old.values)',
    replace: 'replacing(value, [])',
    foundBy: histories
  }
]
