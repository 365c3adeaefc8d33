/** Which peers are told that their handoff is complete, and which requests for that are dropped. */
import { expect, test } from 'vitest'
import type { PeerId } from '../../src/core/identifiers.ts'
import { createRing } from '../../src/core/ring/ring.ts'
import { AdmissionControl } from '../../src/protocol/machine/admission-control.ts'
import { Completion } from '../../src/protocol/handoff/completion.ts'
import type { Effect } from '../../src/protocol/machine/effect.ts'
import { FailureDetector } from '../../src/protocol/membership/failure-detector.ts'
import { HintedHandoff } from '../../src/protocol/handoff/hinted-handoff.ts'
import { KeyIndex } from '../../src/protocol/partition/key-index.ts'
import { Replica } from '../../src/protocol/replica/replica.ts'
import { ReplyTimes } from '../../src/protocol/membership/reply-times.ts'
import { Tokens } from '../../src/protocol/machine/tokens.ts'
import { peers } from '../core/ring-fixtures.ts'
import { nothingStored } from './index-harness.ts'
import { routingOf } from './routing-of.ts'

test('the completion request of a peer that goes away is dropped, and the peer is answered when it returns and asks again', () => {
  const now = { ms: 1000, wallMs: 1_800_000_000_000 }
  const ring = createRing(peers(3), { cluster: 'completing', partitions: 8, replicas: 3 })
  const [self, asker] = ring.members.map(({ peerId }) => peerId) as [PeerId, PeerId]
  const state = { isThere: true, isOwed: true }
  const routing = routingOf(self, ring, peer => peer === self || state.isThere)
  const tokens = new Tokens(1)
  const replica = new Replica(new KeyIndex(8, nothingStored), { written: () => undefined, changed: () => undefined })
  const hints = new HintedHandoff({
    routing,
    tokens,
    replica,
    admission: new AdmissionControl(),
    isMoving: () => false,
    detector: { times: new ReplyTimes() }
  })
  const completion = new Completion({
    routing,
    tokens,
    hints,
    detector: new FailureDetector(tokens, () => undefined),
    pass: () => 0,
    fill: () => undefined,
    gave: () => undefined,
    lackedFor: () => [],
    owes: () => state.isOwed,
    reachableMembers: () => [asker],
    mayLetGo: () => true,
    ownRefill: () => 0,
    isAlone: () => false,
    hasUnmetMembers: () => false,
    isRefilled: () => true,
    complete: () => undefined
  })
  const ask = (effects: Effect[]): void =>
    completion.receive(now, asker, { type: 'transfer-query', rings: ring.digest + ring.digest, refill: 0 }, effects)
  const effects: Effect[] = []

  ask(effects)
  state.isThere = false
  completion.answerAskers(now, effects)
  state.isThere = true
  state.isOwed = false
  completion.answerAskers(now, effects)
  expect(effects).toEqual([])

  ask(effects)
  expect(effects).toEqual([
    { kind: 'send', to: asker, lane: 'request', message: { type: 'transfer-done', rings: ring.digest + ring.digest, lacking: [] } }
  ])
})
