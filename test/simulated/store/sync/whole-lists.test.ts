/**
 * `isWhole` under random use. A server gets numbered messages under random ids, while a device
 * opens windows, reads ranges and single messages, and is restarted and cut off at any moment.
 * Whatever it calls whole must be its range as it was at one moment: if it shows message 30, it
 * shows every earlier one of that range.
 */
import { expect, test } from 'vitest'
import { rangePages } from '../../../../src/platforms/nodejs/control/list-pages.ts'
import { httpHandler } from '../../../../src/entry/http.ts'
import { isStoreError, text } from '../../../../src/entry/nodejs.ts'
import type { Entries } from '../../../../src/store/api/collections.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { utf8 } from '../../../../src/store/support/text.ts'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import { ada, addTab, clusterOf, cutOff } from '../../../setup/dynamo/cast.ts'

interface Range {
  readonly from?: string
  readonly to?: string
  readonly limit?: number
  readonly reverse?: boolean
}

const chatOf = (peer: Peer) => peer.collection('chat', { of: text() })

/** The messages that a whole result lacks. `ids` has them in the order in which they were added. */
function holesIn(ids: readonly string[], range: Range, shown: Entries<string>): readonly string[] {
  const has = new Set(shown.entries.map(({ id }) => id))
  const edge = shown.next === undefined ? undefined : shown.entries.at(-1)?.id
  const isInRange = (id: string): boolean =>
    id >= (range.from ?? id) &&
    (range.to === undefined || id < range.to) &&
    (edge === undefined || (range.reverse === true ? id >= edge : id <= edge))
  const newest = ids.findLastIndex(id => has.has(id))
  return ids.filter((id, number) => number < newest && isInRange(id) && !has.has(id))
}

async function play(seed: number): Promise<{ problems: string[]; wholeOffline: number }> {
  const random = prng(seed)
  const cluster = await clusterOf(1, { seed })
  const device = await addTab(cluster, 0)
  const ids: string[] = []
  const result = { problems: [] as string[], wholeOffline: 0 }
  const anyId = (): string => `${100 + random.below(900)}`
  const judge = (what: string, range: Range, shown: Entries<string>): void => {
    const holes = shown.isWhole ? holesIn(ids, range, shown) : []
    if (shown.isWhole && shown.from === 'kept') result.wholeOffline++
    if (holes.length > 0) result.problems.push(`${what} ${JSON.stringify(range)} lacks ${holes[0]}`)
  }
  const add = async (count: number): Promise<void> => {
    for (let left = count; left > 0; left--) {
      const id = `${anyId()}-${ids.length}`
      ids.push(id)
      // About a dozen of these fill a page of the feed.
      await cluster.ask(ada, peer => chatOf(peer).put(id, 'x'.repeat(20_000)))
    }
  }
  const anyRange = (): Range =>
    [
      {},
      { from: anyId() },
      { to: anyId() },
      { limit: 1 + random.below(12), reverse: random.below(2) === 0 }
    ][random.below(4)] as Range
  const read = async (range: Range): Promise<void> => {
    const shown = await cluster.ask(device, peer => chatOf(peer).entries(range).catch(unknown))
    if (shown !== undefined) judge('the range', range, shown)
  }
  const show = async (range: Range, ms: number): Promise<() => void> => {
    const list = await cluster.ask(device, async peer => chatOf(peer).live(range))
    const close = list.subscribe(shown => judge('the window', range, shown))
    await cluster.run(ms)
    return close
  }
  const get = (id = ''): Promise<{ readonly value: string | undefined } | undefined> =>
    cluster.ask(device, peer => chatOf(peer).get(id).catch(unknown))
  const online = [
    () => read(anyRange()),
    () => get(ids.at(-1)),
    async () => (await show({}, random.below(150)))(),
    async () => (await show({}, 2000))(),
    async () => {
      const close = await show(anyRange(), 1000)
      await add(random.below(3))
      await cluster.run(500)
      close()
    }
  ]
  await add(20)
  for (let round = 0; round < 6; round++) {
    for (let steps = 1 + random.below(3); steps > 0; steps--) {
      await add(random.below(6))
      await online[random.below(online.length)]?.()
      await cluster.run(3000)
    }
    await cutOff(cluster, device)
    if (random.below(2) === 0) await cluster.restart(device)
    for (const range of [{}, anyRange()]) {
      await read(range)
      ;(await show(range, 500))()
    }
    // The first 20 were there at every contact, so none of them may count as absent.
    const absent = await get(ids[random.below(20)])
    if (absent !== undefined && absent.value === undefined) result.problems.push('a false absence')
    cluster.heal()
    await cluster.run(30_000)
  }
  return result
}

