/** What `usePresence` does with the numbers that a pointer's arithmetic gives. */
import { createElement } from 'react'
import { flushSync } from 'react-dom'
import { createRoot } from 'react-dom/client'
import { expect, onTestFinished, test } from 'vitest'
import { createPeer } from '../../src/entry/browser-split.ts'
import { usePresence } from '../../src/entry/react.ts'

test('-0 is shown as 0, and a state that cannot be sent is an error of the list', async () => {
  const peer = await createPeer({ cluster: 'board', storage: 'memory' })
  const page = document.createElement('div')
  const root = createRoot(page)
  onTestFinished(async () => {
    root.unmount()
    await peer.stop()
  })
  function Board({ x }: { readonly x: unknown }): string {
    const visitors = usePresence(peer, 'board', { name: 'Ada', state: { x } })
    return `${String(visitors[0]?.state?.x)} ${visitors.error?.code ?? 'sent'}`
  }
  for (const [x, shown] of [
    [Math.round(-0.25), '0 sent'],
    [Number.NaN, '0 ERR_VALUE_NOT_SERIALIZABLE'],
    [null, 'null sent'],
    [1n, 'null ERR_VALUE_NOT_SERIALIZABLE'],
    [2, '2 sent']
  ] as const) {
    flushSync(() => root.render(createElement(Board, { x })))
    await expect.poll(() => page.textContent).toBe(shown)
  }
})
