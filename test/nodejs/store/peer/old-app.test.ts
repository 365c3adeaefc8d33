/** An old app edits no converted field in silence. */
import { inspect } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import {
  flag,
  moveEntry,
  number,
  record,
  resolveConflicts,
  storedAs,
  text,
  type ValueOf
} from '../../../../src/entry/public.ts'
import { testCluster } from '../../../../src/entry/testing.ts'

const first = record({ euros: number(), status: text('open'), isChecked: flag() })
const second = record({
  euros: number(),
  state: storedAs('status', text('open')),
  isChecked: flag(),
  cents: number(),
  label: text()
})
type Bill = ValueOf<typeof second>
const paint = { euros: 800, status: 'open', isChecked: false }
const inCents = (bill: Bill): Bill => ({ ...bill, cents: bill.euros * 100 })

async function start(upgrade: (bill: Bill, version: number) => Bill, version = 2) {
  const testing = await testCluster()
  onTestFinished(() => testing.stop())
  const [ada, ben] = [await testing.device(), await testing.device()]
  const his = ben.collection('bills', { of: first })
  const hers = ada.collection('bills', { of: second, version, upgrade })
  await his.put('paint', paint)
  return { ada, ben, his, hers }
}

const upgrades: Record<string, readonly [(bill: Bill) => Bill, refused: readonly string[]]> = {
  'fills a new field': [inCents, ['euros']],
  'converts in place': [bill => ({ ...bill, euros: bill.euros * 100 }), ['euros']],
  'compares with another value': [
    bill => ({ ...bill, label: bill.state === 'paid' ? 'Paid' : '' }),
    ['status']
  ],
  'reads a copy in a later step': [bill => inCents({ ...bill, label: 'new' }), ['euros']],
  'makes an id': [bill => ({ ...inCents(bill), label: crypto.randomUUID() }), ['euros']],
  'reads nothing': [bill => ({ ...bill, label: 'new' }), []]
}

test.each(Object.entries(upgrades))(
  'only the fields are refused that an upgrade reads which %s',
  async (_, [upgrade, refused]) => {
    const { his, hers } = await start(upgrade)
    await hers.update('paint', bill => bill && { ...bill, label: 'seen' })
    await hers.put('new', { euros: 1, state: 'open', isChecked: false, cents: 100, label: '' })
    for (const id of ['paint', 'new']) {
      const errors: unknown[] = []
      for (const change of [{ euros: 80 }, { status: 'paid' }, { isChecked: true }])
        await his
          .update(id, bill => bill && { ...bill, ...change })
          .catch((error: unknown) => errors.push(error))
      expect(errors).toMatchObject(
        refused.map(field => ({
          code: 'ERR_STORE_VERSION',
          outcome: 'none',
          message: expect.stringContaining('Reload'),
          details: { field, newerVersion: 2 }
        }))
      )
    }
  }
)

test('new entries cost no further calls of upgrade, unless they fill another field', async () => {
  let calls = 0
  const { his, hers } = await start(bill => {
    calls++
    return bill.isChecked ? inCents(bill) : bill
  })
  const bill = { euros: 1, state: 'open', isChecked: false, cents: 0, label: '' }
  await hers.put('first', bill)
  const callsOfFirst = calls
  for (let euros = 2; euros < 6; euros++) await hers.put(`${euros}`, { ...bill, euros })
  expect(calls).toBe(callsOfFirst)
  await hers.put('checked', { ...bill, isChecked: true, cents: 100 })
  await expect(his.update('checked', old => old && { ...old, euros: 2 })).rejects.toMatchObject({
    code: 'ERR_STORE_VERSION'
  })
})

test('an upgrade that throws for trial values, or logs and changes them, fails no write', async () => {
  const logged: string[] = []
  const { his, hers } = await start(bill => {
    logged.push(inspect(bill))
    if (bill.euros !== paint.euros) throw new Error('no bill of the old app')
    return Object.assign(bill, { cents: bill.euros * 100 })
  })
  const bill = { euros: 1, state: 'open', isChecked: false, cents: 7, label: '' }
  await hers.put('new', bill)
  await hers.update('paint', old => old && { ...old, label: 'seen' })
  expect(logged.join()).toContain('Revoked Proxy')
  expect((await hers.get('new')).value).toEqual(bill)
  expect((await hers.get('paint')).value).toMatchObject({ cents: 80_000, label: 'seen' })
  await expect(his.update('paint', old => old && { ...old, euros: 2 })).rejects.toMatchObject({
    code: 'ERR_STORE_VERSION'
  })
})

test('no batch, move or undo gets an old app past a refusal', async () => {
  const { ben, his, hers } = await start(inCents)
  await hers.update('paint', bill => bill && { ...bill, label: 'seen' })
  const corrected = { ...paint, euros: 80 }
  const refusal = { code: 'ERR_STORE_VERSION' }
  await his.get('paint')
  await expect(ben.batch(batch => batch.put(his, 'paint', corrected))).rejects.toMatchObject(
    refusal
  )
  await expect(
    moveEntry(his, 'paint', { newId: 'moved', change: () => corrected })
  ).rejects.toMatchObject(refusal)
  await his.delete('paint')
  await his.put('paint', paint)
  await expect(his.put('paint', corrected)).rejects.toMatchObject(refusal)
})

test('an app of the version in between is refused only what the last step reads', async () => {
  const { ben, hers } = await start((bill, version) => {
    const next = version < 2 ? inCents(bill) : bill
    return { ...next, label: next.state.toUpperCase() }
  }, 3)
  await hers.update('paint', bill => bill && { ...bill, isChecked: true })
  const his = ben.collection('bills', { of: second, version: 2, upgrade: inCents })
  const edit = (change: Partial<Bill>) =>
    his.update('paint', bill => bill && { ...bill, ...change })
  await edit({ euros: 80, cents: 8000 })
  await expect(edit({ state: 'paid' })).rejects.toMatchObject({ code: 'ERR_STORE_VERSION' })
})

test('an offline edit is converted, and is a conflict if the new field was edited too', async () => {
  const { ben, his, hers } = await start(inCents)
  const ids = ['converted', 'contested', 'unrelated']
  for (const id of ids) await his.put(id, paint)
  const beganMs = Date.now() - 1000
  ben.cutNetwork(true)
  for (const id of ids) await his.put(id, { ...paint, ...(id !== 'unrelated' && { euros: 80 }) })
  await his.put('unrelated', { ...paint, isChecked: true })
  for (const id of ids)
    await hers.update(
      id,
      bill => bill && { ...bill, ...(id === 'converted' ? { label: 'seen' } : { cents: 90_000 }) }
    )
  ben.cutNetwork(false)
  await ben.sent()
  // His old app merges the siblings, without knowing the upgrade.
  await his.update('contested', bill => bill && { ...bill, isChecked: true })
  const [converted, contested, unrelated] = await Promise.all(ids.map(id => hers.get(id)))
  expect([converted?.value?.cents, converted?.conflicts]).toEqual([8000, undefined])
  expect([unrelated?.value?.cents, unrelated?.conflicts]).toEqual([90_000, undefined])
  const [conflict] = contested?.conflicts?.cents ?? []
  expect(conflict).toMatchObject({ value: 8000, shown: { value: 90_000 } })
  expect(conflict?.wallTimeMs).toBeGreaterThan(beganMs)
  await resolveConflicts(hers, 'contested', conflict)
  expect(await hers.get('contested')).not.toHaveProperty('conflicts')
})
