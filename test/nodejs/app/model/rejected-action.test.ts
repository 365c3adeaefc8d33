/** An action whose `apply` writes what the model rejects. */
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { defineAction, operateActions } from '../../../../src/entry/actions.ts'
import { counter, type Peer } from '../../../../src/entry/nodejs.ts'
import { collectionsOf, defineModel } from '../../../../src/entry/teams.ts'
import { testApp } from '../../../../src/entry/testing.ts'
import { until } from '../../../setup/until.ts'

const model = defineModel({
  collections: { stock: { of: counter(), schema: z.number().min(0, 'Too few are left.') } },
  public: { stock: 'read' }
})
const stockOf = (peer: Peer) => collectionsOf(peer, model).everyone.stock
const actions = (peer: Peer) => ({
  take: defineAction({
    input: z.number(),
    decide: count => count,
    apply: async (count, { step, update }) => {
      const part = await step('look up', () => 'valve', { readOnly: true })
      await update(stockOf(peer), part, (old = 0) => old - count)
    }
  }),
  buy: defineAction({
    input: z.enum(['step', 'once']),
    decide: how => how,
    apply: async (how, { step, once, update }) => {
      const charge = (options: { requestId: string }) =>
        stockOf(peer).update('charges', (old = 0) => old + 1, options)
      await (how === 'step'
        ? step('charge', async options => void (await charge(options)))
        : charge(once('charge')))
      await update(stockOf(peer), 'valve', (old = 0) => old - 1)
    }
  })
})

test("it ends with the model's reason, and the next action runs", async () => {
  const app = await testApp({ model, actions, onError() {} })
  onTestFinished(app.stop)
  await stockOf(app.peer).put('valve', 3)
  const ben = await app.logIn('ben')
  const live = ben.actions.live()
  onTestFinished(live.subscribe(() => undefined))
  for (const count of [5, 2]) await ben.actions.send('take', count)
  await until(async () => (await stockOf(app.peer).get('valve')).value === 1)
  await until(() => live.snapshot().refused.length > 0)
  expect(live.snapshot().refused).toMatchObject([
    { input: 5, code: 'abandoned', reason: expect.stringContaining('Too few are left.') }
  ])
  // Its steps would run again under new ids.
  const problem = ben.peer
    .parts()
    .snapshot()
    .flatMap(({ work }) => work.snapshot().problems)
    .find(({ id }) => id === live.snapshot().refused[0]?.id)
  expect(problem?.canRetry).toBe(false)
  await expect(problem?.retry()).rejects.toMatchObject({ code: 'ERR_USAGE' })
})

test('after a charge it stays for the operator, and is completed later', async () => {
  const app = await testApp({ model, actions, onError() {} })
  onTestFinished(app.stop)
  const operator = operateActions(app.peer)
  await (await app.logIn('ada')).actions.send('buy', 'step')
  await (await app.logIn('ben')).actions.send('buy', 'once')
  await until(async () => (await operator.stuck()).length === 2)
  await stockOf(app.peer).put('valve', 2)
  await until(async () => (await stockOf(app.peer).get('valve')).value === 0)
  expect((await stockOf(app.peer).get('charges')).value).toBe(2)
})
