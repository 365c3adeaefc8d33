import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import type { Effect } from '../../../../src/dynamo/protocol/machine/effect.ts'
import { Io, type Instant } from '../../../../src/dynamo/protocol/machine/io.ts'
import { FailureDetector } from '../../../../src/dynamo/protocol/membership/failure-detector.ts'

const ben = 'ben' as PeerId

function detectorOfDistant(): { readonly detector: FailureDetector; readonly changes: boolean[] } {
  const changes: boolean[] = []
  const detector = detectorWith(true, (_peer, reachable) => changes.push(reachable))
  return { detector, changes }
}

let io = new Io(0)

function detectorWith(
  isDistant: boolean,
  reachabilityChanged: (peer: PeerId, reachable: boolean) => void
): FailureDetector {
  io = new Io(0)
  return new FailureDetector({
    io,
    neighbourhood: { isBehindGateway: () => false, isDistant: () => isDistant },
    reachabilityChanged
  })
}

function at(ms: number): Instant {
  return { ms, wallMs: ms }
}

function stepAt(ms: number, step: () => void = () => io.wake()): readonly Effect[] {
  const effects = io.begin(at(ms))
  step()
  return effects
}

/** Pings that leave at the times given. */
function pingsAt(times: readonly number[]): readonly number[] {
  return times.filter(ms => stepAt(ms).length > 0)
}

describe('the failure detector, about a distant peer', () => {
  test('dials at once when a silent connection ends, because only the connection may have been dead', () => {
    const { detector, changes } = detectorOfDistant()
    stepAt(0, () => detector.connected(ben))
    stepAt(9500, () => detector.missed(ben, 8500))
    expect(pingsAt([10_000, 10_250, 10_750, 11_750, 13_750])).toHaveLength(5)
    stepAt(14_000, () => detector.disconnected(ben))
    expect(pingsAt([14_000, 17_750])).toEqual([14_000])
    stepAt(18_000, () => detector.connected(ben))
    expect(changes).toEqual([false, true])
  })

  test('trusts it again when told to, and suspects it again when the next dial fails', () => {
    const { detector, changes } = detectorOfDistant()
    stepAt(0, () => detector.unreachable(ben))
    expect(detector.isReachable(ben)).toBe(false)
    stepAt(1000, () => detector.trust(ben))
    expect(detector.isReachable(ben)).toBe(true)
    expect(pingsAt([2000])).toEqual([])
    stepAt(3000, () => detector.unreachable(ben))
    expect(changes).toEqual([false, true, false])
    expect(pingsAt([3000, 3250])).toEqual([3250])
  })

  test('reports it as unreachable when an answer is overdue, connected or not', () => {
    const { detector, changes } = detectorOfDistant()
    stepAt(0, () => detector.connected(ben))
    stepAt(1000, () => detector.disconnected(ben))
    expect(changes).toEqual([])
    stepAt(3000, () => detector.missed(ben, 2000))
    expect(changes).toEqual([false])
  })
})

describe('the failure detector, about a peer that missed a reply', () => {
  function detectorOf(...peers: readonly PeerId[]): {
    readonly detector: FailureDetector
    readonly suspects: PeerId[]
  } {
    const suspects: PeerId[] = []
    const detector = detectorWith(false, (peer, reachable) =>
      reachable ? undefined : void suspects.push(peer)
    )
    for (const peer of peers) stepAt(0, () => detector.connected(peer))
    return { detector, suspects }
  }

  test('pings it, and suspects it when it does not answer that either', () => {
    const { detector, suspects } = detectorOf(ben)
    const effects = stepAt(2000, () => detector.missed(ben, 1000))
    expect(effects).toContainEqual(expect.objectContaining({ kind: 'send', to: ben }))
    expect(suspects).toEqual([])
    stepAt(io.deadline())
    expect(suspects).toEqual([ben])
  })

  test('does not suspect it if it answers', () => {
    const { detector, suspects } = detectorOf(ben)
    stepAt(2000, () => detector.missed(ben, 1000))
    stepAt(2100, () => detector.heard(ben))
    stepAt(60_000)
    expect(suspects).toEqual([])
  })

  test('pings again after this peer was paused, because the reply may still be unread', () => {
    const { detector, suspects } = detectorOf(ben)
    stepAt(2000, () => detector.missed(ben, 1000))
    stepAt(3_600_000)
    expect(suspects).toEqual([])
    stepAt(io.deadline())
    expect(suspects).toEqual([ben])
  })

  test('gives it more time where others are silent as well', () => {
    const peers = ['ada', 'ben', 'cyd'] as PeerId[]
    const { detector, suspects } = detectorOf(...peers)
    for (const peer of peers) stepAt(2000, () => detector.missed(peer, 1000))
    stepAt(2600)
    expect(suspects).toEqual(['ada'])
    stepAt(3100)
    stepAt(3600)
    expect(suspects).toEqual(peers)
  })

  test('allows for its usual reply time, and for a large message in transit', () => {
    const { detector, suspects } = detectorOf(ben)
    detector.times.replied(at(1500), ben, 0)
    stepAt(10_000, () => detector.missed(ben, 9000))
    stepAt(11_500)
    expect(suspects).toEqual([])
    const { times } = detectorOf(ben).detector
    times.partMoved(at(8000), ben)
    expect(times.dueMs(ben, 0, 1000)).toBe(9000)
  })
})
