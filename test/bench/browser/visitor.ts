/** What runs in a tab of `npm run bench -- tabs`. */
import { createPeer, type PeerOptions } from '../../../src/entry/browser.ts'

const timesMs = { put: [] as number[], get: [] as number[], failed: [] as number[] }

async function timed(kind: 'put' | 'get', call: () => Promise<unknown>): Promise<void> {
  const startMs = performance.now()
  const [{ status }] = await Promise.allSettled([call()])
  timesMs[status === 'fulfilled' ? kind : 'failed'].push(performance.now() - startMs)
}

export const visitor = {
  async visit(options: PeerOptions): Promise<string> {
    const peer = await createPeer(options)
    // On a busy machine the first connection may take longer than a `get` waits.
    await peer.watch('key-7')[Symbol.asyncIterator]().next()
    await peer.put(peer.peerId, null, 'was here')
    return peer.peerId
  },
  /** Calls at a fixed rate, so that a slow answer does not hide the next ones. */
  async stay(options: PeerOptions): Promise<void> {
    const peer = await createPeer(options)
    let count = 0
    setInterval(() => {
      void timed('put', () => peer.put(`note-${count++}`, null, 'milk'))
      void timed('get', () => peer.get(`key-${count % 1000}`))
    }, 100)
  },
  takeTimes: (): typeof timesMs => ({
    put: timesMs.put.splice(0),
    get: timesMs.get.splice(0),
    failed: timesMs.failed.splice(0)
  })
}

Object.assign(globalThis, { visitor })
