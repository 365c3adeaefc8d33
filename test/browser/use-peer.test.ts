/** Which peer `usePeer` runs, and whose tickets it gets. */
import { createElement, StrictMode } from 'react'
import { flushSync } from 'react-dom'
import { createRoot } from 'react-dom/client'
import { expect, onTestFinished, test } from 'vitest'
import { createPeer, type Peer } from '../../src/entry/browser-split.ts'
import { usePeer } from '../../src/entry/react.ts'
import { authority, issueTicket } from './authority.ts'

const ticketOf = (user: string, peerId: string): string =>
  issueTicket({
    cluster: 'notes',
    peerId,
    grants: [{ prefix: user, read: true, write: true }]
  })

/**
 * An app whose one component uses a peer. `render` resolves with the peer that the component got.
 */
function mountApp() {
  const root = createRoot(document.createElement('div'))
  const peers = new Set<Peer>()
  onTestFinished(async () => {
    root.unmount()
    await Promise.all([...peers].map(peer => peer.stop({ discard: true })))
  })
  const App = ({
    options,
    got
  }: {
    options: Parameters<typeof usePeer>[0]
    got: (peer: Peer) => void
  }): null => {
    const peer = usePeer(options)
    if (peer !== undefined) got(peer)
    return null
  }
  return (options?: Parameters<typeof usePeer>[0]) =>
    new Promise<Peer>(resolve => {
      const got = (peer: Peer): void => resolve((peers.add(peer), peer))
      flushSync(() =>
        root.render(createElement(StrictMode, null, createElement(App, { options, got })))
      )
    })
}

const cluster = { cluster: 'notes', authority }

test('a ticket is fetched with the function of the latest render', async () => {
  const render = mountApp()
  const sent: string[] = []
  const storage = crypto.randomUUID()
  const withToken = (token: string) =>
    render({
      ...cluster,
      storage,
      ticket: async ({ peerId }) => (sent.push(token), ticketOf('ada', peerId))
    })
  const peer = await withToken('first')
  expect(await withToken('second')).toBe(peer)
  await peer.renewTicket()
  expect(new Set(sent)).toEqual(new Set(['first', 'second']))
  expect(sent.at(-1)).toBe('second')
})

test('after an account switch, the former peer gets no ticket of the next user, and stops', async () => {
  const render = mountApp()
  const run = crypto.randomUUID()
  let login = ''
  let answered = Promise.resolve()
  const signIn = (user: string) => {
    login = user
    return render({
      ...cluster,
      storage: `${run}-${user}`,
      ticket: ({ peerId }) => answered.then(() => ticketOf(login, peerId))
    })
  }
  const ada = await signIn('ada')
  await ada.renewTicket()
  const slow = Promise.withResolvers<void>()
  answered = slow.promise
  const underWay = ada.renewTicket()
  const next = signIn('ben')
  slow.resolve()
  await expect(underWay).rejects.toMatchObject({ code: 'ERR_NOT_ADMITTED' })
  await expect(ada.get('ben')).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
  const ben = await next
  await expect.poll(() => ada.status().state).toBe('stopped')
  expect(ben.status().state).not.toBe('stopped')

  const again = await signIn('ada')
  expect(again.peerId).toBe(ada.peerId)
  await again.put('ada', null, 'mine')
  await expect(again.get('ben')).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
})

test('a peer in memory keeps its unsent writes while no component uses it', async () => {
  const render = mountApp()
  const options = { cluster: crypto.randomUUID(), storage: 'memory' }
  const peer = await render(options)
  await peer.put('note', null, 'only here')
  // A peer with a disk is released later than the one in memory, so it shows when that one would
  // have stopped.
  const later = await render({ cluster: 'other', storage: crypto.randomUUID() })
  void render(undefined)
  await expect.poll(() => later.status().state).toBe('stopped')
  expect((await (await render(options)).get('note')).texts).toEqual(['only here'])
})

test('a peer in memory stops when it has nothing to send, although its last write has failed', async () => {
  const render = mountApp()
  const peer = await render({
    ...cluster,
    storage: 'memory',
    ticket: ({ peerId }) => ticketOf('ada', peerId)
  })
  await expect(peer.put('ben', null, 'not hers')).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
  expect(peer.sync().snapshot()).toBe('refused')
  void render(undefined)
  await expect.poll(() => peer.status().state).toBe('stopped')
})

test.each([
  [
    'in its outbox',
    { ...cluster, ticket: ({ peerId }: { peerId: string }) => ticketOf('ada', peerId) }
  ],
  ['in its replica', { cluster: 'alone' }]
])('a failed write does not make a peer in memory give up what is %s', async (_where, named) => {
  const render = mountApp()
  const peer = await render({ ...named, storage: 'memory', storageBytesMax: 1_000_000 })
  await peer.put('ada', null, 'only here')
  await expect(peer.put('ben', null, new Uint8Array(1_000_000))).rejects.toHaveProperty('code')
  expect(peer.sync().snapshot()).toBe('refused')
  const later = await render({ cluster: 'other', storage: crypto.randomUUID() })
  void render(undefined)
  await expect.poll(() => later.status().state).toBe('stopped')
  expect(peer.status().state).not.toBe('stopped')
})

test.each(['before', 'while'])(
  'a leading tab that ceases to use its peer %s a renewal gets the ticket of another tab',
  async when => {
    const render = mountApp()
    const options = { ...cluster, storage: crypto.randomUUID() }
    let login = 'ada'
    let asked = (): void => undefined
    const ticket = async ({ peerId }: { peerId: string }): Promise<string> => (
      asked(),
      ticketOf(login, peerId)
    )
    const leader = await render({ ...options, ticket })
    await leader.put('ada', null, 'unsent')
    await using other = await createPeer({
      ...options,
      ticket: ({ peerId }) => ticketOf('ada', peerId)
    })
    await other.renewTicket()
    const signOut = (): void => {
      void render(undefined)
      login = 'ben'
    }
    if (when === 'before') signOut()
    else asked = signOut
    await leader.renewTicket()
    await expect(other.get('ben')).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
    await expect.poll(() => other.status().tab, { timeout: 60_000 }).toBe('leader')
    expect(await other.outbox()).toHaveLength(1)
  }
)
