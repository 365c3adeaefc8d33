/** The page in each home: a peer, and when its links changed. */
import { createPeer, type Link, type Peer, type PeerOptions } from '../../../src/entry/browser.ts'

export interface Timed extends Link {
  /** From `createPeer` to the first connection, and to the present kind of connection. */
  readonly firstMs: number
  readonly presentMs: number
}

export interface Home {
  readonly peer: Peer
  readonly links: Record<string, Timed>
  closes: number
}

export interface HomePage {
  start(options: PeerOptions): Promise<Home>
}

async function start(options: PeerOptions): Promise<Home> {
  const beginMs = performance.now()
  const home: Home = { peer: await createPeer({ ...options, settleMs: 0 }), links: {}, closes: 0 }
  home.peer.addEventListener('connection:closed', () => void home.closes++)
  setInterval(() => {
    const nowMs = performance.now() - beginMs
    for (const link of home.peer.status().links) {
      const before = home.links[link.peer]
      const isSame =
        before?.way === link.way &&
        (before.obstacle?.reason === 'turn') === (link.obstacle?.reason === 'turn')
      const firstMs = before === undefined || before.way === 'none' ? nowMs : before.firstMs
      home.links[link.peer] = { ...link, firstMs, presentMs: isSame ? before.presentMs : nowMs }
    }
  }, 50)
  return home
}

Object.assign(globalThis, { start } satisfies HomePage)
