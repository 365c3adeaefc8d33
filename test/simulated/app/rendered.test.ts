/** Rows that a server has rendered, beside a device's own copy. Each story lists every screen. */
import { hooksOf } from '../../../src/store/extension/hooks.ts'
import { createRequire } from 'node:module'
import { act, createElement, type ReactNode } from 'react'
import { hydrateRoot } from 'react-dom/client'
import { renderToString } from 'react-dom/server'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { recordLogin, pageLogins } from '../../../src/app/rendered/page-logins.ts'
import { useEdits, useEntry } from '../../../src/entry/react.ts'
import { counter, encrypted, json, record, text } from '../../../src/entry/public.ts'
import {
  liveRendered,
  renderedEntries,
  renderedEntry,
  renderedScript,
  type Edits,
  type RenderedEntriesOptions
} from '../../../src/entry/rendered.ts'
import { PeerClock } from '../../../src/simulation/cluster/peer-clock.ts'
import { prng } from '../../../src/dynamo/core/prng.ts'
import type { LiveEntries } from '../../../src/store/api/collections.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import type { Live } from '../../../src/store/support/live.ts'
import { ada, ben } from '../../setup/dynamo/cast.ts'
import { long, sample } from '../../setup/sample.ts'
import { guardedCluster, own } from '../authority.ts'
import { adding, cartsOf, twoTabs } from '../store/two-tabs.ts'

interface Task {
  readonly title: string
  readonly votes: number
}

const tasksOf = (peer: Peer) =>
  peer.collection('tasks', { of: record({ title: text(), votes: counter() }) })
type Tasks = ReturnType<typeof tasksOf>

const login = { user: 'ann', grants: [{ prefix: 'tasks', read: true }] }
const task = (title: string): Task => ({ title, votes: 0 })
const vote = (old: Task | undefined) => old && { ...old, votes: old.votes + 1 }
const rename = (title: string) => (old: Task | undefined) => old && { ...old, title }
const lineOf = (value: Task | undefined): string =>
  value ? value.title + '+'.repeat(value.votes) : 'none'
const textOf = ({ entries }: Pick<LiveEntries<Task>, 'entries'>): string =>
  entries.map(({ value }) => lineOf(value)).join(' ')

function screensOf<State>(live: Live<State>, draw: (state: State) => string): readonly string[] {
  const screens = [draw(live.snapshot())]
  live.subscribe(state => void (screens.at(-1) !== draw(state) && screens.push(draw(state))))
  return screens
}

/** A server with the tasks a, b and c, and a device that has read nothing yet. */
async function scene(grant = 'tasks', servers = 1) {
  const cluster = await guardedCluster(servers)
  const clock = new PeerClock(cluster.time, 0)
  vi.spyOn(Date, 'now').mockImplementation(() => clock.wallMs())
  const device = await cluster.client(own(grant))
  const peer = await cluster.ask(device, async it => it)
  const on =
    (who: typeof ada) =>
    async <Result>(call: (tasks: Tasks) => Promise<Result>): Promise<Result> => {
      const result = await cluster.ask(who, it => call(tasksOf(it)))
      await cluster.run(500)
      return result
    }
  const [atServer, atDevice] = [on(ada), on(device)]
  for (const id of ['a', 'b', 'c']) await atServer(tasks => tasks.put(id, task(id)))
  return {
    cluster,
    peer,
    device,
    on,
    atServer,
    atDevice,
    tasks: tasksOf(peer),
    render: async (options?: RenderedEntriesOptions) => {
      const rows = await atServer(tasks => renderedEntries(tasks, login, options))
      return JSON.parse(JSON.stringify(rows)) as typeof rows
    },
    /** Leaves a copy as an earlier page would. A live value would count as this page's screen. */
    visit: async (meanwhile?: () => Promise<unknown>) => {
      const left = new AbortController()
      void (async () => {
        for await (const _ of tasksOf(peer).watch({ signal: left.signal }));
      })()
      await cluster.run(1000)
      await meanwhile?.()
      left.abort()
      await cluster.run(1000)
    },
    offline: async (isOffline: boolean) => {
      peer.cutNetwork(isOffline)
      await cluster.run(10_000)
    }
  }
}

