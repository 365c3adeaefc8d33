/**
 * Computes what an entry could still become, when somebody resolves its conflicts.
 *
 * Ada and Ben set one field concurrently, to "Oat milk" and to "Soy milk". The entry shows Ada's
 * value, and lists Ben's as a `Conflict`: the *losing value*. Somebody may later choose it, so that
 * it wins. Or she may *dismiss* it, which ends the conflict and keeps the shown value.
 */
import type { Conflict, Conflicts } from './conflicts.ts'
import { isSameValue } from '../support/same-value.ts'
import { valueAt, withValueAt } from '../support/value-path.ts'

interface Read {
  readonly value: unknown
  readonly conflicts?: Conflicts | undefined
}

type ByField = readonly (readonly Conflict[])[]

const noConflicts: Conflicts = {}

/** Groups the conflicts by the paths of their fields. */
export function conflictsByField(conflicts: Conflicts | undefined): ByField {
  const byPath = new Map<string, readonly Conflict[]>()
  for (const conflict of allConflicts(conflicts)) {
    const name = JSON.stringify(conflict.path)
    byPath.set(name, [...(byPath.get(name) ?? []), conflict])
  }
  return [...byPath.values()]
}

/** The conflicts of all fields. */
export const allConflicts = (conflicts: Conflicts = noConflicts): readonly Conflict[] =>
  Object.values<Conflicts[string]>(conflicts).flatMap(ofName => ofName ?? [])

/**
 * Compares two states of one entry. Returns the conflicts of the first whose losing values the
 * second state neither shows nor lists as conflicts.
 */
export function conflictsBeyond(entry: Read, other: Read): ByField {
  const listed = new Map(
    conflictsByField(other.conflicts).map(all => [JSON.stringify(all[0]?.path), all])
  )
  const isKnown = ({ path, value }: Conflict): boolean =>
    isSameValue(value, valueAt(other.value, path)) ||
    listed.get(JSON.stringify(path))?.some(each => isSameValue(each.value, value)) === true
  return conflictsByField(entry.conflicts).map(ofField => ofField.filter(each => !isKnown(each)))
}

/**
 * Returns the entry as it would be if these losing values had won. The first result has the first
 * losing value of each field, the second result the second of each field that has one, and so on.
 * The fields change together, since Ben's new start and end of a meeting may be valid only
 * together.
 */
export function withWinners<Value>(entry: Value, byField: ByField): readonly Value[] {
  const results: Value[] = []
  for (const conflicts of byField)
    for (const [at, { path, value }] of conflicts.entries())
      results[at] = withValueAt(results[at] ?? entry, path, value)
  return results
}

/**
 * Returns the entry `after` a write, as it would be with the losing values that the write has
 * dismissed. A value was dismissed if its conflict is gone, and its field still shows the same
 * value as before.
 */
export function withDismissed(before: Read, after: Read): readonly unknown[] {
  const ended = conflictsBeyond(before, after).map(conflicts =>
    conflicts.filter(({ path, shown }) => isSameValue(valueAt(after.value, path), shown.value))
  )
  return withWinners(after.value, ended)
}

/**
 * Returns the values before and after a write, for its record in the history. If Ada keeps "Oat
 * milk" and dismisses "Soy milk", the shown value does not change. Her write is then recorded as a
 * change from "Soy milk" to "Oat milk", so that it can be seen and undone.
 */
export function recordedValues(before: Read, after: Read): Record<'before' | 'after', unknown> {
  const isDismissal = before.conflicts !== undefined && isSameValue(before.value, after.value)
  const [losing = before.value] = isDismissal ? withDismissed(before, after) : []
  return { before: losing, after: after.value }
}

/**
 * Like `recordedValues`, for a server, which meets a write only after its rivals. Ben's offline "Oat
 * milk" arrives after Ada's later "Soy milk", and becomes a conflict. His write is recorded as a
 * change from "Soy milk" to "Oat milk", although the entry still shows her value.
 */
export function arrivedValues(before: Read, after: Read): Record<'before' | 'after', unknown> {
  const values = recordedValues(before, after)
  // A write that has changed the shown value of a field is recorded with that value.
  const lost = conflictsBeyond(after, before).map(conflicts =>
    conflicts.filter(({ path, shown }) => isSameValue(valueAt(before.value, path), shown.value))
  )
  const [written = after.value] = withWinners(after.value, lost)
  return { ...values, after: written }
}
