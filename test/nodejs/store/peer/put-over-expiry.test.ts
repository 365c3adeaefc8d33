/** A put over an entry that expires says what becomes of the expiry. */
import { expect, onTestFinished, test } from 'vitest'
import { json, record, text, type DataType, type PutOptions } from '../../../../src/entry/public.ts'
import { testCluster } from '../../../../src/entry/testing.ts'
import { until } from '../../../setup/until.ts'

test('each kind of put names the expiry, or writes nothing', async () => {
  const testing = await testCluster()
  onTestFinished(() => testing.stop())
  const peer = await testing.device()
  const records = peer.collection('records', { of: record({ code: text() }) })
  const texts = peer.collection('texts', { of: text() })
  const values = peer.collection('values', { codec: json<string>(), merge: 'last-write-wins' })
  const shown = records.live()
  onTestFinished(shown.subscribe(() => undefined))
  await until(() => shown.snapshot().isKnown)
  type Put = (id: string, code: string, options?: Pick<PutOptions, 'expiresAt'>) => Promise<unknown>
  const puts: readonly (readonly [list: string, Put])[] = [
    ['records', (id, code, options) => records.put(id, { code }, options)],
    ['texts', (id, code, options) => texts.put(id, code, options)],
    ['texts', (id, code, options) => peer.batch(batch => batch.put(texts, id, code, options))],
    [
      'values',
      async (id, code, options) => values.put(id, (await values.get(id)).context, code, options)
    ],
    [
      'values',
      async (id, code, options) => {
        const { context } = await values.get(id)
        return peer.batch(batch => batch.put(values, id, code, { ...options, context }))
      }
    ]
  ]
  const expiresAt = Date.now() + 3_600_000
  for (const [at, [list, put]] of puts.entries()) {
    const id = String(at)
    const stored = async () => (await peer.get([list, id])).siblings
    await put(id, 'first', { expiresAt })
    await expect(put(id, 'second')).rejects.toMatchObject({
      code: 'ERR_OPTIONS',
      outcome: 'none',
      message: expect.stringContaining('Infinity'),
      details: { refusal: 'entry expires', expiresAt }
    })
    expect(await stored()).toMatchObject([{ expiresAt, text: expect.stringContaining('first') }])
    await put(id, 'third', { expiresAt: Infinity })
    await put(id, 'fourth')
    expect(await stored()).toMatchObject([{ expiresAt: undefined }])
  }
})

test('so does the undo of a delete', async () => {
  const testing = await testCluster()
  onTestFinished(() => testing.stop())
  const peer = await testing.device()
  const expiresAt = Date.now() + 3_600_000
  async function undo<Value>(list: string, of: DataType<Value>, value: Value, other: Value) {
    const codes = peer.collection(list, { of })
    const refusal = { code: 'ERR_OPTIONS', details: { refusal: 'entry expires', expiresAt } }
    await codes.put('guest', value, { expiresAt })
    await codes.delete('guest')
    await expect(codes.put('guest', value)).rejects.toMatchObject(refusal)
    await expect(peer.batch(batch => batch.put(codes, 'guest', value))).rejects.toMatchObject(
      refusal
    )
    const putBack = (now: Value | undefined) => now ?? value
    await expect(codes.update('guest', putBack)).rejects.toMatchObject(refusal)
    await expect(peer.batch(batch => batch.update(codes, 'guest', putBack))).rejects.toMatchObject(
      refusal
    )
    await codes.put('guest', value, { expiresAt })
    expect((await peer.get([list, 'guest'])).siblings).toMatchObject([{ expiresAt }])
    // Another value is a new entry.
    await codes.delete('guest')
    await codes.put('guest', other)
    expect((await peer.get([list, 'guest'])).siblings).toMatchObject([{ expiresAt: undefined }])
  }
  await undo('records', record({ code: text() }), { code: '1234' }, { code: '5678' })
  await undo('texts', text(), '1234', '5678')
})

async function device() {
  const testing = await testCluster()
  onTestFinished(() => testing.stop())
  const peer = await testing.device()
  const expiresAt = Date.now() + 3_600_000
  return {
    peer,
    expiresAt,
    refusal: { code: 'ERR_OPTIONS', details: { refusal: 'entry expires', expiresAt } },
    records: peer.collection('records', { of: record({ code: text() }) }),
    values: peer.collection('values', { codec: json<string>(), merge: 'last-write-wins' })
  }
}

test('so does a reset, which is a delete and a write in one batch', async () => {
  const { peer, records, expiresAt, refusal } = await device()
  for (const kind of ['put', 'update']) {
    const reset = (options?: Pick<PutOptions, 'expiresAt'>) =>
      peer.batch(batch => {
        batch.delete(records, kind)
        if (kind === 'put') batch.put(records, kind, { code: '5678' }, options)
        else batch.update(records, kind, () => ({ code: '5678' }), options)
      })
    await records.put(kind, { code: '1234' }, { expiresAt })
    await expect(reset()).rejects.toMatchObject(refusal)
    await reset({ expiresAt: Infinity })
    await reset()
    expect((await peer.get(['records', kind])).siblings).toMatchObject([{ expiresAt: undefined }])
  }
})

test('so does an undo in a collection with a codec', async () => {
  const { peer, values, expiresAt, refusal } = await device()
  const deletes = [
    async () => values.delete('guest', (await values.get('guest')).context),
    () => peer.batch(batch => batch.delete(values, 'guest'))
  ]
  for (const remove of deletes) {
    await values.update('guest', () => '1234', { expiresAt })
    await remove()
    await expect(values.put('guest', null, '1234')).rejects.toMatchObject(refusal)
    await expect(values.update('guest', now => now ?? '1234')).rejects.toMatchObject(refusal)
    await expect(peer.batch(batch => batch.put(values, 'guest', '1234'))).rejects.toMatchObject(
      refusal
    )
    // Another value is a new entry, and its delete ends the memory of the old one.
    await values.put('guest', null, '5678')
    await remove()
    await values.put('guest', null, '1234')
  }
})

test('reads and screens give the expiry, so that an undo can name it', async () => {
  const { records, values, expiresAt } = await device()
  await records.put('guest', { code: '1234' }, { expiresAt })
  await records.put('owner', { code: '5678' })
  expect(await records.get('guest')).toMatchObject({ expiresAt })
  expect((await records.entries()).entries).toStrictEqual([
    { id: 'guest', value: { code: '1234' }, expiresAt },
    { id: 'owner', value: { code: '5678' } }
  ])
  const shown = values.live()
  onTestFinished(shown.subscribe(() => undefined))
  await until(() => shown.snapshot().isKnown)
  const writes = [
    values.put('guest', null, '1234', { expiresAt }),
    values.update('guest', () => '5')
  ]
  expect(shown.snapshot().entries).toEqual([{ id: 'guest', value: '5', expiresAt }])
  await Promise.all(writes)
  expect(await values.get('guest')).toMatchObject({ value: '5', expiresAt })
  await values.update('guest', same => same, { expiresAt: Infinity })
  expect(shown.snapshot().entries).toEqual([{ id: 'guest', value: '5' }])
})

test("a codec's put says so if its context is left out", async () => {
  const { values } = await device()
  const put = values.put as (...input: readonly unknown[]) => Promise<unknown>
  await expect(put('guest', '1234')).rejects.toMatchObject({
    code: 'ERR_CONTEXT_REQUIRED',
    outcome: 'none',
    message: expect.stringContaining('put(id, context, value)')
  })
})
