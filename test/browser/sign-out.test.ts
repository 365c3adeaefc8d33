/**
 * `forget` and the databases of closed tabs. `test/nodejs/store/tabs/closed-tabs.test.ts` has the cases
 * that need a server.
 */
import { expect, onTestFinished, test } from 'vitest'
import {
  createPeer,
  indexedDbStorage,
  type Peer,
  type PeerOptions
} from '../../src/entry/browser-split.ts'
import { authority, issueTicket } from './authority.ts'

const grants = [{ prefix: 'diary', read: true, write: true }]

/** The tabs of a site that reaches no server. */
function site() {
  const storage = crypto.randomUUID()
  const open = async (more: Partial<PeerOptions> = {}): Promise<Peer> => {
    const ticket: PeerOptions['ticket'] = ({ peerId }) =>
      issueTicket({ cluster: 'notes', peerId, grants })
    const peer = await createPeer({
      cluster: 'notes',
      authority,
      ticket,
      storage,
      tabs: 'each',
      ...more
    })
    onTestFinished(() => peer.stop())
    return peer
  }
  const databases = async (): Promise<readonly string[]> =>
    (await indexedDB.databases()).flatMap(({ name = '' }) =>
      name.includes(storage) ? [name.replace(`dynamesh:${storage}`, 'name')] : []
    )
  return { storage, open, databases }
}

test.each(['each', 'shared'] as const)(
  "with tabs: '%s', a closed tab's unsent write is in the way, and goes with force",
  async tabs => {
    const { open, databases } = site()
    const [first, second] = [await open(), await open()]
    await second.put('diary', null, 'private')
    await Promise.all([first.stop(), second.stop()])
    const peer = await open({ tabs })
    await expect(peer.forget({ timeoutMs: 0 })).rejects.toMatchObject({
      code: 'ERR_UNSENT_WRITES',
      details: { keys: 1 }
    })
    expect(await databases()).toHaveLength(2)
    expect(await peer.forget({ force: true, timeoutMs: 0 })).toEqual({ givenUp: 1 })
    expect(await databases()).toEqual([])
  }
)

test('the databases of closed tabs are deleted, and that of an open tab is left to it', async () => {
  const { open, databases } = site()
  const [closed, peer, other] = [await open(), await open(), await open()]
  await other.put('diary', null, 'private')
  await closed.stop()
  expect(await peer.forget({ timeoutMs: 0 })).toEqual({ givenUp: 0 })
  expect(await databases()).toEqual(['name~3'])
  expect((await other.get('diary')).texts).toEqual(['private'])
})

test('a tab that has just been closed is not taken for an open one', async () => {
  const { storage, open, databases } = site()
  const [peer, closed] = [await open(), await open()]
  await closed.stop()
  const lock = `dynamesh:${storage}~2`
  const { forgotten } = await navigator.locks.request(lock, async () => {
    const forgotten = peer.forget({ timeoutMs: 0 })
    while (!(await navigator.locks.query()).pending?.some(({ name }) => name === lock))
      if (peer.status().state === 'stopped') break
    return { forgotten }
  })
  await forgotten
  expect(await databases()).toEqual([])
})

test.each([0, 1])(
  'a database on which no peer starts is judged by its rows: %d unsent',
  async unsent => {
    const { storage, open, databases } = site()
    const peer = await open()
    const closed = await createPeer({
      cluster: 'another',
      storage: indexedDbStorage(`${storage}~2`)
    })
    if (unsent > 0) await closed.put('diary', null, 'private')
    await closed.stop()
    if (unsent > 0)
      await expect(peer.forget({ timeoutMs: 0 })).rejects.toMatchObject({
        code: 'ERR_UNSENT_WRITES'
      })
    expect(await peer.forget({ force: unsent > 0, timeoutMs: 0 })).toEqual({ givenUp: unsent })
    expect(await databases()).toEqual([])
  }
)
