/** `changes` over each link to the running peer, and across a change of the leading tab. */
import { describe, expect, test } from 'vitest'
import { text, type ListChanges } from '../../../../src/entry/nodejs.ts'
import { links, twoTabs } from '../origin.ts'
import { nothingEscapes } from '../traps.ts'

nothingEscapes()

/** Takes pages until one has this item. */
async function pagesUpTo(
  pages: AsyncIterator<ListChanges>,
  item: string
): Promise<readonly ListChanges[]> {
  const taken: ListChanges[] = []
  while (taken.at(-1)?.changes.some(({ itemText }) => itemText === item) !== true)
    taken.push((await pages.next()).value as ListChanges)
  return taken
}

describe.each(links)('$link', ({ open }) => {
  test('a feed resumes from its cursor, and the context of a change can be written with', async () => {
    const peer = await open()
    await peer.put(['list', 'a'], null, 'old')
    const [first] = await pagesUpTo(
      peer.changes('list', { cursor: null })[Symbol.asyncIterator](),
      'a'
    )
    expect(first).toMatchObject({ reset: true, isCurrent: true })
    await peer.put(['list', 'a'], first?.changes[0]?.context ?? null, 'new')
    const later = await pagesUpTo(
      peer.changes('list', { cursor: first?.cursor })[Symbol.asyncIterator](),
      'a'
    )
    expect(later.at(-1)).toMatchObject({ reset: false, changes: [{ texts: ['new'] }] })
  })

  test('a feed that waits ends with its signal, its reader or its peer', async () => {
    const peer = await open()
    const over = new AbortController()
    const feeds = [{ signal: over.signal }, {}, {}].map(options =>
      peer.collection('notes', { of: text() }).changes(options)[Symbol.asyncIterator]()
    )
    for (const feed of feeds) await feed.next()
    const ends = feeds.map(feed => feed.next())
    for (const [index, end] of [
      async () => over.abort(),
      () => feeds[1]?.return?.(),
      () => peer.stop()
    ].entries()) {
      await end()
      expect(await ends[index]).toMatchObject({ done: true })
    }
    expect(() => peer.changes('list')).toThrow(expect.objectContaining({ code: 'ERR_CLOSED' }))
  })

  test('bad arguments are refused at once', async () => {
    const peer = await open()
    for (const options of [7, { cursor: new Uint8Array(3) }, { curser: 'now' }, { signal: {} }])
      expect(() => peer.changes('list', options as never)).toThrow(
        expect.objectContaining({ code: 'ERR_OPTIONS' })
      )
    for (const list of ['', 7, 'x'.repeat(2000)])
      expect(() => peer.changes(list as never)).toThrow(
        expect.objectContaining({ code: expect.stringMatching(/^ERR_KEY_/) as string })
      )
  })
})

test('the feed of a follower goes on at the next leader, without a reset and without losing a page that it had not taken', async () => {
  const [leader, follower] = await twoTabs()
  const pages = follower.changes('list')[Symbol.asyncIterator]()
  await pages.next()
  await leader.put(['list', 'before'], null, 'v')
  await leader.stop()
  await follower.put(['list', 'after'], null, 'v')
  const taken = await pagesUpTo(pages, 'after')
  expect(taken.flatMap(({ changes }) => changes.map(({ itemText }) => itemText))).toEqual([
    'before',
    'after'
  ])
  expect(taken.filter(({ reset }) => reset)).toEqual([])
})