function unknown(error: unknown): undefined {
  if (!isStoreError(error) || error.code !== 'ERR_NOT_KNOWN_YET') throw error
  return undefined
}

test('a list that is called whole has no hole, in windows, in ranges and after absences', async () => {
  let wholeOffline = 0
  for (let seed = 1; seed <= Number(process.env['WHOLE_SEEDS'] ?? 6); seed++) {
    const result = await play(seed)
    expect(result.problems, `seed ${seed}`).toEqual([])
    wholeOffline += result.wholeOffline
  }
  expect(wholeOffline).toBeGreaterThan(0)
})

test('a device whose disk fails does not call an entry of a whole list absent', async () => {
  const cluster = await clusterOf(1)
  const device = await addTab(cluster, 0)
  await cluster.ask(ada, peer => chatOf(peer).put('first', 'hello'))
  await cluster.ask(device, peer => chatOf(peer).entries())
  await cutOff(cluster, device)
  const read = (id: string) => cluster.ask(device, peer => chatOf(peer).get(id))
  expect([(await read('first')).value, (await read('other')).value]).toEqual(['hello', undefined])
  cluster.peer(device).storage.failuresLeft = Infinity
  await expect(read('first')).rejects.toMatchObject({ outcome: 'none' })
})

test.each([false, true])(
  'pages from two moments are no whole list, though each page is whole (reverse: %s)',
  async reverse => {
    const cluster = await clusterOf(1)
    const device = await addTab(cluster, 0)
    // `entries()` reads 500 at a time. In its order, the new messages come first.
    const idOf = (number: number): string => `${reverse ? 1000 + number : 9000 - number}`
    const add = (first: number, length: number): Promise<unknown> =>
      cluster.ask(ada, async peer => {
        for (let at = first; at < first + length; at++) await chatOf(peer).put(idOf(at), 'hello')
      })
    const read = (range: Range): Promise<Entries<string>> =>
      cluster.ask(device, peer => chatOf(peer).entries({ ...range, reverse }))
    const offline = async (): Promise<readonly [number, boolean]> => {
      await cutOff(cluster, device)
      const { entries, isWhole } = await read({})
      cluster.heal()
      await cluster.run(30_000)
      return [entries.length, isWhole]
    }
    await add(0, 10)
    await read(reverse ? {} : { from: idOf(20) + '\0' })
    await add(10, 510)
    await read({ limit: 500 })
    expect(await offline()).toEqual([510, false])
    await read({})
    expect(await offline()).toEqual([520, true])
  }
)

/** Other readers of several pages, by the size of their pages. Each gives a count and `isWhole`. */
const readers: Record<string, [number, (peer: Peer) => Promise<readonly [number, boolean]>]> = {
  'the command list': [
    64,
    async peer => {
      const pages = []
      for await (const page of rangePages(peer, utf8('chat'), {})) pages.push(page)
      return [pages.flatMap(({ items }) => items).length, pages.every(({ isWhole }) => isWhole)]
    }
  ],
  'a page over HTTP': [
    32,
    async peer => {
      const login = () => ({ user: 'ada', grants: [{ prefix: 'chat', read: true }] })
      const response = await httpHandler(peer, { login })(
        new Request('http://localhost/lists/chat/items')
      )
      const { entries, isWhole } = (await response.json()) as Entries<string>
      return [entries.length, isWhole]
    }
  ]
}

test.each(Object.entries(readers))(
  '%s does not call pages from two moments whole',
  async (_, [pageItems, readAll]) => {
    const cluster = await clusterOf(1)
    const device = await addTab(cluster, 0)
    const add = (first: number, length: number): Promise<unknown> =>
      cluster.ask(ada, async peer => {
        for (let at = first; at < first + length; at++) await chatOf(peer).put(`${9000 - at}`, 'hi')
      })
    const read = (range: Range) => cluster.ask(device, peer => chatOf(peer).entries(range))
    const offline = async (): Promise<readonly [number, boolean]> => {
      await cutOff(cluster, device)
      const result = await cluster.ask(device, readAll)
      cluster.heal()
      await cluster.run(30_000)
      return result
    }
    await add(0, 10)
    await read({ from: '8980\0' })
    await add(10, pageItems + 10)
    await read({ limit: pageItems })
    expect(await offline()).toEqual([pageItems + 10, false])
    await read({})
    expect(await offline()).toEqual([pageItems + 20, true])
  }
)
