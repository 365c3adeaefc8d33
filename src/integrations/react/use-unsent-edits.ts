/**
 * React's hook for the edits that a group never got, and a helper that shows such an edit. Ben
 * edits offline, and Ada removes him meanwhile, so his device can no longer send those edits. His
 * page can list them, and save them as a file for her (`dialogs/unsent.tsx`).
 */
import { useEffect, useState } from 'react'
import type { Collection } from '../../store/api/collections.ts'
import type { Group, GroupsWithPeople } from '../../groups/api/groups.ts'
import type { UnsentEdit, UnsentEdits } from '../../groups/api/people.ts'

/** The value of `useUnsentEdits`. */
export interface StrandedEdits extends UnsentEdits {
  /** Gives the edits up, so ask the user first. */
  readonly discard: () => Promise<void>
}

/**
 * The edits that the group never got, because the user was removed or has become a viewer. It is
 * `undefined` while there are none. `onError` gets the error if they cannot be read.
 *
 * @example const count = useUnsentEdits(groups, group, console.error)?.edits.length
 */
export function useUnsentEdits(
  groups: GroupsWithPeople,
  group: Group,
  onError: (error: unknown) => void
): StrandedEdits | undefined {
  const { id, isRemoved, isReadOnly, hasUnsentEdits } = group
  // The result keeps its group's id, so that it is not shown after a switch to another group.
  const [read, setRead] = useState<{ readonly id: string; readonly unsent: UnsentEdits }>()
  const mayHaveSome = isRemoved === true || hasUnsentEdits
  useEffect(() => {
    if (!mayHaveSome) return undefined
    let isLatest = true
    groups.people.unsentEdits(id).then(unsent => isLatest && setRead({ id, unsent }), onError)
    return () => {
      isLatest = false
    }
  }, [groups, id, isRemoved, isReadOnly, hasUnsentEdits])
  if (!mayHaveSome || read?.id !== id || read.unsent.edits.length === 0) return undefined
  const discard = async (): Promise<void> => {
    await groups.people.discardUnsentEdits(id)
    setRead(undefined)
  }
  return { ...read.unsent, discard }
}

/**
 * The value that an edit gives to an entry of this collection. It is `undefined` for a delete, for
 * an edit of another collection, and for a value that cannot be read.
 *
 * @example const texts = (await groups.people.unsentEdits(group.id)).edits.map(edit => valueOfEdit(peer.collection('notes', { of: text() }), edit))
 */
export function valueOfEdit<Value>(
  collection: Collection<Value>,
  edit: UnsentEdit
): Value | undefined {
  const { list, item, value, text, wallTimeMs } = edit
  if (list !== collection.list || item === undefined || value === undefined) return undefined
  // A collection decodes *siblings*, the concurrent values of an entry, so the edit is dressed as
  // one. The fields in `unordered` serve only to order several siblings, so they can stay blank for
  // a single one.
  const unordered = { writer: undefined, writerReplica: '', hybridTime: 0, requestId: '', dot: '' }
  const sibling = { ...unordered, value, text, wallTimeMs, expiresAt: undefined }
  return collection.decode(item, [sibling]).value
}
