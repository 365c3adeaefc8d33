/**
 * Live values and watches in the calling tab, over each link: what they share, what they keep, and
 * when they show an own edit.
 */
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import {
  counter,
  encrypted,
  json,
  record,
  set,
  text,
  type Live,
  type Peer
} from '../../../../src/entry/nodejs.ts'
import { until } from '../../../setup/until.ts'
import { links, origin, twoTabs } from '../origin.ts'
import { nothingEscapes } from '../traps.ts'

nothingEscapes()

const task = record({ title: text(), likes: counter(), tags: set() })
const tasks = (peer: Peer) => peer.collection('tasks', { of: task })
const notes = (peer: Peer) => peer.collection('notes', { of: text() })
const tea = { title: 'tea', likes: 0, tags: [] }

/**
 * Subscribes, and resolves after the first read with the list of all that is shown from then on,
 * without repetitions.
 */
async function screenOf<
  State extends { readonly isKnown: boolean; readonly from?: unknown },
  Shown
>(live: Live<State>, draw: (state: State) => Shown) {
  const shown: Shown[] = []
  onTestFinished(
    live.subscribe(
      state =>
        state.isKnown &&
        (shown.length === 0 || shown.at(-1) !== draw(state)) &&
        shown.push(draw(state))
    )
  )
  // A kept copy may come first, and an edit is made within its call only to a current one.
  await until(() => shown.length > 0 && live.snapshot().from === 'owners')
  return shown
}

/** Resolves when the tab's mirror of a list has all that was written. */
async function echoed(peer: Peer, list: string): Promise<void> {
  for await (const _ of peer.watchRange(list)) return
}

describe.each(links)('$link', ({ open }) => {
  test('put, update and delete change a list and an entry within their calls, and nothing goes back afterwards', async () => {
    const peer = await open()
    const list = await screenOf(notes(peer).live(), ({ entries }) =>
      entries.map(({ value }) => value).join()
    )
    const entry = await screenOf(notes(peer).liveEntry('a'), ({ value = '' }) => value)
    const append = vi.fn((note = '') => `${note}!`)
    const calls = [
      notes(peer).put('a', 'one'),
      notes(peer).update('a', append),
      notes(peer).update('a', append),
      notes(peer).delete('a'),
      notes(peer).update('a', append)
    ]
    const expected = ['', 'one', 'one!', 'one!!', '', '!']
    expect([list, entry]).toEqual([expected, expected])
    await Promise.all(calls)
    await echoed(peer, 'notes')
    expect([list, entry]).toEqual([expected, expected])
    expect(append).toHaveBeenCalledTimes(3)
    expect((await notes(peer).get('a')).values).toEqual(['!'])
  })

  test.each([
    ['plain', task],
    ['encrypted', encrypted(task, [{ id: 'one', key: new Uint8Array(32).fill(7) }])]
  ])('quick edits of a %s counter and set each count once', async (_, of) => {
    const items = (await open()).collection('tasks', { of })
    await items.put('a', tea)
    const likes = await screenOf(items.liveEntry('a'), ({ value }) => value?.likes)
    const like = (tag: string) =>
      items.update(
        'a',
        old => old && { ...old, likes: old.likes + 1, tags: [tag, ...old.tags.slice(0, 1)] }
      )
    await Promise.all(['c', 'b', 'a'].map(like))
    await like('d')
    expect(likes).toEqual([0, 1, 2, 3, 4])
    expect((await items.get('a')).value).toEqual({ title: 'tea', likes: 4, tags: ['a', 'd'] })
  })

  test('the writes of a collection with a codec are shown at once too, and one without a context beside what is there', async () => {
    const words = (await open()).collection('words', {
      codec: json<string>(),
      merge: values => values.toSorted().join('+')
    })
    const { context } = await words.put('a', null, 'one')
    const shown = await screenOf(words.liveEntry('a'), ({ value }) => value)
    const calls = [words.put('a', context, 'two'), words.put('a', null, 'three')]
    expect(shown).toEqual(['one', 'two', 'three+two'])
    await Promise.all(calls)
    const deleted = words.delete('a', (await words.get('a')).context)
    expect(shown).toEqual(['one', 'two', 'three+two', undefined])
    await deleted
  })

  test('an edit that fails leaves the view, and takes along the edit that was made to its result', async () => {
    const peer = await open()
    await tasks(peer).put('a', tea)
    const shown = await screenOf(tasks(peer).liveEntry('a'), ({ value }) => value?.likes)
    const like = (signal?: AbortSignal) =>
      tasks(peer).update('a', old => old && { ...old, likes: old.likes + 1 }, { signal })
    const giveUp = new AbortController()
    const calls = [like(), like(giveUp.signal), like()]
    giveUp.abort()
    expect(await Promise.allSettled(calls)).toMatchObject([
      { status: 'fulfilled' },
      { reason: { code: 'ERR_ABORTED', outcome: 'none' } },
      { reason: { code: 'ERR_ABORTED', outcome: 'none', cause: { code: 'ERR_ABORTED' } } }
    ])
    expect(shown).toEqual([0, 1, 2, 3, 1])
    expect((await tasks(peer).get('a')).value?.likes).toBe(1)
  })

  test('a value that does not fit, a bad option and a change that throws are never shown', async () => {
    const peer = await open()
    const shown = await screenOf(notes(peer).live(), ({ entries }) => entries.length)
    await expect(notes(peer).put('a', 1 as never)).rejects.toMatchObject({ code: 'ERR_VALUE_TYPE' })
    await expect(notes(peer).put('a', 'one', { w: 99 })).rejects.toMatchObject({
      code: 'ERR_QUORUM_RANGE'
    })
    await expect(notes(peer).update('a', () => JSON.parse('{') as string)).rejects.toThrow(
      SyntaxError
    )
    expect(await notes(peer).update('a', () => undefined)).toBeUndefined()
    expect(shown).toEqual([0])
  })

  test('a listener may make the next edit', async () => {
    const peer = await open()
    const live = notes(peer).liveEntry('a')
    const shown = await screenOf(live, ({ value }) => value)
    const next = Promise.withResolvers<unknown>()
    onTestFinished(
      live.subscribe(
        ({ value }) =>
          value === 'one' && next.resolve(notes(peer).update('a', note => `${note} two`))
      )
    )
    await Promise.all([notes(peer).put('a', 'one'), next.promise])
    expect([shown.at(-1), (await notes(peer).get('a')).value]).toEqual(['one two', 'one two'])
  })

  test('a put is shown before the first read', async () => {
    const peer = await open()
    const live = notes(peer).live()
    onTestFinished(live.subscribe(() => undefined))
    const written = notes(peer).put('a', 'one')
    expect(live.snapshot()).toMatchObject({
      entries: [{ id: 'a', value: 'one' }],
      isKnown: false,
      isWhole: false
    })
    await written
  })

  test('a larger limit shows the same entries at once, and decodes only the rest', async () => {
    const peer = await open()
    const codec = json<string>()
    const decode = vi.fn(codec.decode)
    const words = peer.collection('words', {
      codec: { ...codec, decode },
      merge: 'last-write-wins'
    })
    for (const id of 'abcde') await words.put(id, null, id)
    const [short, long] = [words.live({ limit: 2 }), words.live({ limit: 4 })]
    const stop = short.subscribe(() => undefined)
    await until(() => short.snapshot().isKnown)
    stop()
    const shown = await screenOf(long, ({ entries }) => entries.length)
    await until(() => shown.at(-1) === 4)
    expect(shown).toEqual([2, 4])
    expect(long.snapshot().entries[1]).toBe(short.snapshot().entries[1])
    expect(decode).toHaveBeenCalledTimes(4)
    expect(await words.keys({ from: long.snapshot().next })).toEqual(['e'])
  })

  test('a watch that joins a mirror begins with the writes that were answered before, and with its whole limit', async () => {
    const peer = await open()
    await screenOf(notes(peer).live({ limit: 1 }), ({ entries }) => entries)
    for (const id of 'abc') await peer.put(['notes', id], null, id)
    const { value } = await peer.watchRange('notes', { limit: 3 })[Symbol.asyncIterator]().next()
    expect(value).toMatchObject({
      entries: [{ texts: ['a'] }, { texts: ['b'] }, { texts: ['c'] }],
      from: 'owners',
      isWhole: true
    })
  })
})

