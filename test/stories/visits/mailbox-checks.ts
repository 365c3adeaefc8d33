/** The liveness checks of a run with mailboxes. `sharing-checks.ts` checks `isInMailbox`. */
import { namesOf } from '../devices/edits.ts'
import type { Friend } from './friend.ts'
import type { VisitScene } from './visit-scene.ts'

/**
 * Lists what is unfinished between a member (a *friend*) and the relays' mailboxes. While she stays
 * online and the relays work, `agreement.ts` expects this list to become empty.
 */
export function pendingMailboxWork(scene: VisitScene, { name, pages }: Friend): readonly string[] {
  const { relays, disks, values } = scene
  const found: string[] = []
  for (const { peer } of relays.all.length === 0 ? [] : pages) {
    const states = peer.status().mailboxes ?? []
    for (const [index, { state, problem = 'no problem' }] of states.entries()) {
      const hasQuota = relays.all[index]?.limits.mailboxBytesMax !== undefined
      if (state !== 'synced' && !(state === 'full' && hasQuota))
        found.push(`says that mailbox ${index} is ${state}, with ${problem}`)
    }
    const { mailbox, isInMailbox } = peer.group().snapshot()
    if (mailbox !== 'full' && isInMailbox !== true) found.push('never says isInMailbox')
  }
  const missing = [...relays.deliverable]
    .filter(edit => !disks.of(name).storedAtMs.has(edit))
    .filter(edit => edit.kind === 'delete' || values.mustCount(edit))
  if (missing.length > 0) found.push(`never gets ${namesOf(missing)} from a mailbox`)
  return found
}
