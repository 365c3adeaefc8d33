/** Gives a map's key the dot of an edit, so that the key wins over a concurrent removal. */
import type { DotNode, Edit } from '../api/data-types.ts'
import { childOf, latest, leafOf, namesIn, withChildren } from './dot-store.ts'
import { editOfEntry } from './removals.ts'
import { withoutSnapshots } from './snapshots.ts'

/** An entry of a map in which this edit has changed something. */
export function editedKey(entry: DotNode, edit: Edit): DotNode {
  return { ...renewed(withoutSnapshots(entry), edit), values: [editOfEntry(entry, edit)] }
}

/**
 * Gives the registers of a map entry a new dot with their old time, also those that only a newer
 * client knows. A page of release 0.1.0 needs that to keep them through a concurrent removal of
 * the entry. An upgrade's value stays too, so that the copy is known for its own.
 */
export function renewed(node: DotNode, edit: Edit): DotNode {
  const fields = namesIn(node, '.').map(
    name => [`.${name}`, renewed(childOf(node, `.${name}`), edit)] as const
  )
  const { values } = childOf(node, '=')
  const stored = latest(values)
  if (stored === undefined) return withChildren(node, fields)
  const upgraded = values.filter(
    ([actor, , timeMs]) => edit.upgraders.has(actor) && timeMs === stored[2]
  )
  return withChildren(node, [
    ...fields,
    ['=', leafOf(...upgraded, [edit.actor, edit.counter, stored[2], stored[3]])]
  ])
}
