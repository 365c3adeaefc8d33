/**
 * Starts clients that cost their process less than `createPeer` would. They share the results of
 * two pure functions: the ring, and the check of a signature. What they send, and so what they cost
 * the edge peers, is the same.
 */
import type { Peer, PeerOptions } from '../../../src/entry/nodejs.ts'
import { nodejsPlatform } from '../../../src/platforms/nodejs/platform.ts'
import { readMessage } from '../../../src/dynamo/protocol/wire/messages.ts'
import { sharedWork } from '../../../src/simulation/cluster/shared-work.ts'
import { loadReunion } from '../../../src/store/peer/collections/reunion.ts'
import { PublicPeer } from '../../../src/store/peer/peer.ts'
import type { PeerPlatform } from '../../../src/store/peer/service/member-code.ts'
import { startPeer } from '../../../src/store/peer/service/start.ts'

const plain = nodejsPlatform()
const verdicts = new Map<string, boolean>()
const platform: PeerPlatform = {
  ...plain,
  verifier: {
    verify: (peer, bytes, signature) => {
      const name = peer + Buffer.concat([signature, bytes]).toString('latin1')
      const isGood = verdicts.get(name) ?? plain.verifier.verify(peer, bytes, signature)
      verdicts.set(name, isGood)
      return isGood
    }
  },
  inspection: {
    ringOf: sharedWork().ringOf,
    readMessage,
    starts: () => {},
    performs: () => true,
    hides: () => false,
    threw: console.error
  }
}

export async function startClient(options: PeerOptions): Promise<Peer> {
  return new PublicPeer(await startPeer(platform, options), loadReunion)
}
