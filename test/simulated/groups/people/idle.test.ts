/** An idle page makes no request, and still learns of a removal at once. */
import { expect, test } from 'vitest'
import type { SimulatedRelay } from '../../../stories/relay/simulated-relay.ts'
import { gateMs } from '../../../../src/groups/people/rosters/roster-gate.ts'
import { flat, isRemoved } from './flat.ts'

const idleMs = 300_000
const requestsAt = ({ requests, openedSockets }: SimulatedRelay): number =>
  [...requests.values()].reduce((sum, count) => sum + count, openedSockets)

/** Opens Ben's page, and counts the requests of its next five minutes. */
async function idle({ world, relay, ben }: Awaited<ReturnType<typeof flat>>, device = ben) {
  await world.arrive(device)
  await world.cluster.run(gateMs.lease)
  const before = requestsAt(relay)
  await world.cluster.run(idleMs)
  return requestsAt(relay) - before
}

test('an idle page makes no request, and follows a removal within a second', async () => {
  const group = await flat()
  const { world, ada, ben, cy, remove } = group
  expect(await idle(group)).toBe(0)
  expect((await ben.open()).group().snapshot().mailbox).toBe('synced')
  await remove(cy)
  await world.cluster.run(1000)
  expect(ben.group.invite).toEqual(ada.group.invite)
})

test('heartbeats stand in for a listing of the roster for ten minutes, and no longer', async () => {
  const group = await flat()
  const { world, relay } = group
  await idle(group)
  const before = requestsAt(relay)
  await world.cluster.run(6 * idleMs)
  expect(requestsAt(relay) - before).toBe(3)
})

test('the idle page of a removed person makes no request', async () => {
  const group = await flat()
  await group.remove(group.cy)
  group.ada.crash()
  expect(await idle(group, group.cy)).toBe(0)
  expect(isRemoved(group.cy)).toBe(true)
})

test('a page that gets no socket polls the relay, and follows a removal as quickly', async () => {
  const group = await flat()
  const { world, relay, ada, ben, cy, remove } = group
  relay.offersSocket = false
  const requests = await idle(group)
  expect(requests).toBeGreaterThan(idleMs / gateMs.lease)
  expect(requests).toBeLessThan(40)
  await remove(cy)
  await world.cluster.run(gateMs.beforeLongPoll)
  expect(ben.group.invite).toEqual(ada.group.invite)
})

test('an idle page puts the roster and the data back into a bucket that was emptied', async () => {
  const { world, relay, ada, ben, cy, remove } = await flat()
  await remove(cy)
  const { invite } = ada.group
  ada.crash()
  await world.add(await world.arrive(ben), 'tea')
  await world.cluster.run(gateMs.lease)
  relay.emptyBucket()
  await world.cluster.run(gateMs.lease)
  ben.crash()
  await world.visit(cy)
  expect(isRemoved(cy)).toBe(true)
  expect(await world.visit(await world.join('Dee', invite))).toEqual(['tea'])
})
