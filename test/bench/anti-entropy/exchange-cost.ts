/**
 * The encoded messages that two replicas exchange until each knows which of its copies are missing
 * or different at the other.
 */
import { Writer } from '../../../src/dynamo/core/bytes/codec.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import type { MerkleTrie } from '../../../src/dynamo/core/merkle/merkle-trie.ts'
import type { MemberPeer } from '../../../src/dynamo/protocol/roles/member-peer.ts'
import { readMessage, writeMessage } from '../../../src/dynamo/protocol/wire/messages.ts'
import { compare, peerOf } from '../../setup/peer-of.ts'
import { partitions } from './sample.ts'

export interface ExchangeCost {
  readonly bytes: number
  readonly messages: number
  /** Times that one side has to wait for the other, one way; the two ask at the same time. */
  readonly trips: number
  readonly found: number
}

const names = ['one', 'two'] as PeerId[] as [PeerId, PeerId]

export function exchangeCost(
  tries: readonly [MerkleTrie, MerkleTrie],
  frameBytes: number
): ExchangeCost {
  const [there, back] = [asked(tries, 0, frameBytes), asked(tries, 1, frameBytes)]
  return {
    bytes: there.bytes + back.bytes,
    messages: there.messages + back.messages,
    trips: Math.max(there.messages, back.messages),
    found: there.found + back.found
  }
}

/** One side asks the other. */
function asked(
  tries: readonly [MerkleTrie, MerkleTrie],
  side: 0 | 1,
  frameBytes: number
): Omit<ExchangeCost, 'trips'> {
  const other = side === 0 ? 1 : 0
  const cost = { bytes: 0, messages: 0 }
  const { lacking } = compare(
    peerWith(names[side], tries[side]),
    peerWith(names[other], tries[other]),
    [{ depth: 0, prefix: 0 }],
    message => {
      const out = new Writer()
      writeMessage(out, message)
      cost.bytes += out.length + frameBytes
      cost.messages += 1
      return readMessage(out.finish())
    }
  )
  return { ...cost, found: lacking.reduce((sum, each) => sum + each.sum.count, 0) }
}

function peerWith(self: PeerId, trie: MerkleTrie): MemberPeer {
  const peer = peerOf(self, names, { cluster: 'bench', partitions, replicas: 2 })
  Object.defineProperty(peer.index, 'trie', { value: trie })
  return peer
}
