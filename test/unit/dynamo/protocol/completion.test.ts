/** Which peers are told that their handoff is complete, and which requests for that are dropped. */
import { expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { digestOfBoth } from '../../../../src/dynamo/protocol/membership/rings.ts'
import type { Message } from '../../../../src/dynamo/protocol/wire/messages.ts'
import { now, peerNames, peerOf } from '../../../setup/dynamo/peer-of.ts'

test('the completion request of a peer that goes away is dropped, and the peer is answered when it returns and asks again', () => {
  const [self, asker] = peerNames(2) as [PeerId, PeerId]
  const peer = peerOf(self, [self, asker], { cluster: 'completing', partitions: 8, replicas: 3 })
  const rings = digestOfBoth(peer.rings())
  const effects = peer.io.begin(now)
  const replies = (): readonly Message[] =>
    effects.flatMap(effect => (effect.kind === 'send' ? [effect.message] : []))
  const ask = (): void => peer.receive(asker, { type: 'transfer-query', rings, refill: 0 })

  // A peer that has started has counted its graves, and this one has none.
  peer.graves.isCounted = true
  peer.detector.connected(asker)
  peer.transfer.pause()
  ask()
  peer.detector.disconnected(asker)
  peer.completion.answerQueries()
  peer.detector.connected(asker)
  peer.transfer.resume()
  expect(replies()).toEqual([])

  ask()
  expect(replies()).toEqual([{ type: 'transfer-done', rings, lacking: [], unreceived: new Set() }])
})