describe('a back end', () => {
  test('reads only what the grants of the user cover', async () => {
    const { atServer } = await scene()
    const guest = { user: 'guest', grants: [{ prefix: 'tasks/a', read: true }] }
    const forbidden = { code: 'ERR_FORBIDDEN' }
    expect(textOf(await atServer(it => renderedEntry(it, 'a', guest)))).toBe('a')
    await expect(atServer(it => renderedEntry(it, 'b', guest))).rejects.toMatchObject(forbidden)
    await expect(atServer(it => renderedEntries(it, guest))).rejects.toMatchObject(forbidden)
    await expect(atServer(it => renderedEntries(it, undefined as never))).rejects.toMatchObject({
      code: 'ERR_NOT_ADMITTED'
    })
  })

  test('refuses an encrypted collection, also an empty one', async () => {
    const { peer } = await scene()
    const key = [{ id: 'first', key: new Uint8Array(32).map((_, at) => at) }]
    const ofType = peer.collection('tasks', { of: encrypted(text(), key) }).in('secret')
    const ofCodec = peer.collection('tasks', {
      codec: encrypted(json(), key),
      merge: 'last-write-wins'
    })
    await expect(renderedEntries(ofType, login)).rejects.toThrow(/"tasks:secret" is encrypted/)
    await expect(renderedEntry(ofCodec, 'a', login)).rejects.toMatchObject({ code: 'ERR_USAGE' })
  })

  test('does not render its own old copy', async () => {
    const { visit, offline, atDevice } = await scene()
    await visit()
    await offline(true)
    await expect(atDevice(it => renderedEntries(it, login))).rejects.toMatchObject({
      code: 'ERR_READ_QUORUM'
    })
  })

  test('gives up when the servers are silent', async () => {
    const { cluster, device, tasks } = await scene()
    const codes: unknown[] = []
    cluster.network.clog(ada, device, 60_000)
    for (const reading of [renderedEntries(tasks, login), renderedEntry(tasks, 'a', login)])
      reading.catch((error: unknown) => codes.push(Reflect.get(Object(error), 'code')))
    await cluster.run(1100)
    expect(codes).toEqual(['ERR_READ_QUORUM', 'ERR_READ_QUORUM'])
  })

  test('refuses a value that JSON would change', async () => {
    const { cluster } = await scene()
    const codec = { encode: () => Uint8Array.of(1), decode: () => new Date(0) }
    const reading = cluster.ask(ada, it =>
      renderedEntries(it.collection('tasks', { codec, merge: 'last-write-wins' }), login)
    )
    await expect(reading).rejects.toMatchObject({ code: 'ERR_VALUE_NOT_SERIALIZABLE' })
  })

  test("keeps users' text as text in HTML", () => {
    const title = "</script><!-- $& $' \u2028 \0 ü 🍵"
    const html = 'ROWS'.replace('ROWS', renderedScript({ title }))
    const [, inside = ''] = /^<script [^>]*>([^<]*)<\/script>$/.exec(html) ?? []
    expect(JSON.parse(inside)).toEqual({ title })
  })
})

