/** Messages that are out of date when they arrive. */
import { expect, test } from 'vitest'
import { Writer, encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { type Message, writeMessage } from '../../../../src/dynamo/protocol/wire/messages.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { ada, ben, clusterOf, cyd } from '../../../setup/dynamo/cast.ts'

function send(cluster: Cluster, from: PeerId, to: PeerId, message: Message): void {
  const out = new Writer()
  writeMessage(out, message)
  cluster.network.send(from, to, out.finish())
}

test.each(['replicate', 'handoff'] as const)(
  'a %s for a key that its target does not own any more is refused',
  async type => {
    const cluster = await clusterOf(5)
    const name = cluster.keyWhere(owners => !owners.includes(ben))
    await cluster.put(ada, name, 'v', { quorum: 3 })
    const [owner = ada] = cluster.owners(name)
    const key = encodeUtf8(name)
    const record = cluster.copy(owner, name)
    expect(record).toBeDefined()
    if (record === undefined) return
    const message: Message =
      type === 'replicate'
        ? {
            type,
            id: 1,
            key,
            record,
            hintFor: [],
            isOwn: false,
            timeoutMs: 0,
            more: [],
            isConditional: false
          }
        : { type, id: 1, entries: [{ key, record }], source: undefined }
    send(cluster, owner, ben, message)
    await cluster.run(1000)
    expect(cluster.copy(ben, name)).toBeUndefined()
  }
)

test('a hint stays when its copy has changed since it was delivered', async () => {
  const cluster = await clusterOf(3)
  cluster.crash(cyd)
  await cluster.run(20_000)
  const { context } = await cluster.put(ada, 'k', 'one', { quorum: 2 })
  const late: { readonly from: PeerId; readonly to: PeerId; readonly message: Message }[] = []
  let isLate = true
  cluster.observer = {
    sent: (from, to, message) =>
      message.type === 'handed-off' && from === cyd && late.push({ from, to, message })
  }
  cluster.withholds = ({ to, message }) => {
    if (message.type === 'compare') return true
    return (
      isLate &&
      ((message.type === 'handed-off' && to !== cyd) ||
        (message.type === 'replicate' && to === cyd))
    )
  }
  cluster.start(cyd)
  await cluster.runUntil(() => late.length > 0)
  await cluster.put(ada, 'k', 'two', { context, quorum: 2 })
  await cluster.run(1100)
  for (const { from, to, message } of late) send(cluster, from, to, message)
  await cluster.run(100)
  isLate = false
  await cluster.run(30_000)
  expect(cluster.copyValues(cyd, 'k')).toEqual(['two'])
})
