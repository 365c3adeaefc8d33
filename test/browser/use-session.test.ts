/** What the components of a page share through `useSession`. */
import { createElement, StrictMode } from 'react'
import { flushSync } from 'react-dom'
import { createRoot } from 'react-dom/client'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { PageOptions } from '../../src/app/session/types.ts'
import { useSessionFrom } from '../../src/integrations/react/use-session.ts'

test.each(['first', 'last'])(
  'a component without logOut and headers, drawn %s, leaves those of another',
  async place => {
    const opened = Promise.withResolvers<PageOptions>()
    const open = vi.fn(async (options: PageOptions): Promise<undefined> => {
      opened.resolve(options)
    })
    function Part(options: PageOptions): null {
      useSessionFrom(open, options)
      return null
    }
    const short = { cluster: place, url: '/api/mesh' }
    const whole = { ...short, logOut: vi.fn(), headers: () => ({ authorization: 'Bearer ada' }) }
    const parts = (place === 'first' ? [short, whole] : [whole, short]).map(options =>
      createElement(Part, options)
    )
    const root = createRoot(document.createElement('div'))
    onTestFinished(() => root.unmount())
    flushSync(() => root.render(createElement(StrictMode, null, ...parts)))
    const { logOut, headers } = await opened.promise
    await logOut?.()
    expect([await headers?.(), whole.logOut.mock.calls.length, open.mock.calls.length]).toEqual([
      { authorization: 'Bearer ada' },
      1,
      1
    ])
  }
)