describe('a live value with rendered rows', () => {
  test('shows them at once, stores none, and goes on with the owners', async () => {
    const { render, tasks, offline, atServer, atDevice } = await scene()
    await offline(true)
    const initial = await render({ limit: 2, reverse: true })
    const screens = screensOf(tasks.live({ initial, reverse: true }), textOf)
    await expect(atDevice(it => it.get('b'))).rejects.toMatchObject({ code: 'ERR_NOT_KNOWN_YET' })
    await offline(false)
    await atServer(it => it.delete('c'))
    expect(screens).toEqual(['c b', 'c b a', 'b a'])
    expect(screensOf(tasks.live({ initial, reverse: true }), textOf)).not.toContain('c b')
  })

  test('does not begin with rows that a router has fetched before a change on the screen', async () => {
    const { render, tasks, peer, atDevice, cluster } = await scene()
    const [first, unchanged] = [await render(), await render()]
    const prefetched = [await render(), await render()]
    screensOf(tasks.live({ initial: first }), textOf)
    await cluster.run(1000)
    expect(screensOf(tasks.live({ initial: unchanged }), textOf)).toEqual(['a b c'])
    await atDevice(it => Promise.all([it.update('a', vote), it.delete('b')]))
    const list = liveRendered(prefetched[0], tasksOf)
    list.follow(peer)
    const all = [list, tasks.live({ initial: prefetched[1] })].map(it => screensOf(it, textOf))
    all.push(screensOf(tasks.live({ initial: await render() }), textOf))
    await cluster.run(1000)
    expect(all).toEqual([['', 'a+ c'], ['', 'a+ c'], ['a+ c']])
  })

  test('does not go back to an older copy, and shows unsent edits field by field', async () => {
    const { render, tasks, offline, visit, atServer, atDevice, cluster } = await scene()
    await visit()
    await offline(true)
    await atDevice(it =>
      Promise.all([it.update('a', vote), it.delete('b'), it.put('e', task('e'))])
    )
    await atServer(it =>
      Promise.all([it.update('a', rename('Ä')), it.delete('c'), it.put('d', task('d'))])
    )
    const entry = async (id: string) => {
      const initial = await atServer(it => renderedEntry(it, id, login))
      return screensOf(tasks.liveEntry(id, { initial }), ({ value }) => lineOf(value))
    }
    const entries = [await entry('a'), await entry('b'), await entry('c'), await entry('d')]
    const all = [screensOf(tasks.live({ initial: await render() }), textOf), ...entries]
    const expected = [['Ä b d', 'Ä+ d e'], ['Ä', 'Ä+'], ['b', 'none'], ['none'], ['d']]
    await cluster.run(1000)
    expect(all).toEqual(expected)
    await offline(false)
    expect(all).toEqual(expected)
  })

  test("gives way to the device's newer edits, deletes and entries", async () => {
    const { render, tasks, offline, visit, atServer, cluster } = await scene()
    const initial = await render()
    await visit(() =>
      atServer(it => Promise.all([it.update('a', vote), it.delete('b'), it.put('d', task('d'))]))
    )
    await offline(true)
    const screens = screensOf(tasks.live({ initial }), textOf)
    await cluster.run(1000)
    expect(screens).toEqual(['a b c', 'a+ c d'])
  })

  test('of an old page gives way offline, also if the device never heard of a delete', async () => {
    const { render, tasks, offline, atServer, atDevice, cluster } = await scene()
    const initial = await render()
    await atServer(it => it.delete('b'))
    await cluster.run(60_000)
    await atDevice(it => it.entries())
    await offline(true)
    const screens = screensOf(tasks.live({ initial }), textOf)
    await cluster.run(1000)
    expect(screens).toEqual(['a b c', 'a c'])
  })

  test("shows the device's entries beyond the last rendered one", async () => {
    const { render, tasks, offline, visit, atServer, cluster } = await scene()
    await visit()
    await offline(true)
    await atServer(it => it.delete('a'))
    const screens = screensOf(tasks.live({ initial: await render({ limit: 1 }) }), textOf)
    await cluster.run(1000)
    expect(screens).toEqual(['b', 'b c'])
  })

  test.each([0, 1, 2])('does not go back if server %i of three lags', async index => {
    const { tasks, cluster, on, device } = await scene('tasks', 3)
    const lagging = cluster.peers[index]
    cluster.withholds = ({ to }, from) => to === lagging && from !== device
    const initial = await on(lagging === ada ? ben : ada)(async it => {
      await Promise.all([it.update('a', vote), it.delete('b'), it.put('d', task('d'))])
      return renderedEntries(it, login)
    })
    cluster.withholds = () => false
    const list = tasks.live({ initial })
    const screens = screensOf(list, textOf)
    await cluster.run(1000)
    expect(list.snapshot().from).toBe('owners')
    await cluster.run(20_000)
    expect(screens).toEqual(['a+ c d'])
  })

  test('goes on with the owners if its limit is below that of the rows', async () => {
    const { render, tasks, cluster } = await scene()
    const list = tasks.live({ initial: await render(), limit: 2 })
    const screens = screensOf(list, textOf)
    await cluster.run(1000)
    expect([screens.at(-1), list.snapshot().from]).toEqual(['a b', 'owners'])
  })

  test('takes them off the screen for good when the grant has gone', async () => {
    const { render, tasks, cluster } = await scene('other')
    const screens = screensOf(tasks.live({ initial: await render() }), textOf)
    await cluster.run(5000)
    expect(screens).toEqual(['a b c', ''])
  })

  test('ignores those of another list, range or user', async () => {
    const { render, tasks, peer } = await scene()
    const initial = await render()
    const lists = [tasks.in('x').live({ initial }), tasks.live({ initial, from: 'b' })]
    hooksOf(peer).user = 'ben'
    for (const list of [...lists, tasks.live({ initial })])
      expect(list.snapshot().entries).toEqual([])
    expect(() => tasks.live({ initial: [] as never })).toThrow(/result of renderedEntries/)
  })
})

