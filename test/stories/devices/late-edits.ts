/**
 * The test oracle for expiry: what must become of an expired edit, when others have renewed its
 * value or created a new one.
 *
 * Suppose that Ada edits a value offline, and her edit arrives after the value's expiry. If Ben has
 * removed that expiry in time (a *renewal*), her edit must survive. If he has created a new value
 * under the same key instead, her edit must not appear in it.
 *
 * In the model (`edits.ts`), an edit's `saw` is the edits in the value that it was applied to, and
 * `begins` is `'no'` unless it has created the value. A `'void'` edit has had no effect. In a
 * *calm* run, the servers have no faults.
 */
import type { FiredFault } from '../../../src/simulation/faults/fault-schedule.ts'
import type { StoryFaultKind } from '../fault-kinds.ts'
import { receivedAtMs, type Edit } from './edits.ts'
import type { Scene } from './scene.ts'

/** In a calm run, all servers have an edit this long after the first one. */
const spreadMs = 1000

type Cause =
  | 'the renewal came late'
  | 'a device began anew'
  | 'servers had faults'
  | 'without cause'

/**
 * Explains why an expired update is missing from the `final` edits, although they include a renewal
 * of the value that it was applied to. Only `'without cause'` is a bug. Returns `undefined` if
 * there is no such renewal, or if a put or a delete may have replaced the update.
 */
export function fateOfExpired(scene: Scene, edit: Edit, final: readonly Edit[]): Cause | undefined {
  if (
    edit.kind !== 'update' ||
    scene.edits.replacersOf(edit).some(other => other.outcome !== 'void' && !edit.saw.has(other))
  )
    return undefined
  const expiryMs = Math.min(...[edit, ...edit.saw].map(({ expiresAtMs }) => expiresAtMs))
  const renewals = final.filter(other => other.expiresAtMs === Infinity && isRelated(other, edit))
  if (expiryMs === Infinity || renewals.length === 0) return undefined
  if (renewals.every(renewal => receivedAtMs(renewal) >= expiryMs - spreadMs))
    return 'the renewal came late'
  // A new value replaces the expired one that its device holds.
  const mayHold = (other: Edit): boolean =>
    other.device === edit.device || receivedAtMs(edit) <= other.madeAtMs
  const createsNewValue = (other: Edit): boolean =>
    other.outcome !== 'void' && other.begins !== 'no' && other.madeAtMs >= expiryMs - spreadMs
  if (scene.edits.at(edit).some(other => createsNewValue(other) && mayHold(other)))
    return 'a device began anew'
  return scene.profile.isCalm ? 'without cause' : 'servers had faults'
}

/**
 * True for an edit that is wrongly in the `final` value. It arrived after its expiry, and is kept
 * alive only by values that were created after its own value had expired or was deleted.
 */
export function isRevived(scene: Scene, edit: Edit, final: readonly Edit[]): boolean {
  if (!scene.profile.isCalm || receivedAtMs(edit) < edit.expiresAtMs + spreadMs) return false
  const deletes = scene.edits
    .at(edit)
    .filter(
      other => other.kind === 'delete' && other.outcome === 'accepted' && isRelated(other, edit)
    )
  const wasCreatedAfterEnd = ({ begins, calledAtMs, device, number }: Edit): boolean =>
    begins !== 'no' &&
    (calledAtMs > edit.expiresAtMs ||
      deletes.some(other => other.device === device && other.number < number))
  const lasting = final.filter(other => other.expiresAtMs > scene.nowMs)
  // The edits that have begun the values which are still alive. Such an edit has seen no other.
  const roots = lasting.flatMap(other => [other, ...other.saw]).filter(({ saw }) => saw.size === 0)
  return (
    roots.length > 0 &&
    roots.every(wasCreatedAfterEnd) &&
    !lasting.some(other => isRelated(other, edit))
  )
}

/**
 * True for an edit that was stored only after its value had expired, because its tab was halted or
 * had no leading tab. The leading tab then takes the edit for a part of a new value, and another
 * new value may seem to renew it.
 */
export function wasStoredOverdue(scene: Scene, edit: Edit): boolean {
  const { device, kind: call, calledAtMs, expiresAtMs, storedAtMs } = edit
  // A put is on the screen from its call on. Its `madeAtMs` is only the latest possible time.
  const madeAtMs = call === 'update' ? edit.madeAtMs : calledAtMs
  const isTabFault = ({ kind, what }: FiredFault<StoryFaultKind>): boolean =>
    kind.startsWith('tab-') && what.includes(device)
  return (
    madeAtMs < expiresAtMs &&
    expiresAtMs <= storedAtMs &&
    storedAtMs < Infinity &&
    scene.faults.events.some(fault => fault.atMs < storedAtMs && isTabFault(fault))
  )
}

/** True if both were applied to the same value, in whatever state. */
function isRelated(one: Edit, other: Edit): boolean {
  return [...one.saw].some(seen => seen === other || other.saw.has(seen))
}
