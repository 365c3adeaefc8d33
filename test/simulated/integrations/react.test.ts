/**
 * The hooks on a server. `e2e/groups/p2p-starter.test.ts` has them in a browser, under StrictMode.
 */
import { registerHooks } from 'node:module'
import { setImmediate } from 'node:timers/promises'
import { createElement, Suspense } from 'react'
import { renderToString } from 'react-dom/server'
import { expect, onTestFinished, test } from 'vitest'
import { text } from '../../../src/entry/public.ts'
import {
  useEntries,
  useEntry,
  usePeer,
  usePresence,
  useRefused,
  useSyncState
} from '../../../src/entry/react.ts'
import { ada, clusterOf } from '../../setup/dynamo/cast.ts'

test('server rendering shows that nothing is known, and does not even load a peer', async () => {
  const imported: string[] = []
  const hooks = registerHooks({
    resolve: (specifier, context, next) => {
      imported.push(specifier)
      return next(specifier, context)
    }
  })
  onTestFinished(() => hooks.deregister())
  function App(): string {
    const peer = usePeer({ cluster: 'shop', storage: 'memory' })
    const notes = peer?.collection('notes', { of: text() })
    return JSON.stringify([
      useEntries(notes, { suspend: true }).isKnown,
      useEntry(notes, 'a').isKnown,
      usePresence(peer, 'room', { name: 'Ada' }),
      useRefused(peer),
      useSyncState(peer)
    ])
  }
  expect(renderToString(createElement(App))).toBe('[false,false,[],[],null]')
  await setImmediate()
  expect(imported).not.toContain('./browser-split.ts')
})

test('a component suspends until its first read', async () => {
  const cluster = await clusterOf(1)
  const peer = await cluster.ask(ada, async each => each)
  const Notes = (): string =>
    `${useEntries(peer.collection('notes', { of: text() }), { suspend: true }).entries.length} notes`
  const page = createElement(Suspense, { fallback: 'loading' }, createElement(Notes))
  expect(renderToString(page)).toContain('>loading<')
  await cluster.run(1000)
  expect(renderToString(page)).toContain('>0 notes<')
})
