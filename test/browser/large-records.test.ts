import { expect, test } from 'vitest'
import { valueBytesMax } from '../../src/dynamo/core/limits.ts'
import { createPeer } from '../../src/entry/browser.ts'

/** Seven siblings of 1 MiB, of which six have rows of their own. */
test('a key with more values than a row takes is read from IndexedDB after a restart, and leaves one small row when it is merged', async () => {
  const options = { cluster: 'test', storage: crypto.randomUUID() }
  const first = await createPeer(options)
  const written = Array.from({ length: 7 }, (_, number) =>
    new Uint8Array(valueBytesMax).fill(number)
  )
  for (const value of written) await first.put('album', null, value)
  await first.stop()
  const again = await createPeer(options)
  const { values, context } = await again.get('album')
  expect(values.map(value => `${value[0]} ${value.length}`).sort()).toEqual(
    written.map(value => `${value[0]} ${value.length}`)
  )
  const before = again.status().storage.bytes
  await again.put('album', context, 'one')
  expect((await again.get('album')).texts).toEqual(['one'])
  expect(before - again.status().storage.bytes).toBeGreaterThan(7 * valueBytesMax)
  await again.stop()
})
