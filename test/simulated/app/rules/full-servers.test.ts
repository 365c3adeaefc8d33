/** The servers become full while `apply` runs, and then its back end is replaced. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineAction, type ActionDefinitions } from '../../../../src/app/actions/definition.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { limitReserveBytesMin } from '../../../../src/dynamo/core/limits.ts'
import { addOne, countsOf, doing, openShop } from './shop.ts'
import type { Process } from './stage.ts'
import { limitOf } from './storage-limit.ts'

async function fillingShop() {
  const shop = await openShop()
  const { cluster, servers, backEnds, serve, stage } = shop
  const storages = servers.map(server => cluster.peer(server).storage)
  return {
    ...shop,
    storages,
    fill: (): void => {
      for (const storage of storages) storage.limit = limitOf(storage, storage.status().bytes)
    },
    hasFailed: () => cluster.runUntil(() => stage.failures.length > 0),
    async deployAndMakeRoom(old: PeerId, next: (process: Process) => ActionDefinitions) {
      await cluster.ask(old, async () => backEnds.get(old)?.stop())
      await cluster.stop(old)
      serve(next)
      for (const storage of storages) storage.limit = undefined
    }
  }
}

test('an apply that ends on full servers does not run again after a deploy', async () => {
  const { cluster, serve, send, answerTo, isAnswered, fill, deployAndMakeRoom } =
    await fillingShop()
  let [booking, runs] = ['', 0]
  const definitionsFor = () => ({
    book: defineAction({
      input: z.null(),
      decide: (_input, { claim }) => claim('seat'),
      apply: (_plan, { id }) => void (booking = id)
    }),
    cancel: defineAction({
      input: z.null(),
      decide: (_input, { release }) => release('seat', booking),
      apply: () => ++runs === 1 && fill()
    })
  })
  const old = serve(definitionsFor)
  await answerTo('book')
  await send('cancel')
  await cluster.runUntil(() => runs > 0)
  await deployAndMakeRoom(old, definitionsFor)
  expect([await isAnswered(), runs]).toEqual([true, 1])
})

test('a step that ends on full servers does not run again, though the update after it is refused', async () => {
  const { serve, send, isAnswered, sum, fill, hasFailed, deployAndMakeRoom } = await fillingShop()
  let mails = 0
  const definitionsFor = ({ peer }: Process) => ({
    order: doing(async ({ step, update }) => {
      await step('mail', () => ++mails === 1 && fill())
      await update(countsOf(peer), 'sum', addOne)
    })
  })
  const old = serve(definitionsFor)
  await send('order')
  expect(await hasFailed()).toBe(true)
  await deployAndMakeRoom(old, definitionsFor)
  expect([await isAnswered(), mails, await sum()]).toEqual([true, 1, 1])
})

test('the results of steps leave half of the reserve to deletes and logins', async () => {
  const { serve, send, storages, fill, hasFailed } = await fillingShop()
  const usedBytes = (): number => Math.max(...storages.map(each => each.status().bytes))
  let fullBytes = 0
  serve(() => ({
    print: doing(async ({ step }) => {
      fullBytes = usedBytes()
      fill()
      for (let page = 0; page < 40; page++) await step(`page ${page}`, () => 'x'.repeat(50_000))
    })
  }))
  await send('print')
  expect(await hasFailed()).toBe(true)
  const share = (usedBytes() - fullBytes) / limitReserveBytesMin
  expect(share).toBeGreaterThan(0.4)
  expect(share).toBeLessThanOrEqual(0.5)
})
