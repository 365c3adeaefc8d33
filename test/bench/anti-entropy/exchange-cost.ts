/** The encoded messages that two replicas exchange until each knows which of its copies are missing or different at the other. */
import { Writer } from '../../../src/core/codec.ts'
import type { PeerId } from '../../../src/core/identifiers.ts'
import type { MerkleTrie } from '../../../src/core/merkle/merkle-trie.ts'
import { createRing, type Ring } from '../../../src/core/ring/ring.ts'
import { AdmissionControl } from '../../../src/protocol/machine/admission-control.ts'
import { ComparisonServer } from '../../../src/protocol/partition/comparison-server.ts'
import { Comparisons } from '../../../src/protocol/partition/comparison.ts'
import type { Effect } from '../../../src/protocol/machine/effect.ts'
import { KeyIndex } from '../../../src/protocol/partition/key-index.ts'
import { MoveTally } from '../../../src/protocol/handoff/move-tally.ts'
import { ReplyTimes } from '../../../src/protocol/membership/reply-times.ts'
import type { Routing } from '../../../src/protocol/partition/routing.ts'
import { Tokens } from '../../../src/protocol/machine/tokens.ts'
import { readMessage, writeMessage } from '../../../src/protocol/wire/messages.ts'
import { partitions } from './sample.ts'

export interface ExchangeCost {
  readonly bytes: number
  readonly messages: number
  /** Times that one side has to wait for the other, one way; the two ask at the same time. */
  readonly trips: number
  readonly found: number
}

const now = { ms: 0, wallMs: 0 }
const names = ['one', 'two'] as PeerId[] as [PeerId, PeerId]
const members = names.map(peerId => ({ peerId, weight: 1, durable: true, zone: undefined }))
const ring = createRing(members, { cluster: 'bench', partitions, replicas: 2 })

export function exchangeCost(tries: readonly [MerkleTrie, MerkleTrie], frameBytes: number): ExchangeCost {
  const [there, back] = [asked(tries, 0, frameBytes), asked(tries, 1, frameBytes)]
  return {
    bytes: there.bytes + back.bytes,
    messages: there.messages + back.messages,
    trips: Math.max(there.messages, back.messages),
    found: there.found + back.found
  }
}

/** One side asks the other. */
function asked(tries: readonly [MerkleTrie, MerkleTrie], side: 0 | 1, frameBytes: number): Omit<ExchangeCost, 'trips'> {
  const other = side === 0 ? 1 : 0
  const [mine, theirs] = [partsOf(names[side], tries[side], ring), partsOf(names[other], tries[other], ring)]
  const comparisons = new Comparisons(mine)
  const tally = new MoveTally(() => 0)
  const server = new ComparisonServer({
    ...theirs,
    tally,
    admission: new AdmissionControl(),
    isFilling: () => false
  })
  const cost = { bytes: 0, messages: 0, found: 0 }
  const effects: Effect[] = []
  const out = new Writer()
  comparisons.begin(
    now,
    names[other],
    [{ depth: 0, prefix: 0 }],
    (_now, { lacking }) => (cost.found += lacking.reduce((sum, each) => sum + each.sum.count, 0)),
    effects
  )
  for (let effect = effects.shift(); effect !== undefined; effect = effects.shift()) {
    if (effect.kind !== 'send') continue
    out.reset()
    writeMessage(out, effect.message)
    cost.bytes += out.length + frameBytes
    cost.messages += 1
    const message = readMessage(out.finish())
    if (message.type === 'compare') server.asked(now, names[side], message, effects)
    else if (message.type === 'compared') comparisons.receive(now, names[other], message, effects)
  }
  return cost
}

function partsOf(self: PeerId, trie: MerkleTrie, both: Ring): ConstructorParameters<typeof Comparisons>[0] {
  const tokens = new Tokens(1)
  const index = new KeyIndex(partitions, { isComplete: true, rows: [], damaged: [] })
  Object.defineProperty(index, 'trie', { value: trie })
  const routing: Routing = {
    self,
    ring: () => both,
    rings: () => ({ serving: both, next: both }),
    isReachable: () => true,
    isDurable: () => true,
    isJoining: () => false,
    isLeaving: () => false,
    isClosed: () => false
  }
  return { routing, tokens, index, detector: { times: new ReplyTimes() } }
}
