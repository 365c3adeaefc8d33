/**
 * The update-wins rule of the observed-remove map. Ada removes the key "milk", while Ben edits the
 * value under it. A removal cancels only the dots (the ids of edits) that its writer has seen. So
 * Ben's edit gives the key a new dot, and the key survives the merge.
 *
 * `dot-store.ts` explains the tree: a child `.name` is a field of a record, and `=` is a
 * last-write-wins register. Each value is a tuple of actor, counter, time and JSON.
 */
import type { DotNode, Edit } from '../api/data-types.ts'
import {
  childOf,
  JSON_TEXT,
  latest,
  leafOf,
  namesIn,
  REGISTER_NODE,
  TIME,
  withChildren
} from './dot-store.ts'
import { editOfEntry } from './removals.ts'
import { withoutSnapshots } from './snapshots.ts'

/**
 * Returns a map's entry with the dot of `edit` in place of its earlier dots. The edit supersedes
 * the concurrent edits that it has read, so their snapshots (`snapshots.ts`) are dropped.
 */
export function editedKey(entry: DotNode, edit: Edit): DotNode {
  return { ...withFreshDots(withoutSnapshots(entry), edit), values: [editOfEntry(entry, edit)] }
}

/**
 * Gives each register of a map entry the dot of `edit`, also in fields that only a newer client
 * knows. A concurrent removal of the entry has not seen that dot, so a merge keeps the registers
 * even where it has no snapshots. Each keeps its old time, so it does not win over a real concurrent change.
 *
 * `edit.upgraders` are the actors under which schema upgrades have written (`upgrades.ts`). If an
 * upgrade wrote the register, its value stays beside the renewed copy. A merge can then tell that
 * the copy comes from the upgrade, and is no edit by a user.
 */
export function withFreshDots(node: DotNode, edit: Edit): DotNode {
  const fields = namesIn(node, '.').map(
    name => [`.${name}`, withFreshDots(childOf(node, `.${name}`), edit)] as const
  )
  const { values } = childOf(node, REGISTER_NODE)
  const winner = latest(values)
  if (winner === undefined) return withChildren(node, fields)
  const writtenByUpgrade = values.filter(
    ([actor, , timeMs]) => edit.upgraders.has(actor) && timeMs === winner[TIME]
  )
  return withChildren(node, [
    ...fields,
    [
      REGISTER_NODE,
      leafOf(...writtenByUpgrade, [edit.actor, edit.counter, winner[TIME], winner[JSON_TEXT]])
    ]
  ])
}