describe('edits before the page has a peer', () => {
  test('fail once the user has signed out, and wait for no next login', async () => {
    const initial = await (await scene()).render()
    const list = liveRendered(initial, tasksOf)
    const before = pageLogins.snapshot()
    onTestFinished(() => pageLogins.set(before))
    recordLogin(initial.cluster, undefined)
    await expect(list.put('d', task('d'))).rejects.toMatchObject({ code: 'ERR_CLOSED' })
  })

  test.each([
    ['no copy', 'online'],
    ['no copy', 'offline'],
    ['an older copy', 'online'],
    ['an older copy', 'offline']
  ])('stay on the screen and count once, with %s and %s', async (copy, link) => {
    const { render, peer, offline, visit, atServer, atDevice, cluster } = await scene()
    if (copy !== 'no copy') await visit()
    await offline(link === 'offline')
    await atServer(it => Promise.all(['a', 'b', 'c'].map(id => it.update(id, vote))))
    const list = liveRendered(await render(), tasksOf)
    const change = vi.fn<typeof vote>(vote)
    const calls = [
      list.update('a', change),
      list.update('a', change),
      list.delete('b'),
      list.update('c', change),
      list.delete('c'),
      list.put('d', task('d')),
      list.update('d', change)
    ]
    const screens = screensOf(list, textOf)
    await atServer(it => it.update('a', rename('A')))
    list.follow(peer)
    await atDevice(() => Promise.all(calls))
    await cluster.run(5000)
    await offline(false)
    expect(screens).toEqual(['a+++ d+', 'A+++ d+'])
    expect(textOf(await atServer(it => it.entries()))).toBe('A+++ d+')
    expect(change).toHaveBeenCalledTimes(4)
  })

  test.each(['online', 'offline'])(
    "do not bring back the device's copy of a deleted entry, %s",
    async link => {
      const { render, peer, offline, visit, atServer, atDevice } = await scene()
      await atServer(it => Promise.all(['a', 'a', 'b', 'b'].map(id => it.update(id, vote))))
      await visit()
      await offline(link === 'offline')
      await atServer(it => Promise.all([it.delete('a'), it.delete('b')]))
      await atServer(it => it.put('a', task('A')))
      const list = liveRendered(await render(), tasksOf)
      const calls = [list.update('a', vote), list.put('b', task('B'))]
      const screens = screensOf(list, textOf)
      list.follow(peer)
      await atDevice(() => Promise.all(calls))
      await atDevice(() => list.update('a', vote))
      await offline(false)
      expect(textOf(await atServer(it => it.entries()))).toBe('A++ B c')
      expect(screens).toEqual(['A+ B c', 'A++ B c'])
    }
  )

  test('do not replace a write of the device that the back end has missed', async () => {
    const { render, peer, offline, visit, atServer, atDevice } = await scene()
    const rows = await render()
    await visit(() => atDevice(it => it.update('a', vote)))
    await offline(true)
    const list = liveRendered({ ...rows, readAt: Date.now() }, tasksOf)
    const voting = list.update('a', vote)
    const screens = screensOf(list, textOf)
    list.follow(peer)
    await atDevice(() => voting)
    await offline(false)
    expect(textOf(await atServer(it => it.entries()))).toBe('a++ b c')
    expect(screens).toEqual(['a+ b c', 'a++ b c'])
  })

  test.each(['online', 'offline'])('are kept if the peer takes a minute, %s', async link => {
    const { render, peer, offline, atServer, atDevice, cluster } = await scene()
    const list = liveRendered(await render(), tasksOf)
    const voting = list.update('a', vote)
    const screens = screensOf(list, textOf)
    await cluster.run(60_000)
    await offline(link === 'offline')
    list.follow(peer)
    await atDevice(() => voting)
    await offline(false)
    expect([...screens, textOf(await atServer(it => it.entries()))]).toEqual(['a+ b c', 'a+ b c'])
  })

  test('take the proxies in which Svelte and Vue keep their state', async () => {
    const { render, peer, atServer, atDevice } = await scene()
    const list = liveRendered(await render(), tasksOf)
    const form = new Proxy({ title: 'new', votes: 0 }, {})
    const calls = Promise.all([list.put('d', form), list.update('a', () => form)])
    form.title = ''
    list.follow(peer)
    await atDevice(() => calls)
    expect(textOf(await atServer(it => it.entries()))).toBe('new b c new')
  })

  test('are bounded, and all within the bound are written', long, async () => {
    const { render, peer, atServer, atDevice } = await scene()
    const list = liveRendered(await render(), tasksOf)
    const calls = Array.from({ length: 500 }, () => list.update('a', vote))
    await expect(list.delete('a')).rejects.toMatchObject({ code: 'ERR_OVERLOADED' })
    list.follow(peer)
    await atDevice(() => Promise.all(calls))
    expect((await atServer(it => it.get('a'))).value?.votes).toBe(500)
  })

  test("are not made by the next user's peer", async () => {
    const { render, peer } = await scene()
    const list = liveRendered(await render(), tasksOf)
    const screens = screensOf(list, textOf)
    const deleting = list.delete('a')
    hooksOf(peer).user = 'ben'
    list.follow(peer)
    expect(screens).toEqual(['a b c', 'b c', ''])
    await expect(deleting).rejects.toMatchObject({ code: 'ERR_NOT_ADMITTED' })
  })

  test('supersede the rendered value from a tab that does not lead', async () => {
    const { cluster, server, tabs } = await twoTabs()
    const peer = tabs.follower.carts.peer as Peer
    peer.cutNetwork(true)
    await cluster.run(10_000)
    const initial = await cluster.ask(server, async it => {
      await cartsOf(it).put('new', ['tea'])
      return renderedEntry(cartsOf(it), 'new', {
        user: 'ann',
        grants: [{ prefix: 'carts', read: true }]
      })
    })
    const cart = liveRendered(initial, cartsOf, 'new')
    const screens = screensOf(cart, ({ value = [] }) => value.join())
    cluster.time.watch(cart.update('new', adding('wine')))
    cart.follow(peer)
    await cluster.run(5000)
    peer.cutNetwork(false)
    await cluster.run(10_000)
    expect(screens).toEqual(['tea', 'tea,wine'])
    expect((await cluster.ask(server, it => cartsOf(it).get('new'))).values).toEqual([
      ['tea', 'wine']
    ])
  })
})

