/**
 * The only owner of a key asks nobody before it reaps a tombstone. No deleted value comes back when
 * its ring changes around that moment, and the checks of deletes report nothing.
 */
import { expect, test } from 'vitest'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { bytesOfBatch } from '../../../../src/dynamo/protocol/replica/disk-wait.ts'
import { CausalHistory } from '../../../../src/simulation/checks/causal-history.ts'
import { DeleteChecks } from '../../../../src/simulation/checks/delete-checks.ts'
import { SafetyChecks } from '../../../../src/simulation/checks/safety-checks.ts'
import type { ClusterObserver } from '../../../../src/simulation/cluster/cluster.ts'
import { ada, ben, clusterOf, holders } from '../../../setup/dynamo/cast.ts'

const graceMs = 60_000

/** Two servers that have a value, under the checks of deletes. A story adds its own `hooks`. */
async function checkedServers() {
  const cluster = await clusterOf(2, { tombstoneGraceMs: graceMs, partitions: 8 })
  const problems: string[] = []
  const safety = new SafetyChecks(new CausalHistory())
  const checks = new DeleteChecks({
    cluster,
    graceMs,
    everHeld: (peer, key) => safety.everHeld(peer, key),
    forgotten: () => undefined,
    found: problem => problems.push(problem)
  })
  const hooks: Pick<ClusterObserver, 'asked' | 'sent'> = {}
  cluster.observer = {
    sent: (from, to, message, lane) => {
      checks.sent(from, to, message)
      hooks.sent?.(from, to, message, lane)
    },
    asked: (peer, operation) => {
      checks.asked(peer, operation)
      hooks.asked?.(peer, operation)
    },
    reported: (peer, event) => checks.reported(peer, event),
    becameDurable: (peer, batch) => {
      safety.becameDurable(peer, batch)
      checks.becameDurable(peer, batch)
    }
  }
  const write = async (value: string | undefined, peer = ada): Promise<void> => {
    const { context } = await cluster.get(peer, 'k')
    const answer = await (value === undefined
      ? cluster.delete(peer, 'k', context)
      : cluster.put(peer, 'k', value, { context }))
    expect(answer.status).toBe('ok')
    await cluster.run(1000)
  }
  await write('old')
  return { cluster, checks, problems, hooks, write }
}

test.each([
  { what: 'stores the grave', prefix: prefixes.grave, type: 'put' },
  { what: 'drops the tombstone', prefix: prefixes.tombstone, type: 'delete' }
])('an owner returns with the value while the only owner $what', async ({ prefix, type }) => {
  const { cluster, checks, problems, hooks, write } = await checkedServers()
  cluster.partition([ada], [ben])
  await cluster.run(8000)
  cluster.peer(ada).evict(ben)
  await cluster.run(8000)
  await write(undefined)
  await cluster.run(graceMs / 2)
  const { storage } = cluster.peer(ada)
  let isWriting = false
  hooks.asked = (peer, operation) => {
    if (peer !== ada || operation.kind !== 'write' || isWriting) return
    isWriting = operation.batch.some(each => each.type === type && each.key[0] === prefix[0])
    if (isWriting) storage.bytesPerMs = bytesOfBatch(operation.batch) / 4000
  }
  expect(await cluster.runUntil(() => isWriting, 3 * graceMs)).toBe(true)
  storage.bytesPerMs = Infinity
  cluster.heal()
  await cluster.runUntil(() => checks.counts.reaped > 0)
  expect(cluster.owners('k', ada)).toContain(ben)
  for (let second = 0; second < 25; second++) {
    for (const peer of [ada, ben]) expect((await cluster.get(peer, 'k')).values).toEqual([])
    await cluster.run(1000)
  }
  expect(holders(cluster, 'k')).toEqual([])
  expect((await cluster.get(ben, 'k')).values).toEqual([])
  expect(problems).toEqual([])
})

test('an owner has left since an order to reap that was never carried out', async () => {
  const { cluster, checks, problems, hooks, write } = await checkedServers()
  const [first = ada, second = ben] = cluster.owners('k')
  await write(undefined)
  let isOrdered = false
  hooks.sent = (_from, _to, message) => {
    if (message.type !== 'reap' || !message.isOrder || isOrdered) return
    isOrdered = true
    cluster.partition([first], [second])
  }
  expect(await cluster.runUntil(() => isOrdered, 3 * graceMs)).toBe(true)
  await cluster.stop(second)
  await cluster.run(15_000)
  cluster.peer(first).evict(second)
  await write('new', first)
  await write(undefined, first)
  expect(checks.counts.reaped).toBe(0)
  expect(await cluster.runUntil(() => checks.counts.reaped > 0, 3 * graceMs)).toBe(true)
  cluster.heal()
  cluster.start(second)
  await cluster.run(25_000)
  expect((await cluster.get(second, 'k')).values).toEqual([])
  expect(problems).toEqual([])
})