test('what two tabs edit at the same moment is merged, and each change runs once', async () => {
  const tabs = await twoTabs()
  await tasks(tabs[0]).put('a', tea)
  const screens = await Promise.all(
    tabs.map(tab => screenOf(tasks(tab).liveEntry('a'), ({ value }) => value?.likes ?? 0))
  )
  const like = vi.fn((old: typeof tea | undefined) => old && { ...old, likes: old.likes + 1 })
  await Promise.all([...tabs, ...tabs, ...tabs].map(tab => tasks(tab).update('a', like as never)))
  await until(() => screens.every(shown => shown.at(-1) === 6))
  for (const shown of screens) expect(shown).toEqual(shown.toSorted((a, b) => a - b))
  expect(like).toHaveBeenCalledTimes(6)
  expect((await tasks(tabs[1]).get('a')).values).toMatchObject([{ likes: 6 }])
})

test('through a change of the leading tab, entries keep their identity and typing loses no letter', async () => {
  const open = origin()
  const [leader, follower] = [await open(), await open()]
  for (const id of 'ab') await notes(leader).put(id, '')
  const live = notes(follower).live()
  const shown = await screenOf(live, ({ entries }) => entries[0]?.value ?? '')
  const [, untouched] = live.snapshot().entries
  const typed: Promise<unknown>[] = []
  const type = (): void => {
    typed.push(notes(follower).update('a', note => `${note}x`))
    expect(shown.at(-1)).toHaveLength(typed.length)
  }
  type()
  const stopped = leader.stop()
  await until(() => (type(), follower.status().tab === 'leader'))
  type()
  await Promise.all([stopped, ...typed])
  await echoed(follower, 'notes')
  expect(shown.map(({ length }) => length)).toEqual(
    Array.from({ length: typed.length + 1 }, (_, length) => length)
  )
  expect((await notes(follower).get('a')).value).toHaveLength(typed.length)
  expect(live.snapshot().entries[1]).toBe(untouched)
})