test.each(Array.from({ length: sample(48) }, (_, seed) => seed))(
  'no screen goes back, and each edit counts once: seed %i',
  async seed => {
    const { render, peer, offline, visit, atServer, atDevice, cluster } = await scene()
    const random = prng(seed)
    const ids = ['a', 'b', 'c', 'd', 'e', 'f']
    const some = (among: readonly string[]) => among.filter(() => random.below(2) === 0)
    const model = new Map(['a', 'b', 'c'].map(id => [id, task(id)]))
    const expected = (): string => ids.map(id => lineOf(model.get(id))).join()
    const draw = ({ entries }: Pick<LiveEntries<Task>, 'entries'>): string =>
      ids.map(id => lineOf(entries.find(entry => entry.id === id)?.value)).join()
    let puts = 0
    const edit = (tasks: Edits<Task>, id: string, mayDelete = true): Promise<unknown> => {
      const old = model.get(id)
      if (old !== undefined && mayDelete && random.below(3) === 0) {
        model.delete(id)
        return tasks.delete(id)
      }
      const value = vote(old) ?? task(`${id}${++puts}`)
      model.set(id, value)
      return old === undefined ? tasks.put(id, value) : tasks.update(id, vote)
    }
    const othersEdit = async (among: readonly string[], mayDelete = true): Promise<void> => {
      for (const id of some([...among, ...among])) await atServer(it => edit(it, id, mayDelete))
    }

    await othersEdit(ids)
    const olderPage = random.below(3) === 0 ? await render() : undefined
    const hasCopy = olderPage !== undefined || random.below(4) > 0
    if (hasCopy) await visit(() => othersEdit(ids))
    await offline(true)
    const unsent = hasCopy ? some(ids) : []
    const shared = unsent.filter(id => model.has(id))
    const untouched = ids.filter(id => !unsent.includes(id))
    for (const id of unsent) await atDevice(it => edit(it, id))
    if (olderPage === undefined) {
      await othersEdit(untouched)
      // Only votes are concurrent, so that the model needs no rule for conflicts.
      await othersEdit(
        shared.filter(id => model.has(id)),
        false
      )
    }

    const list = liveRendered(olderPage ?? (await render()), tasksOf)
    const early = olderPage ? [] : some([...untouched, ...untouched]).map(id => edit(list, id))
    const screens = screensOf(list, draw)
    const wanted = [...new Set([screens[0], expected()])]
    if (random.below(2) === 0) peer.cutNetwork(false)
    list.follow(peer)
    await atDevice(() => Promise.all(early))
    for (const id of some(untouched)) {
      await atDevice(() => edit(list, id))
      wanted.push(expected())
    }
    await offline(false)
    await cluster.run(10_000)
    expect(draw(await atServer(it => it.entries()))).toBe(expected())
    expect(screens).toEqual(wanted)
    expect(list.snapshot().from).toBe('owners')
  }
)

