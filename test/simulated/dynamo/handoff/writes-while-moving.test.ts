/**
 * A write that a peer accepts as an owner reaches the next owners, however late it becomes durable.
 * Its copy may be the only one.
 */
import { expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { ada, ben, clusterOf, cyd, dee, eve } from '../../../setup/dynamo/cast.ts'
import { fill } from '../movement.ts'

const keys = Array.from({ length: 100 }, (_, index) => `key-${index}`)

test('a write that is on its way to the disk when its peer stops being an owner is not dropped with the older, confirmed copy', async () => {
  const cluster = await clusterOf(2, {
    replicas: 2,
    partitions: 64,
    disks: { readMs: 0, writeMs: 1 }
  })
  await fill(cluster, ada, keys, 2)
  const seesUp = (at: PeerId): boolean => cluster.peer(at).ringPeer?.view.get(cyd)?.status === 'up'
  const isMoved = (key: string): boolean =>
    [cyd, dee].every(owner => cluster.owners(key, ada).includes(owner))
  const areFilled = (): boolean => {
    const moved = keys.filter(isMoved)
    return (
      moved.length > 0 &&
      moved.every(key => [cyd, dee].every(owner => cluster.copy(owner, key) !== undefined))
    )
  }
  const isViewFor = (peer: PeerId, to: PeerId, type: string): boolean =>
    to === peer && type.startsWith('view-')
  const isOfferForDee = (to: PeerId, type: string): boolean => to === dee && type === 'compare'

  // Ben never hears of the newcomers and keeps writing to ada. The newcomers have all copies, but
  // are not yet told that the handoff is done.
  for (const newcomer of [cyd, dee, eve]) {
    cluster.network.block(newcomer, ben)
    cluster.network.block(ben, newcomer)
  }
  cluster.withholds = ({ to, message: { type } }) =>
    isViewFor(ben, to, type) || type === 'transfer-done'
  cluster.add()
  cluster.add()
  expect(await cluster.runUntil(areFilled)).toBe(true)

  // Another peer joins, so ada compares everything again. Cyd confirms and is up, but ada does not
  // know that yet. Dee is not reached.
  const { publish } = cluster.network
  cluster.network.publish = (from, bytes) =>
    from !== ada && seesUp(cyd) ? undefined : publish.call(cluster.network, from, bytes)
  cluster.withholds = ({ to, message: { type } }) =>
    isViewFor(ben, to, type) || (seesUp(cyd) && isViewFor(ada, to, type)) || isOfferForDee(to, type)
  cluster.add()
  expect(await cluster.runUntil(() => seesUp(cyd))).toBe(true)

  // Ada accepts writes as an owner, on a slow disk. Then ada hears that cyd is up, and dee confirms
  // everything except these writes.
  const moved = keys.filter(isMoved)
  const { storage } = cluster.peer(ada)
  storage.slowness = 10_000
  const statuses: string[] = []
  for (const key of moved)
    cluster.startPut(
      ben,
      key,
      'late',
      { quorum: 2, sloppy: false, timeoutMs: 60_000 },
      ({ status }) => statuses.push(status)
    )
  await cluster.run(100)
  cluster.network.publish = publish
  cluster.withholds = ({ to, message: { type } }) =>
    isViewFor(ben, to, type) || isOfferForDee(to, type)
  expect(await cluster.runUntil(() => seesUp(ada))).toBe(true)
  cluster.withholds = ({ to, message: { type } }) => isViewFor(ben, to, type)
  expect(await cluster.runUntil(() => statuses.length === moved.length)).toBe(true)
  expect(new Set(statuses)).toEqual(new Set(['ok']))

  cluster.crash(ben, 'lost')
  storage.slowness = 1
  const lacking = (): readonly string[] =>
    moved.filter(key => [cyd, dee].some(owner => !cluster.copyValues(owner, key).includes('late')))
  await cluster.runUntil(() => lacking().length === 0, 60_000)
  expect(lacking()).toEqual([])
})
