/** What the hooks of one tab show when their peer stops, or another tab signs out. */
import { createElement, StrictMode, Suspense } from 'react'
import { flushSync } from 'react-dom'
import { createRoot } from 'react-dom/client'
import { expect, onTestFinished, test } from 'vitest'
import { createPeer, text } from '../../src/entry/browser-split.ts'
import {
  useEntries,
  useEntry,
  usePeer,
  usePresence,
  useRefused,
  useStopped,
  useSyncState
} from '../../src/entry/react.ts'
import { useDoc } from '../../src/entry/yjs-react.ts'

type Options = NonNullable<Parameters<typeof usePeer>[0]>

function useAll(options: Options) {
  const peer = usePeer(options)
  const diary = peer?.collection('diary', { of: text() })
  return {
    peer,
    reason: useStopped(peer),
    list: useEntries(diary, { suspend: true }),
    entry: useEntry(diary, 'monday'),
    room: usePresence(peer, 'hall', { name: 'Ada' }),
    refused: useRefused(peer),
    sync: useSyncState(peer),
    note: useDoc(peer, 'note')
  }
}

/** A page with one component for each name. `drawn` has the last render of each. */
async function openPage() {
  const options = { cluster: 'diary', storage: crypto.randomUUID() }
  const other = await createPeer(options)
  await other.collection('diary', { of: text() }).put('monday', 'private')
  const [drawn, thrown] = [new Map<string, ReturnType<typeof useAll>>(), [] as unknown[]]
  const root = createRoot(document.createElement('div'), {
    onUncaughtError: error => thrown.push(error)
  })
  onTestFinished(async () => {
    root.unmount()
    await Promise.all([other.stop(), ...[...drawn.values()].map(async ({ peer }) => peer?.stop())])
  })
  function Part({ name, of }: { readonly name: string; readonly of: Options }): null {
    drawn.set(name, useAll(of))
    return null
  }
  const render = (...names: readonly string[]): void => {
    const parts = names.map(name =>
      createElement(Suspense, { key: name }, createElement(Part, { name, of: options }))
    )
    flushSync(() => root.render(createElement(StrictMode, null, parts)))
  }
  render('first')
  await expect
    .poll(() => drawn.get('first'))
    .toMatchObject({ entry: { value: 'private' }, note: { isLoaded: true } })
  return { other, drawn, thrown, render }
}

test("after another tab's sign-out the hooks are empty, also in a component that mounts later", async () => {
  const { other, drawn, thrown, render } = await openPage()
  const { peer, note } = drawn.get('first') ?? {}
  await other.forget({ force: true, timeoutMs: 0 })
  await expect.poll(() => drawn.get('first')?.reason?.details).toEqual({ isForgotten: true })
  render('first', 'late')
  await expect.poll(() => drawn.get('late')?.peer === peer).toBe(true)
  const error = peer?.stopped().snapshot()
  for (const shown of drawn.values()) {
    const { list, entry, room, refused } = shown
    expect([list.entries, entry.value, room.length, shown.note.doc]).toEqual([
      [],
      undefined,
      0,
      undefined
    ])
    expect([list, entry, room, refused, shown.note].map(each => each.error)).toEqual(
      Array(5).fill(error)
    )
    expect([shown.sync, list.sync, shown.note.sync]).toEqual(Array(3).fill('refused'))
  }
  expect([thrown, note?.doc?.isDestroyed]).toEqual([[], true])

  render()
  render('next login')
  await expect
    .poll(() => drawn.get('next login'))
    .toMatchObject({ list: { entries: [], isKnown: true }, reason: undefined })
})

test('after a stop the hooks keep what they showed, and no longer call it current', async () => {
  const { drawn, thrown } = await openPage()
  const { peer, note } = drawn.get('first') ?? {}
  await peer?.stop()
  const error = { code: 'ERR_CLOSED' }
  await expect
    .poll(() => drawn.get('first'))
    .toMatchObject({ entry: { value: 'private', from: 'kept', error }, note: { error } })
  expect([drawn.get('first')?.note.doc === note?.doc, thrown]).toEqual([true, []])
})
