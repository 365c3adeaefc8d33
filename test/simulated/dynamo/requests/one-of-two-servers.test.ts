/** What devices can do while one of two servers is down. */
import { expect, test } from 'vitest'
import { ada, addTab, ben, clusterOf } from '../../../setup/dynamo/cast.ts'

test('the other server answers for empty lists and new keys, and no call waits for the one that is gone', async () => {
  const cluster = await clusterOf(2)
  const tab = await addTab(cluster, 0)
  await cluster.run(10_000)
  cluster.crash(ben)
  await cluster.run(20_000)
  const beganMs = cluster.time.nowMs
  await cluster.ask(tab, async peer => {
    expect(await peer.range('comments')).toMatchObject({ entries: [], from: 'owners' })
    expect(await peer.update('likes', () => '1')).toMatchObject({
      durable: true,
      acknowledged: [ada]
    })
  })
  expect(cluster.time.nowMs - beganMs).toBeLessThan(500)
  await cluster.ask(tab, peer =>
    expect(peer.put('firm', null, 'x', { w: 2 })).rejects.toMatchObject({
      code: 'ERR_WRITE_QUORUM'
    })
  )
})
