/** A refused action is tried again, and a restore takes its refusal away. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineAction, refuse } from '../../../../src/app/actions/definition.ts'
import { addOne, countsOf, openShop } from './shop.ts'

test.each([
  { first: 'the back end', refused: ['This has been done already.'] },
  { first: 'the device', refused: [] }
])('only one of the two is carried out if $first is back first', async ({ first, refused }) => {
  const { cluster, servers, device, serve, send, state, sum, isAnswered } = await openShop()
  await send('order')
  await cluster.run(1000)
  const backups = servers.map(server => [server, cluster.peer(server).storage.snapshot()] as const)
  let isOpen = false
  const backEnd = serve(({ peer }) => ({
    order: defineAction({
      input: z.unknown(),
      decide: () => (isOpen ? null : refuse('The shop is closed.')),
      apply: (_plan, { update }) => update(countsOf(peer), 'sum', addOne)
    })
  }))
  await cluster.runUntil(() => state().refused.length === 1)
  cluster.network.isolate(device)
  await cluster.run(10_000)
  await cluster.ask(device, async peer =>
    peer.parts().snapshot()[0]?.work.snapshot().problems[0]?.retry()
  )

  isOpen = true
  for (const peer of [...servers, backEnd]) cluster.crash(peer)
  for (const [server, backup] of backups) cluster.peer(server).storage.restore(backup, 'files')
  for (const server of servers) cluster.start(server)
  const returns = [() => cluster.start(backEnd), () => cluster.network.reconnect(device)]
  for (const comeBack of first === 'the device' ? returns.toReversed() : returns) {
    comeBack()
    await cluster.run(30_000)
  }
  expect(await isAnswered()).toBe(true)
  expect([await sum(), state().refused.map(({ reason }) => reason)]).toEqual([1, refused])
})
