/** A collection's own `update` in a function that is retried. */
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { defineAction } from '../../../../src/entry/actions.ts'
import { counter, json, type Peer } from '../../../../src/entry/server.ts'
import { testApp } from '../../../../src/entry/testing.ts'
import { until } from '../../../setup/until.ts'
import { model } from '../model/plumbers.ts'

const stockOf = (peer: Peer) => peer.collection('stock', { of: counter() })
const ordersOf = (peer: Peer) =>
  peer.collection('orders', { codec: json<readonly string[]>(), merge: 'last-write-wins' })
const takeOne = (count = 0): number => count - 1

test('a job cannot count or append outside a step, and may set a value', async () => {
  const outcomes: unknown[] = []
  const app = await testApp({
    model,
    onError() {},
    jobs: {
      ship: {
        async run(_, { peer, step, update, once }) {
          const [stock, orders] = [stockOf(peer), ordersOf(peer)]
          for (const refused of [
            () => stock.update('plain', takeOne),
            () => orders.update('log', (log = []) => [...log, crypto.randomUUID()])
          ])
            outcomes.push(await refused().catch((error: unknown) => error))
          await orders.update('status', () => ['shipped', crypto.randomUUID()])
          await update(stock, 'update', takeOne)
          await step('take', async () => void (await stock.update('step', takeOne)))
          await stock.update('once', takeOne, once('take once'))
          if (outcomes.length === 2) throw new Error('The mail has failed.')
          outcomes.push('done')
        }
      }
    }
  })
  onTestFinished(app.stop)
  await app.jobs.start('ship', undefined)
  await until(() => outcomes.includes('done'))
  expect(outcomes.slice(0, -1)).toMatchObject(
    Array.from({ length: 4 }, () => ({ code: 'ERR_USAGE' }))
  )
  const { entries } = await stockOf(app.peer).entries()
  expect(Object.fromEntries(entries.map(({ id, value }) => [id, value]))).toEqual({
    update: -1,
    step: -1,
    once: -1
  })
  expect((await ordersOf(app.peer).get('status')).value).toContain('shipped')
})

test('an action that counts outside a step fails before it has counted', async () => {
  const errors: unknown[] = []
  const app = await testApp({
    model,
    onError: error => void errors.push(error),
    actions: peer => ({
      take: defineAction({
        input: z.string(),
        decide: part => part,
        apply: async part => void (await stockOf(peer).update(part, takeOne))
      })
    })
  })
  onTestFinished(app.stop)
  const ada = await app.logIn('ada')
  await ada.actions.send('take', 'valve')
  await until(() => errors.length > 0)
  expect(errors[0]).toMatchObject({ error: { code: 'ERR_USAGE' } })
  expect((await stockOf(app.peer).get('valve')).value).toBeUndefined()
})
