/**
 * A real tab that is reloaded offline. It still shows the data that it showed before, accepts
 * writes, and later hands them off to the owners.
 */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { long } from '../../setup/sample.ts'
import { cartCodec, itemNamed, withItem } from '../../setup/cart.ts'
import { startCluster, type TestCluster } from '../fixture/cluster.ts'
import type { ReadAnswer } from '../../setup/test-peer.ts'

const patient = { timeout: 60_000, interval: 250 }
const ids = Array.from({ length: 10 }, (_, index) => String(index))
const items = ({ values }: Pick<ReadAnswer, 'values'>): readonly (readonly string[])[] =>
  values.map(value =>
    cartCodec
      .decode(value)
      .items.map(({ sku }) => sku)
      .toSorted()
  )

const ends: (() => Promise<void>)[] = []
let cluster: TestCluster

beforeAll(async () => {
  cluster = await startCluster(end => ends.push(end))
}, 120_000)

afterAll(async () => {
  for (const end of ends.toReversed()) await end()
})

test(
  'a tab reloaded offline can read and change all the data that it showed before',
  { timeout: 180_000 },
  async () => {
    const [edge] = cluster.edges
    const [tab, other] = cluster.tabs
    for (const id of ids)
      await edge.put(
        `cart:${id}`,
        undefined,
        cartCodec.encode(withItem(undefined, itemNamed('milk')))
      )
    for (const id of ids) expect(items(await tab.get(`cart:${id}`))).toEqual([['milk']])
    await other.stop()
    for (const peer of cluster.edges) await peer.kill()
    await tab.reload()
    for (const id of ids) expect(items(await tab.get(`cart:${id}`))).toEqual([['milk']])
    await expect(tab.get('cart:never shown')).rejects.toMatchObject({ code: 'ERR_NOT_KNOWN_YET' })
    for (const id of ids)
      expect((await tab.addToCart(id, itemNamed('bread'))).acknowledged).toEqual([tab.peerId])
    await tab.reload()
    for (const id of ids) expect(items(await tab.get(`cart:${id}`))).toEqual([['bread', 'milk']])
    await Promise.all(cluster.edges.map(async peer => peer.start()))
    for (const id of ids)
      await expect
        .poll(
          async () => items(await edge.get(`cart:${id}`, { r: 2 }).catch(() => ({ values: [] }))),
          patient
        )
        .toEqual([['bread', 'milk']])
  }
)

test(
  'offline writes of a second tab are delivered when only the first tab reopens',
  { ...long, timeout: 180_000 },
  async () => {
    const [edge] = cluster.edges
    const [tab] = cluster.tabs
    const second = await tab.another()
    await second.cutNetwork(true)
    for (const id of ids)
      await second.put(`note:${id}`, undefined, new TextEncoder().encode('offline'))
    await second.close()
    expect([...(await edge.keys()).keys()].filter(key => key.startsWith('note:'))).toEqual([])
    await tab.reload()
    for (const id of ids)
      await expect.poll(async () => (await edge.get(`note:${id}`)).values.length, patient).toBe(1)
  }
)
