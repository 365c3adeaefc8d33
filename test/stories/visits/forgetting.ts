/**
 * Checks a sign-out: a friend, who is a member of the simulated group, calls `forget()`. If it
 * refuses, her disk must have lost nothing. If it succeeds, other disks must have all that she had,
 * also the edits of others that only she still held.
 */
import { isStoreError } from '../../../src/dynamo/core/errors.ts'
import { namesOf } from '../devices/edits.ts'
import type { Friend } from './friend.ts'
import type { VisitScene } from './visit-scene.ts'

/** What may end her handoff before its time. */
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
  if (cutAfterMessages !== undefined) {
    const { statistics } = cluster.network
    const { dropped } = scene.disks.of(name)
    const [sentMax, droppedBefore] = [statistics.sent + cutAfterMessages, dropped.size]
    const isDue = (): boolean => statistics.sent >= sentMax || dropped.size > droppedBefore
    await cluster.runUntil(() => outcome !== undefined || isDue(), endsWithinMs)
    device.beginOutage('offline')
  }
  await cluster.runUntil(() => outcome !== undefined, endsWithinMs)
  device.isForgetting = false
  device.host.storage.slowness = 1
  if (outcome === undefined) return scene.found('STUCK', `${name}'s forget() never ends`)
  scene.count(`forget ${outcome}`)
  scene.trace(name, () => `forget() ends with ${outcome}`)
  if (outcome === 'ok') {
    const lost = friend.leave()
    if (lost.length > 0)
      scene.found('VANISHED', `${name} forgets the last copy of ${namesOf(lost)}`, lost[0], lost)
  } else if (outcome === 'ERR_UNSENT_WRITES') {
    await cluster.run(aftermathMs)
    friend.checkDisk('after a refused forget()')
  } else scene.found('REFUSED', `${name}'s forget() fails with ${outcome}`)
}
