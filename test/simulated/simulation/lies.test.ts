/** One seed of each lie. `npm run simulate -- --faults lies` runs many. */
import { expect, test } from 'vitest'
import { encodeUtf8 } from '../../../src/dynamo/core/bytes/codec.ts'
import { prng } from '../../../src/dynamo/core/prng.ts'
import { misconductReportsMax } from '../../../src/dynamo/core/limits.ts'
import { siblingsAlone } from '../../../src/dynamo/core/versions/record-values.ts'
import { simulateCluster } from '../../../src/entry/simulation.ts'
import { lieKinds } from '../../stories/fault-kinds.ts'
import { simulateStory } from '../../stories/simulate.ts'
import { Io } from '../../../src/dynamo/protocol/machine/io.ts'
import { Witness } from '../../../src/dynamo/protocol/machine/witness.ts'
import { nothingWritten } from '../../../src/dynamo/protocol/wire/messages.ts'
import { peerName } from '../../../src/simulation/cluster/simulated-identity.ts'
import { LieScene, repairMs } from '../../stories/lies/lie-scene.ts'

test.each(lieKinds)(
  '%s blocks no write, exceeds no bound, breaks no peer, and is reported',
  async kind => {
    const { problems, statistics } = await simulateStory({ seed: 1, faults: [kind] })
    expect(problems).toEqual([])
    expect(statistics.faults[kind]).toBe(1)
  }
)

async function sceneOfFour(): Promise<LieScene> {
  return new LieScene(await simulateCluster({ peers: 4 }), prng(1))
}

test('a lying replica can supersede data, and nobody can tell', async () => {
  const scene = await sceneOfFour()
  const { cluster, liar } = scene
  const { key, first, second } = await scene.target()
  const lie = liar.sibling('lie')
  const superseded = cluster.copy(first, key)?.siblings ?? []
  liar.handOff(first, key, siblingsAlone([{ ...lie, superseded }]))
  await cluster.run(repairMs)
  expect((await cluster.get(second, key)).values).toEqual(['lie'])
  expect(cluster.running().flatMap(({ ringPeer }) => ringPeer?.witness.reports)).toEqual([])
})

test('a coordinator that passes on both values of a dot in retries is not accused', async () => {
  const scene = await sceneOfFour()
  const { cluster, liar } = scene
  const { key, first, second } = await scene.target()
  const request = cluster.nextRequest(first)
  await cluster.put(first, key, 'retried', { request })
  const dot = liar.dot()
  for (const lie of [liar.sibling('a', dot), liar.sibling('b', dot)].sort((a, b) =>
    a.request < b.request ? -1 : 1
  )) {
    liar.handOff(first, key, siblingsAlone([lie]))
    await cluster.run(100)
    await cluster.put(first, key, 'retried', { request, quorum: 3 })
  }
  const reports = cluster.peer(second).ringPeer?.witness.reports
  expect(reports).toMatchObject([
    { kind: 'equivocation', culprit: undefined, via: first, key: encodeUtf8(key) }
  ])
})

test('a flood of reports is bounded, is logged sparingly, and pushes out no accusation', () => {
  const io = new Io(1)
  const witness = new Witness({ io })
  const effects = io.begin({ ms: 0, wallMs: 0 })
  for (let count = 0; count < 1000; count++) witness.accuse('false-sums', peerName(0), 'evidence')
  expect(
    effects.filter(effect => effect.kind === 'report' && effect.event.type === 'misconduct')
  ).toHaveLength(4)
  for (let index = 0; index < 1000; index++)
    witness.notice('key-flood', peerName(index), 'evidence')
  expect(witness.reports).toHaveLength(misconductReportsMax)
  expect(witness.reports[0]).toMatchObject({ culprit: peerName(0), count: 1000 })
})

test.each(['quorum', 'too-many-siblings', 'full', 'overloaded', 'forbidden'] as const)(
  'a coordinator that falsely answers %s blocks no write',
  async status => {
    const { cluster, liar } = await sceneOfFour()
    const key = cluster.keyWhere(([first]) => first === liar.peer)
    const [, owner = liar.peer, , outsider = liar.peer] = cluster.preferenceList(key)
    cluster.withholds = ({ to, message }, from) => {
      if (to !== liar.peer || message.type !== 'forward-put') return false
      liar.send(from, { type: 'put-result', more: [], id: message.id, status, ...nothingWritten })
      return true
    }
    expect((await cluster.put(outsider, key, 'honest')).status).toBe('ok')
    expect(cluster.copyValues(owner, key)).toEqual(['honest'])
  }
)
