import { describe, expect, test } from 'vitest'
import type { PeerId, ReplicaId } from '../../../../src/dynamo/core/identifiers.ts'
import type { MemberRecord } from '../../../../src/dynamo/core/members/member-record.ts'
import {
  emptyView,
  mergeMember,
  type MembershipView
} from '../../../../src/dynamo/core/members/membership-view.ts'
import { Neighbourhood } from '../../../../src/dynamo/protocol/membership/neighbourhood.ts'
import { neighboursOf } from '../../../../src/dynamo/protocol/membership/wanted-peers.ts'
import { ringMembers } from '../../../../src/dynamo/core/members/membership-view.ts'
import { createRing } from '../../../../src/dynamo/core/ring/ring.ts'
import { now, peerOf } from '../../../setup/dynamo/peer-of.ts'

const configuration = { cluster: 'shop', partitions: 1024, replicas: 3 }
const name = (index: number): PeerId => `peer${String(index + 1111).replaceAll('0', 'z')}` as PeerId
const self = name(0)
const { io, detector } = peerOf(self, [self], configuration)

function record(peerId: PeerId, sequence = 1): MemberRecord {
  const said = {
    incarnation: 1,
    status: 'up',
    weight: 1,
    durable: true,
    zone: undefined,
    addresses: [],
    ending: 0
  } as const
  return {
    ...said,
    peerId,
    sequence,
    issuer: peerId,
    replica: '00000000000000aa' as ReplicaId,
    signature: Uint8Array.of(1),
    ticket: undefined
  }
}

function viewOf(count: number): MembershipView {
  return Array.from({ length: count }, (_, index) => record(name(index))).reduce(
    (view, each) => mergeMember(view, each).view,
    emptyView
  )
}

function neighbourhood(view: MembershipView, neighboursMax: number): Neighbourhood {
  return new Neighbourhood(
    { io, detector },
    { signer: { peerId: self }, configuration, view, neighboursMax }
  )
}

/** The neighbours of each member of the view. */
function allNeighbours(
  view: MembershipView,
  most: number
): ReadonlyMap<PeerId, ReadonlySet<PeerId>> {
  const ring = createRing(ringMembers(view), configuration)
  return new Map(view.present.map(peer => [peer, neighboursOf(view, ring, peer, most)]))
}

/** The peers that are wanted after the record of `peer` changed. */
function wantedAfter(
  news: Neighbourhood,
  view: MembershipView,
  peer: PeerId
): readonly PeerId[] | undefined {
  const effects = io.begin(now)
  news.update(mergeMember(view, record(peer, 2)).view, [peer])
  const want = effects.find(effect => effect.kind === 'want')
  return want?.peers.map(wanted => wanted.peer)
}

describe('the neighbours of a peer', () => {
  test('are all other members in a small cluster, and are requested at startup even if already known from storage', () => {
    const view = viewOf(9)
    expect(wantedAfter(neighbourhood(view, 8), view, self)?.toSorted()).toEqual(
      Array.from({ length: 8 }, (_, index) => name(index + 1)).toSorted()
    )
  })

  test('include two edge peers as relays for a tab that owns nothing', () => {
    const tabs = Array.from({ length: 100 }, (_, index) => ({
      ...record(name(index + 2)),
      durable: false,
      weight: 0
    }))
    const all = allNeighbours(
      tabs.reduce((view, tab) => mergeMember(view, tab).view, viewOf(2)),
      8
    )
    for (const { peerId } of tabs)
      expect([...(all.get(peerId) ?? [])]).toEqual(expect.arrayContaining([name(0), name(1)]))
  })

  test('are bounded where members are many; the others are distant', () => {
    const view = viewOf(200)
    const news = neighbourhood(view, 20)
    const wanted = wantedAfter(news, view, self) ?? []
    expect(wanted).toHaveLength(20)
    const others = view.present.filter(peer => peer !== self)
    expect(others.filter(peer => news.neighbours.has(peer)).toSorted()).toEqual(wanted.toSorted())
    expect(others.every(peer => news.neighbours.has(peer) !== news.isDistant(peer))).toBe(true)
    expect(news.isDistant(self)).toBe(false)
  })

  test('are not requested again when the record of a distant peer changes', () => {
    const view = viewOf(200)
    const news = neighbourhood(view, 20)
    wantedAfter(news, view, self)
    const distant = view.present.find(peer => news.isDistant(peer)) as PeerId
    const near = view.present.find(peer => news.neighbours.has(peer)) as PeerId
    expect(wantedAfter(news, view, distant)).toBeUndefined()
    expect(wantedAfter(news, view, near)).toHaveLength(20)
  })
  test('are mutual, and do not depend on the order of the names', () => {
    const neighbours = allNeighbours(viewOf(200), 96)
    for (const [peer, others] of neighbours) {
      expect(others.size).toBeLessThan(96)
      for (const other of others) expect(neighbours.get(other)?.has(peer)).toBe(true)
    }
  })

  test('form a connected graph through adjacent members of the list, though each peer has few', () => {
    const neighbours = allNeighbours(viewOf(200), 2)
    const reached = new Set([self])
    for (const peer of reached) for (const other of neighbours.get(peer) ?? []) reached.add(other)
    expect(reached.size).toBe(200)
  })

  test('mostly stay the same when a member joins', () => {
    const [before, after] = [allNeighbours(viewOf(200), 96), allNeighbours(viewOf(201), 96)]
    const made = [...before].map(
      ([peer, others]) => [...(after.get(peer) ?? [])].filter(other => !others.has(other)).length
    )
    // New links: the newcomer's own, those of peers whose partitions it takes, and a few more.
    // Choosing neighbours at fixed distances in the list made four times as many.
    expect(made.reduce((sum, count) => sum + count, 0)).toBeLessThan(100)
  })
})
