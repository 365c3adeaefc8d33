/** Tells the checks of a device whether a fault has hit its disk. */
import type { FiredFault } from '../../../src/simulation/faults/fault-schedule.ts'
import type { StoryFaultKind } from '../fault-kinds.ts'

const failingDiskKinds: readonly StoryFaultKind[] = [
  'disk-error-once',
  'disk-error-lasting',
  'disk-full'
]

/** True if one of these faults has made the disk of a peer fail, or has filled it. */
export function hasDiskFailed(
  faults: readonly FiredFault<StoryFaultKind>[],
  peer: string
): boolean {
  return faults.some(({ kind, what }) => failingDiskKinds.includes(kind) && what.includes(peer))
}
