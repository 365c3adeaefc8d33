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
