/** Planted bugs for the checks of the model's rules in the day in the life. */
import type { PlantedBug } from './planted-bug.ts'

const bugs: readonly PlantedBug[] = [
  {
    name: 'restated-field-is-no-change',
    breaks: "a limited role dates a closed field later, and undoes another's offline edit of it",
    file: 'app/model/validate.ts',
    find: 'statedFields(write.peerId).find(isReadOnly)',
    replace: 'statedFields(write.peerId).slice(0, 0).find(isReadOnly)',
    check: 'LET-IN'
  },
  {
    name: 'losing-value-is-no-change',
    breaks: 'a limited role adds a conflict to a closed field',
    file: 'store/crdt/conflict-audit.ts',
    find: 'gained.some(isEdit) ||',
    replace: '',
    check: 'LET-IN'
  },
  {
    name: 'losing-value-needs-no-schema',
    breaks: 'a value that breaks the schema is stored as a conflict',
    file: 'store/peer/collections/write-effect.ts',
    find: 'valuesToFit: () => [after(), ...values.losers()]',
    replace: 'valuesToFit: () => [after()]',
    check: 'LET-IN'
  },
  {
    name: 'order-keeps-no-conflict',
    breaks: 'of two concurrent notes, one is dropped',
    file: 'store/crdt/stamps.ts',
    find: 'next === undefined || !(isReplaced || isCopy)',
    replace: 'next === undefined',
    check: 'OVERWRITTEN'
  },
  {
    name: 'lagging-server-judges-alone',
    breaks: "a server that lags takes the edits of others for the writer's, and refuses her",
    file: 'dynamo/protocol/requests/checked-puts.ts',
    find: 'serving === next && owners.length === 1 && owners[0] === routing.self',
    replace: 'serving === next',
    check: 'TURNED-AWAY'
  },
  {
    name: 'upgrade-counts-against-the-role',
    breaks: "an old tab's edit is refused for the field that upgrade fills in",
    file: 'app/model/validate.ts',
    find: "changed.length === 0 ? undefined : effect.original('after')",
    replace: "changed.length >= 0 ? undefined : effect.original('after')",
    check: 'TURNED-AWAY'
  },
  {
    name: 'limited-role-inherits-the-spare-copy',
    breaks: 'after a restore, an edit is only on a device whose role may not write it',
    file: 'store/sync/outbox/delivered-writes.ts',
    find: 'receipt.isRetained && isChecked &&',
    replace: 'false && isChecked &&',
    foundBy: 'simulated/app/checked-restore.test.ts'
  },
  {
    name: 'rebase-claims-the-edits-of-others',
    breaks: "a teammate's lost edit no longer counts when her device brings it",
    file: 'store/crdt/store-rebase.ts',
    find: '[...onto.seen, ...own]',
    replace: '[...merged.seen, ...own]',
    foundBy: 'simulated/app/rebasing.test.ts'
  },
  {
    name: 'steps-are-coalesced',
    breaks: 'offline edits that are each allowed are refused as one write',
    file: 'app/model/steps.ts',
    find: 'values.every(before => isAllowedFrom(before))',
    replace: 'true',
    foundBy: 'simulated/app/checked-steps.test.ts'
  }
]

export const modelBugs: readonly PlantedBug[] = bugs.map(bug => ({
  ...bug,
  day: true,
  model: true
}))
