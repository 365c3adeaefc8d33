/** An entry's conflicts for people: each losing value, who has written it, and when. */
import type { Conflicts } from '../../../store/api/conflicts.ts'
import { printable } from '../../../store/support/escape.ts'
import { allConflicts } from '../../../store/api/losing-values.ts'
import { shortPeer } from './short-peer.ts'
import { wallTime } from './wall-time.ts'

/** Such as `conflict in title: "Soy milk", written by …Qx3fk9ZbAa at 2027-01-08T10:00:00Z`. */
export function conflictLines(conflicts: Conflicts | undefined): readonly string[] {
  return allConflicts(conflicts).map(conflict => {
    const { path, value, writer } = conflict
    const field = path.length === 0 ? '' : ` in ${path.join('.')}`
    const by = writer === undefined ? '' : ` by ${shortPeer(writer)}`
    return printable(
      `conflict${field}: ${JSON.stringify(value)}, written${by} at ${wallTime(conflict)}`
    )
  })
}
