/** Finding the lists and keys of a cluster, as `dynamesh browse` does. */
import { expect, test } from 'vitest'
import { decodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { storedNames, type NameKind } from '../../../../src/store/peer/operations/stored-names.ts'
import { ada, clusterOf, eve } from '../../../setup/dynamo/cast.ts'

const { signal } = new AbortController()
const numbered = (name: string, count: number): string[] =>
  Array.from({ length: count }, (_, index) => `${name}-${1000 + index}`)

function pagesOf(cluster: Cluster, kind: NameKind): Promise<(string | undefined)[][]> {
  return cluster.ask(ada, async peer => {
    const pages: (string | undefined)[][] = []
    let after: Uint8Array | undefined
    do {
      const { names, next, isWhole } = await storedNames(peer, kind, after, signal)
      expect(isWhole).toBe(true)
      pages.push(names.map(name => decodeUtf8(name)))
      after = next
    } while (after !== undefined)
    return pages
  })
}

test('every list and key is found once and in order, although no peer has them all and one is down', async () => {
  const cluster = await clusterOf(5)
  const [lists, keys] = [numbered('list', 230), numbered('key', 120)]
  await cluster.ask(ada, async peer => {
    for (const list of lists) await peer.put([list, 'item'], null, 'x')
    for (const key of keys) await peer.put(key, null, 'x')
  })
  const pages = await pagesOf(cluster, 'lists')
  expect(pages.flat()).toEqual(lists)
  expect(pages.map(page => page.length)).toEqual([100, 100, 30])
  cluster.crash(eve)
  expect((await pagesOf(cluster, 'keys')).flat()).toEqual(keys)
})

test('a long list is skipped in one step, and what was deleted is left out', async () => {
  const cluster = await clusterOf(1)
  await cluster.ask(ada, async peer => {
    await Promise.all(numbered('item', 1100).map(item => peer.put(['a', item], null, 'x')))
    for (const key of [['b', '1'], ['c', '1'], 'gone'] as const)
      await peer.delete(key, (await peer.put(key, null, 'x')).context)
    await peer.put(['c', '2'], null, 'x')
  })
  expect(await pagesOf(cluster, 'lists')).toEqual([['a', 'c']])
  expect(await pagesOf(cluster, 'keys')).toEqual([[]])
})
