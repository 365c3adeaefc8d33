/**
 * What `useDoc` opens, keeps and closes, under StrictMode. `e2e/integrations/shared-text.test.ts` has it with an
 * editor.
 */
import { createElement, StrictMode } from 'react'
import { flushSync } from 'react-dom'
import { createRoot } from 'react-dom/client'
import { expect, expectTypeOf, onTestFinished, test } from 'vitest'
import type { Awareness } from 'y-protocols/awareness'
import type { Doc } from 'yjs'
import { createPeer, type KeyInput, type Peer } from '../../src/entry/browser-split.ts'
import { useDoc, type OpenDoc } from '../../src/entry/yjs-react.ts'

test('a component keeps its document for as long as its key, and saves it when it leaves', async () => {
  const peer = await createPeer({ cluster: 'notes', storage: 'memory' })
  const root = createRoot(document.createElement('div'))
  onTestFinished(() => {
    root.unmount()
    return peer.stop()
  })
  const drawn: OpenDoc[] = []
  const told: string[] = []
  function Note(props: {
    readonly of: Peer | undefined
    readonly at: KeyInput
    readonly name: string
  }): null {
    drawn.push(
      useDoc(props.of, props.at, {
        user: { name: props.name },
        onError: ({ code }) => told.push(`${props.name} ${code}`)
      })
    )
    return null
  }
  const render = (of: Peer | undefined, at: KeyInput, name: string): void => {
    drawn.length = 0
    flushSync(() =>
      root.render(createElement(StrictMode, null, createElement(Note, { of, at, name })))
    )
  }
  const loaded = async (): Promise<OpenDoc> => {
    await expect.poll(() => drawn.at(-1)?.isLoaded).toBe(true)
    return drawn.at(-1) as OpenDoc
  }

  render(undefined, ['notes', 'a'], 'Ada')
  expect(drawn.at(-1)).toEqual({
    doc: undefined,
    awareness: undefined,
    isLoaded: false,
    isCaughtUp: false,
    isDeleted: false,
    sync: undefined,
    error: undefined
  })
  render(peer, ['notes', 'a'], 'Ada')
  const { doc, awareness } = await loaded()
  render(peer, ['notes', 'a'], 'Ada L.')
  expect(drawn.every(each => each.doc === doc)).toBe(true)
  await expect.poll(() => awareness?.getLocalState()).toEqual({ user: { name: 'Ada L.' } })

  doc?.getText().insert(0, 'last')
  doc?.getText().insert(4, ' words')
  render(peer, ['notes', 'b'], 'Ada')
  expect([
    drawn.some(each => each.doc === doc),
    (await loaded()).doc?.getText().length,
    doc?.isDestroyed
  ]).toEqual([false, 0, true])
  render(peer, ['notes', 'a'], 'Ada')
  const again = await loaded()
  await expect.poll(() => again.doc?.getText().toJSON()).toBe('last words')

  render(peer, ['notes', 'a'], 'Ben')
  await peer.put(['notes', 'a'], null, 'junk')
  await expect
    .poll(() => [drawn.at(-1)?.sync, drawn.at(-1)?.error?.code, told])
    .toEqual(['refused', 'ERR_VALUE_MALFORMED', ['Ben ERR_VALUE_MALFORMED']])
})

test('a test of isLoaded or of doc tells the compiler that the document is there', () => {
  expectTypeOf(
    ({ doc, isLoaded }: ReturnType<typeof useDoc>) => isLoaded && doc
  ).returns.toEqualTypeOf<Doc | false>()
  expectTypeOf(
    ({ doc, awareness }: ReturnType<typeof useDoc>) => doc !== undefined && awareness
  ).returns.toEqualTypeOf<Awareness | false>()
})
