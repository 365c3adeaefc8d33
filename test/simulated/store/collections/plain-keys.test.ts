/**
 * An entry is an item of its collection's list. But the preview stored it under the plain key
 * `NAME:ID`, and an id that fits only into such a key stays there. No list shows such an entry, so it
 * can be read and deleted, but takes no write.
 */
import { expect, test } from 'vitest'
import { keyBytesMax } from '../../../../src/dynamo/core/limits.ts'
import { json, type CollectionOptions } from '../../../../src/entry/public.ts'
import { ada, clusterOf } from '../../../setup/dynamo/cast.ts'

type Cart = readonly string[]
const merge = (carts: readonly Cart[]): Cart => [...new Set(carts.flat())].toSorted()
const cartOptions: CollectionOptions<Cart> = { codec: json<Cart>(), merge }

test.each([
  ['is empty', ''],
  ['just fits into a plain key', 'x'.repeat(keyBytesMax - 'cart:'.length)],
  ['is one byte too long for the item of a list', 'x'.repeat(keyBytesMax - 'cart:'.length - 1)]
])('an id that %s has the plain key that it always had', async (_, id) => {
  const cluster = await clusterOf(1)
  await cluster.ask(ada, async peer => {
    const carts = peer.collection('cart', cartOptions)
    await peer.put(`cart:${id}`, null, '["milk"]')
    const code = id === '' ? 'ERR_KEY_EMPTY' : 'ERR_KEY_TOO_LARGE'
    await expect(carts.update(id, () => ['tea'])).rejects.toMatchObject({ code, outcome: 'none' })
    for await (const { value, context } of carts.watch(id)) {
      expect(value).toEqual(['milk'])
      await carts.delete(id, context)
      break
    }
    expect((await peer.get(`cart:${id}`)).texts).toEqual([])
  })
})

test('an id that fits into no key is refused', async () => {
  const cluster = await clusterOf(1)
  const read = cluster.ask(ada, peer =>
    peer.collection('cart', cartOptions).get('x'.repeat(keyBytesMax - 'cart'.length))
  )
  await expect(read).rejects.toMatchObject({ code: 'ERR_KEY_TOO_LARGE' })
})
