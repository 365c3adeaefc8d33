/** What an entry could still become, when somebody resolves its conflicts. */
import type { Conflict, Conflicts } from './conflicts.ts'
import { isSameValue } from '../support/same-value.ts'
import { valueAt, withValueAt } from '../support/value-path.ts'

interface Read {
  readonly value: unknown
  readonly conflicts?: Conflicts | undefined
}

type ByField = readonly (readonly Conflict[])[]

const noConflicts: Conflicts = {}

/** The paths `['a.b', 'c']` and `['a', 'b.c']` share a name in `conflicts`, and are two fields here. */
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

/** The conflicts of `entry` whose values `other` neither lists nor shows. */
export function conflictsBeyond(
  entry: Read,
  { value: shown, conflicts = noConflicts }: Read
): ByField {
  const isKnown = ({ path, value }: Conflict): boolean => {
    const field = path.join('.')
    const listed = Object.hasOwn(conflicts, field) ? conflicts[field] : []
    return (
      isSameValue(value, valueAt(shown, path)) ||
      listed?.some(each => isSameValue([each.path, each.value], [path, value])) === true
    )
  }
  return conflictsByField(entry.conflicts).map(ofField => ofField.filter(each => !isKnown(each)))
}

/**
 * The entry as it would be if these conflicts had won. Each result takes one from every field, since
 * Ben's new start and end of a meeting may be valid only together.
 */
export function withWinners<Value>(entry: Value, byField: ByField): readonly Value[] {
  const results: Value[] = []
  for (const conflicts of byField)
    for (const [at, { path, value }] of conflicts.entries())
      results[at] = withValueAt(results[at] ?? entry, path, value)
  return results
}

/** The entry as it would be with the losing values that a write has ended without an edit. */
export function withDismissed(before: Read, after: Read): readonly unknown[] {
  const ended = conflictsBeyond(before, after).map(conflicts =>
    conflicts.filter(({ path, shown }) => isSameValue(valueAt(after.value, path), shown.value))
  )
  return withWinners(after.value, ended)
}

/**
 * The values of a write, for its history record. If Ada keeps "Oat milk" and dismisses "Soy milk",
 * no value changes. Her record then leads from the one to the other, so it can be seen and undone.
 */
export function recordedValues(before: Read, after: Read): Record<'before' | 'after', unknown> {
  const isDismissal = before.conflicts !== undefined && isSameValue(before.value, after.value)
  const [losing = before.value] = isDismissal ? withDismissed(before, after) : []
  return { before: losing, after: after.value }
}