test(
  'useEntry hydrates, keeps an early edit, and shows the rendered entry no second time',
  long,
  async () => {
    const { peer, atServer, cluster } = await scene()
    let initial = await atServer(it => renderedEntry(it, 'a', login))
    const prefetched = structuredClone(initial)
    const drawn: string[] = []
    function Row({ of }: { readonly of?: Peer }): ReactNode {
      const line = lineOf(useEntry(of && tasksOf(of), 'a', { initial, suspend: true }).value)
      const { update } = useEdits(of, tasksOf, initial)
      if (drawn.at(-1) !== line) drawn.push(line)
      return createElement('button', { onClick: () => update('a', vote) }, line)
    }
    const { JSDOM } = createRequire(import.meta.url)('jsdom') as {
      JSDOM: new (html: string) => { window: Window }
    }
    const { window } = new JSDOM(`<main>${renderToString(createElement(Row))}</main>`)
    const main = window.document.querySelector('main') as HTMLElement
    expect(main.textContent).toBe('a')
    vi.stubGlobal('window', window).stubGlobal('IS_REACT_ACT_ENVIRONMENT', true)
    onTestFinished(() => void vi.unstubAllGlobals())
    const complaints = vi.spyOn(console, 'error')

    const root = await act(async () =>
      hydrateRoot(main, createElement(Row), { onRecoverableError: console.error })
    )
    const show = async (props: { of?: Peer; key?: string }): Promise<void> => {
      await act(async () => root.render(createElement(Row, props)))
      await act(() => cluster.run(1000))
    }
    await act(async () => main.querySelector('button')?.click())
    await show({ of: peer })
    await act(() => atServer(it => it.update('a', rename('A'))))
    await show({})
    await show({ of: peer, key: 'mounted again' })
    initial = prefetched
    await show({ of: peer, key: 'of a router' })
    await act(async () => root.unmount())
    expect(drawn).toEqual(['a', 'a+', 'A+', 'none', 'A+', 'none', 'A+'])
    expect(complaints).not.toHaveBeenCalled()
  }
)
