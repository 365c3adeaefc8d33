/**
 * Detects a lost update: whether an edit of a stale copy would undo what others have done since. Ada's
 * screen has yesterday's entry, and she adds a size to an array in a register. Ben has added a colour
 * meanwhile. Her array would replace his, so her update runs again on his value (`entry-write.ts`).
 *
 * Each value in the tree is a tuple of actor, counter, time and JSON. `dot-store.ts` lists the
 * kinds of nodes.
 */
import type { DotNode } from '../api/data-types.ts'
import { childOf, emptyNode, isEntry, JSON_TEXT, latest, REGISTER_NODE, TIME } from './dot-store.ts'
import { isFieldOrKey } from './moves.ts'

/**
 * `base` is the stale copy, `own` is that copy after the edit, and `theirs` is the value as others
 * have left it. Returns true if merging `own` into `theirs` would do one of two things:
 *
 * - Bring back a map's key that the others have removed.
 * - Replace an object or array in a register that the others have changed. Such a value has parts
 *   that the edit has only copied from `base`. A text, a number or a flag has no such parts, so
 *   there the later edit rightly wins.
 *
 * Counters and sets lose nothing in a merge.
 */
export function overwrites(base: DotNode, own: DotNode, theirs: DotNode): boolean {
  const [baseValue, ownValue, theirValue] = [base, own, theirs].map(node =>
    latest(childOf(node, REGISTER_NODE).values)
  )
  // The edit replaces their value only if both have changed the register, to different values. The
  // later value wins the merge, so the `if` below also compares the times.
  const isChangedByBoth =
    ownValue?.[JSON_TEXT] !== baseValue?.[JSON_TEXT] &&
    theirValue?.[JSON_TEXT] !== baseValue?.[JSON_TEXT] &&
    theirValue?.[JSON_TEXT] !== ownValue?.[JSON_TEXT]
  // The JSON of an array or an object.
  const isComposite = ownValue !== undefined && /^[[{]/.test(ownValue[JSON_TEXT])
  if (
    isChangedByBoth &&
    isComposite &&
    theirValue !== undefined &&
    theirValue[TIME] <= ownValue[TIME]
  )
    return true
  // The same check runs on each field of a record and each key of a map (`isEntry`). `old` is that
  // child in the stale copy, and `other` is the child as the others have left it.
  return [...own.children].some(([name, child]) => {
    if (!isFieldOrKey(name)) return false
    const old = childOf(base, name)
    const other = childOf(theirs, name)
    if (!isEntry(name) || old === emptyNode) return overwrites(old, child, other)
    // This is a map's key that the stale copy already had. Its `values` record its last edits, so
    // they differ if this edit has touched it. If the others have removed the key meanwhile
    // (`emptyNode`), the edit would bring it back.
    const isEdited = String(old.values) !== String(child.values)
    return isEdited && (other === emptyNode || overwrites(old, child, other))
  })
}
