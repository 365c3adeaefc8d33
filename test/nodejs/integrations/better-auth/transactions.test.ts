/** What Better Auth expects of a database when a request fails, and when many come at once. */
import { betterAuth } from 'better-auth'
import { organization } from 'better-auth/plugins'
import { expect, test, vi } from 'vitest'
import { dynameshAdapter } from '../../../../src/entry/better-auth.ts'
import { password, quickOptions } from '../../../setup/app/accounts.ts'
import { backEnd } from '../../app/server/app.ts'

async function accounts() {
  const { mesh } = await backEnd()
  const { api, $context } = betterAuth({
    ...quickOptions,
    database: dynameshAdapter(mesh),
    rateLimit: { storage: 'database' },
    plugins: [organization()]
  })
  return { peer: mesh.peer, api, adapter: (await $context).adapter }
}

test('a failed transaction takes its own writes back, and opens no ended login', async () => {
  const { api, adapter } = await accounts()
  const body = { name: 'Ada', email: 'ada@tasks.example', password }
  const { user } = await api.signUpEmail({ body })
  const ada = { model: 'user', where: [{ field: 'id', value: user.id }] }
  const counter = { model: 'rateLimit', where: [{ field: 'key', value: 'seats' }] }
  await adapter.create({ model: 'rateLimit', data: { key: 'seats', count: 0 } })
  const failing = adapter.transaction(async inside => {
    await inside.incrementOne({ ...counter, increment: { count: 1 } })
    await adapter.incrementOne({ ...counter, increment: { count: 10 } })
    await inside.update({ ...ada, update: { name: 'Eve', image: 'inside' } })
    await adapter.update({ ...ada, update: { image: 'outside' } })
    await inside.delete(ada)
    await inside.create({ model: 'organization', data: { name: 'Shop', slug: 'shop' } })
    throw new Error('refused')
  })
  await expect(failing).rejects.toThrow('refused')
  for (const model of ['organization', 'session']) expect(await adapter.count({ model })).toBe(0)
  expect(await adapter.findOne(counter)).toMatchObject({ count: 10 })
  expect((await api.signInEmail({ body })).user).toMatchObject({ name: 'Ada', image: 'outside' })
})

test('of many inserts of one unique value at once, the losers write nothing', async () => {
  const { peer, adapter } = await accounts()
  const put = vi.spyOn(peer, 'put')
  const insert = () => adapter.create({ model: 'rateLimit', data: { key: 'office', count: 1 } })
  const results = await Promise.allSettled(Array.from({ length: 50 }, insert))
  expect(results.filter(({ status }) => status === 'fulfilled')).toHaveLength(1)
  expect(put.mock.calls.length).toBeLessThan(results.length)
})
