/**
 * The update-wins rule of the observed-remove map. Ada removes the key "milk", while Ben edits the
 * value under it. A removal cancels only the dots (the ids of edits) that its writer has seen. So
 * Ben's edit gives the key a new dot, and the key survives the merge with all that he saw in it.
 */
import type { DotNode, Edit } from '../api/data-types.ts'
import { editOfEntry } from './removals.ts'
import { withoutSnapshots } from './snapshots.ts'

/**
 * Returns a map's entry with the dot of `edit` in place of its earlier dots. The edit supersedes
 * the concurrent edits that it has read, so their snapshots (`snapshots.ts`) are dropped.
 */
export function editedKey(entry: DotNode, edit: Edit): DotNode {
  return { ...withoutSnapshots(entry), values: [editOfEntry(entry, edit)] }
}
