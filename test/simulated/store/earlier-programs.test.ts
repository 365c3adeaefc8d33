/**
 * Calls and types of a peer as programs of commit ab2b810 used them, beside those of 817c4ac.
 * `npm run typecheck` checks the types.
 */
import { describe, expect, expectTypeOf, test } from 'vitest'
import { toBase64Url } from '../../../src/dynamo/core/bytes/bytes.ts'
import { keyBytesMax } from '../../../src/dynamo/core/limits.ts'
import {
  counter,
  encrypted,
  json,
  type CodecCollection,
  type Collection,
  type CollectionOptions,
  type ContextInput,
  type DataTypeCollection,
  type PeerStatus,
  type PutResult
} from '../../../src/entry/public.ts'
import { ada, clusterOf } from '../../setup/dynamo/cast.ts'

type Cart = readonly string[]
const merge = (carts: readonly Cart[]): Cart => [...new Set(carts.flat())].toSorted()
const cartOptions: CollectionOptions<Cart> = { codec: json<Cart>(), merge }

describe('the type Collection', () => {
  test('takes a collection with a codec, whose writes have a context', async () => {
    const cluster = await clusterOf(1)
    await cluster.ask(ada, async peer => {
      const all: Collection<Cart>[] = [
        peer.collection('a', cartOptions),
        peer.collection('b', { codec: json<Cart>(), merge })
      ]
      for (const carts of all) {
        const first = await carts.put('42', null, ['milk'], { w: 1 })
        let context: Uint8Array = Uint8Array.from(first.context)
        ;({ context } = await carts.put('42', context, ['eggs']))
        const updated: PutResult = await carts.update('42', (cart = []) => [...cart, 'tea'])
        expect((await carts.get('42')).values).toEqual([['eggs', 'tea']])
        const stored: ContextInput = toBase64Url(updated.context)
        expect(context).not.toEqual(updated.context)
        expect(await carts.delete('42', stored, { w: 1 })).toMatchObject({ existed: true })
      }
    })
  })

  test('takes a collection of a data type, whose writes have none', async () => {
    const cluster = await clusterOf(1)
    await cluster.ask(ada, async peer => {
      const options: CollectionOptions<number> = { of: counter() }
      const all: Collection<number>[] = [
        peer.collection('a', options),
        peer.collection('b', { of: counter() }).in('group')
      ]
      for (const likes of all) {
        await likes.put('post', 2, { w: 1 })
        expectTypeOf(await likes.update('post', count => count && count + 1)).toEqualTypeOf<
          PutResult | undefined
        >()
        expect((await likes.get('post')).value).toBe(3)
        expect(await likes.delete('post')).toMatchObject({ existed: true })
      }
      expectTypeOf(peer.collection('c', { of: counter() })).toEqualTypeOf<
        DataTypeCollection<number>
      >()
      expectTypeOf(peer.collection('d', { codec: json<Cart>(), merge })).toEqualTypeOf<
        CodecCollection<Cart>
      >()
    })
  })
})

test.each([
  ['is empty', ''],
  ['just fits into a plain key', 'x'.repeat(keyBytesMax - 'cart:'.length)],
  ['is one byte too long for the item of a list', 'x'.repeat(keyBytesMax - 'cart:'.length - 1)]
])('an id that %s has the plain key that it always had', async (_, id) => {
  const cluster = await clusterOf(1)
  await cluster.ask(ada, async peer => {
    const carts = peer.collection('cart', cartOptions)
    await peer.put(`cart:${id}`, null, '["milk"]')
    await carts.update(id, (cart = []) => [...cart, 'tea'])
    for await (const { value, context } of carts.watch(id)) {
      expect(value).toEqual(['milk', 'tea'])
      await carts.delete(id, context)
      break
    }
    expect((await peer.get(`cart:${id}`)).texts).toEqual([])
    const likes = peer.collection('like', {
      of: encrypted(counter(), [{ id: 'a', key: new Uint8Array(32).fill(7) }])
    })
    await likes.put(id, 1)
    expect((await likes.get(id)).value).toBe(1)
  })
})

test('an id that fits into no key is refused', async () => {
  const cluster = await clusterOf(1)
  const read = cluster.ask(ada, peer =>
    peer.collection('cart', cartOptions).get('x'.repeat(keyBytesMax - 'cart'.length))
  )
  await expect(read).rejects.toMatchObject({ code: 'ERR_KEY_TOO_LARGE' })
})

test('a state can be compared with starting', () => {
  expectTypeOf<'starting'>().toExtend<PeerStatus['state']>()
})
