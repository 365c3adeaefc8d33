/**
 * Checks a sign-out. Ada, a member of the simulated group, calls `forget()`, which hands her data to the
 * other members and then deletes it.
 *
 * If the call succeeds, other disks must have all that she had. That includes an edit of Ben's whose
 * only other copy was lost with his phone. If the call refuses, her disk must have lost nothing.
 */
import { isStoreError } from '../../../src/dynamo/core/errors.ts'
import { namesOf } from '../devices/edits.ts'
import type { Friend } from './friend.ts'
import type { VisitScene } from './visit-scene.ts'

/** What may stop the handoff of her data before it is complete. */
interface Interruption {
  readonly timeoutMs: number | undefined
  /** Her link fails after this many messages, or as soon as she has dropped a version. */
  readonly cutAfterMessages: number | undefined
  /** On a slow disk, a timeout more often falls between two steps. */
  readonly diskSlowness: number
}

const endsWithinMs = 120_000
/** A peer that has refused runs on for a while, in which it must not drop anything either. */
const aftermathMs = 2000

export async function forget(
  scene: VisitScene,
  friend: Friend,
  { timeoutMs, cutAfterMessages, diskSlowness }: Interruption
): Promise<void> {
  const { cluster } = scene
  const { name, device } = friend
  const page = friend.pages.at(-1)
  if (page === undefined) return
  for (const screen of device.tabs.flatMap(({ screens }) => screens)) screen.close()
  scene.trace(name, () => 'calls forget()')
  let outcome: string | undefined
  device.isForgetting = true
  device.host.storage.slowness = diskSlowness
  page.peer.forget({ timeoutMs }).then(
    () => (outcome = 'ok'),
    (error: unknown) => (outcome = isStoreError(error) ? error.code : 'an unknown error')
  )
  if (cutAfterMessages !== undefined)
    await cutLinkDuringHandoff(scene, friend, cutAfterMessages, () => outcome !== undefined)
  await cluster.runUntil(() => outcome !== undefined, endsWithinMs)
  device.isForgetting = false
  device.host.storage.slowness = 1
  if (outcome === undefined) return scene.found('STUCK', `${name}'s forget() never ends`)
  scene.count(`forget ${outcome}`)
  scene.trace(name, () => `forget() ends with ${outcome}`)
  await checkOutcome(scene, friend, outcome)
}

/** Takes her offline after so many messages, or as soon as her disk has dropped a version. */
async function cutLinkDuringHandoff(
  { cluster, disks }: VisitScene,
  { name, device }: Friend,
  afterMessages: number,
  hasEnded: () => boolean
): Promise<void> {
  const { statistics } = cluster.network
  const { dropped } = disks.of(name)
  const sentMax = statistics.sent + afterMessages
  const droppedBefore = dropped.size
  const isDue = (): boolean => statistics.sent >= sentMax || dropped.size > droppedBefore
  await cluster.runUntil(() => hasEnded() || isDue(), endsWithinMs)
  device.beginOutage('offline')
}

/** `outcome` is `'ok'`, or the code of the error with which `forget()` has rejected. */
async function checkOutcome(scene: VisitScene, friend: Friend, outcome: string): Promise<void> {
  const { name } = friend
  if (outcome === 'ok') {
    const lost = friend.leave()
    if (lost.length > 0)
      scene.found('VANISHED', `${name} forgets the last copy of ${namesOf(lost)}`, lost[0], lost)
  } else if (outcome === 'ERR_UNSENT_WRITES') {
    await scene.cluster.run(aftermathMs)
    friend.checkDisk('after a refused forget()')
  } else scene.found('REFUSED', `${name}'s forget() fails with ${outcome}`)
}
