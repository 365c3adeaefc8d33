/** An action whose `apply` writes what the model rejects. */
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { defineAction } from '../../../../src/entry/actions.ts'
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
    apply: (count, { update }) => update(stockOf(peer), 'valve', (old = 0) => old - count)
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
})
