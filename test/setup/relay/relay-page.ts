/** A page whose peer knows only relays. Tests call it through `globalThis.relayPage`. */
import { createPeer, type Peer, type PeerOptions } from '../../../src/entry/browser.ts'

let peer: Peer

const page = {
  async start(options: Pick<PeerOptions, 'secret' | 'relays'>): Promise<void> {
    peer = await createPeer({ cluster: 'friends', replicas: 'all', storage: 'friends', ...options })
  },
  peer: (): Peer => peer
}

declare global {
  var relayPage: typeof page
}

globalThis.relayPage = page
