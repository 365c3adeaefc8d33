import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../src/core/identifiers.ts'
import type { Effect } from '../../src/protocol/machine/effect.ts'
import type { Instant } from '../../src/protocol/machine/instant.ts'
import { FailureDetector } from '../../src/protocol/membership/failure-detector.ts'
import { Tokens } from '../../src/protocol/machine/tokens.ts'

const ben = 'ben' as PeerId

function detectorOfDistant(): { readonly detector: FailureDetector; readonly changes: boolean[] } {
  const changes: boolean[] = []
  const detector = new FailureDetector(new Tokens(0), (_now, _peer, reachable) => changes.push(reachable))
  detector.expect(() => true)
  return { detector, changes }
}

function at(ms: number): Instant {
  return { ms, wallMs: ms }
}

/** Pings that leave at the times given. */
function pingsAt(detector: FailureDetector, times: readonly number[]): readonly number[] {
  return times.filter(ms => {
    const effects: Effect[] = []
    detector.wake(at(ms), effects)
    return effects.length > 0
  })
}

describe('the failure detector, about a distant peer', () => {
  test('dials at once when a silent connection ends, because only the connection may have been dead', () => {
    const { detector, changes } = detectorOfDistant()
    detector.connected(at(0), ben, [])
    detector.missed(at(9500), ben, 8500, [])
    expect(pingsAt(detector, [10_000, 10_250, 10_750, 11_750, 13_750])).toHaveLength(5)
    detector.disconnected(at(14_000), ben, [])
    expect(pingsAt(detector, [14_000, 17_750])).toEqual([14_000])
    detector.connected(at(18_000), ben, [])
    expect(changes).toEqual([false, true])
  })

  test('trusts it again when told to, and suspects it again when the next dial fails', () => {
    const { detector, changes } = detectorOfDistant()
    detector.unreachable(at(0), ben, [])
    expect(detector.isReachable(ben)).toBe(false)
    detector.trust(at(1000), ben, [])
    expect(detector.isReachable(ben)).toBe(true)
    expect(pingsAt(detector, [2000])).toEqual([])
    detector.unreachable(at(3000), ben, [])
    expect(changes).toEqual([false, true, false])
    expect(pingsAt(detector, [3000, 3250])).toEqual([3250])
  })

  test('reports it as unreachable when an answer is overdue, connected or not', () => {
    const { detector, changes } = detectorOfDistant()
    detector.connected(at(0), ben, [])
    detector.disconnected(at(1000), ben, [])
    expect(changes).toEqual([])
    detector.missed(at(3000), ben, 2000, [])
    expect(changes).toEqual([false])
  })
})

describe('the failure detector, about a peer that missed a reply', () => {
  function detectorOf(...peers: readonly PeerId[]): { readonly detector: FailureDetector; readonly suspects: PeerId[] } {
    const suspects: PeerId[] = []
    const detector = new FailureDetector(new Tokens(0), (_now, peer, reachable) => (reachable ? undefined : void suspects.push(peer)))
    for (const peer of peers) detector.connected(at(0), peer, [])
    return { detector, suspects }
  }

  test('pings it, and suspects it when it does not answer that either', () => {
    const { detector, suspects } = detectorOf(ben)
    const effects: Effect[] = []
    detector.missed(at(2000), ben, 1000, effects)
    expect(effects).toContainEqual(expect.objectContaining({ kind: 'send', to: ben }))
    expect(suspects).toEqual([])
    detector.wake(at(detector.deadline()), [])
    expect(suspects).toEqual([ben])
  })

  test('does not suspect it if it answers', () => {
    const { detector, suspects } = detectorOf(ben)
    detector.missed(at(2000), ben, 1000, [])
    detector.heard(at(2100), ben, [])
    detector.wake(at(60_000), [])
    expect(suspects).toEqual([])
  })

  test('pings again after this peer was paused, because the reply may still be unread', () => {
    const { detector, suspects } = detectorOf(ben)
    detector.missed(at(2000), ben, 1000, [])
    detector.wake(at(3_600_000), [])
    expect(suspects).toEqual([])
    detector.wake(at(detector.deadline()), [])
    expect(suspects).toEqual([ben])
  })

  test('gives it more time where others are silent as well', () => {
    const peers = ['ada', 'ben', 'cyd'] as PeerId[]
    const { detector, suspects } = detectorOf(...peers)
    for (const peer of peers) detector.missed(at(2000), peer, 1000, [])
    detector.wake(at(2600), [])
    expect(suspects).toEqual(['ada'])
    detector.wake(at(3100), [])
    detector.wake(at(3600), [])
    expect(suspects).toEqual(peers)
  })

  test('allows for its usual reply time, and for a large message in transit', () => {
    const { detector, suspects } = detectorOf(ben)
    detector.times.replied(at(1500), ben, 0)
    detector.missed(at(10_000), ben, 9000, [])
    detector.wake(at(11_500), [])
    expect(suspects).toEqual([])
    const { times } = detectorOf(ben).detector
    times.partMoved(at(8000), ben)
    expect(times.dueMs(ben, 0, 1000)).toBe(9000)
  })
})
