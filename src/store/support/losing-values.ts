/** What an entry could still become, when somebody resolves its conflicts. */
import type { Conflict, Conflicts } from '../api/conflicts.ts'
import { withValueAt } from './value-path.ts'

/** The conflicts of all fields. */
export const allConflicts = (conflicts: Conflicts | undefined): readonly Conflict[] =>
  Object.values(conflicts ?? {}).flatMap(ofField => ofField ?? [])

/**
 * The entry with the first loser of each field in its place, then with the second, and so on. So
 * the fields that Ada has set together, such as a photo's path and hash, appear together.
 */
export function losingVersions<Value>(value: Value, conflicts: Conflicts | undefined): Value[] {
  const versions: Value[] = []
  for (const ofField of Object.values(conflicts ?? {}))
    for (const [rank, conflict] of (ofField ?? []).entries())
      versions[rank] = withValueAt(versions[rank] ?? value, conflict.path, conflict.value)
  return versions
}
