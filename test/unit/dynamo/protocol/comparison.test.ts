/**
 * Two replicas compare their Merkle tries. The initiator finds exactly the copies that are missing
 * or different at the other.
 */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { md5, sha256 } from '../../../../src/dynamo/core/bytes/hash.ts'
import type { Compared } from '../../../../src/dynamo/protocol/partition/comparison.ts'
import { sharedPartitions } from '../../../../src/dynamo/protocol/partition/co-owners.ts'
import type { MemberPeer } from '../../../../src/dynamo/protocol/roles/member-peer.ts'
import {
  readMessage,
  type Message,
  type TrieNode
} from '../../../../src/dynamo/protocol/wire/messages.ts'
import { placeBits, type Prefix } from '../../../../src/dynamo/protocol/wire/trie-lists.ts'
import { bytesOf } from '../../../setup/dynamo/message-arbitraries.ts'
import { compare, peerNames, peerOf } from '../../../setup/dynamo/peer-of.ts'

const noBytes = new Uint8Array(0)

/** What two sides hold: per key, the version at each, 0 for nothing. */
type Versions = readonly (readonly [mine: number, theirs: number])[]

const positions: Uint8Array[] = []
const places: number[] = []

function positionOf(index: number): Uint8Array {
  return (positions[index] ??= md5(Uint8Array.of(index >> 8, index)))
}

function placeOf(index: number): number {
  return (places[index] ??= positionOf(index)
    .subarray(0, placeBits / 8)
    .reduce((place, byte) => place * 256 + byte, 0))
}

class Pair {
  readonly sides: readonly [MemberPeer, MemberPeer]
  readonly shared: ReadonlySet<number>
  messages = 0
  bytes = 0

  constructor(versions: Versions, partitions: number, members = 2) {
    const names = peerNames(members)
    const sideOf = (side: 0 | 1): MemberPeer => {
      const peer = peerOf(names[side] as PeerId, names, {
        cluster: 'comparing',
        partitions,
        replicas: 2
      })
      for (const [key, pair] of versions.entries())
        if (pair[side] > 0)
          peer.index.trie.set(positionOf(key), sha256(Uint8Array.of(key >> 8, key, pair[side])))
      return peer
    }
    this.sides = [sideOf(0), sideOf(1)]
    this.shared = new Set(sharedPartitions(this.sides[0], this.sides[1].self))
  }

  /** The first side compares itself with the second. */
  compare(prefixes: readonly Prefix[], lie?: (message: Message) => Message): Compared {
    return compare(...this.sides, prefixes, sent => {
      const bytes = bytesOf(sent)
      this.messages += 1
      this.bytes += bytes.length
      const message = readMessage(bytes)
      return lie?.(message) ?? message
    })
  }
}

/** The keys below the prefixes that the first side holds. */
function keysBelow(versions: Versions, lacking: readonly Prefix[]): readonly number[] {
  const isBelow = (key: number): boolean =>
    lacking.some(
      ({ depth, prefix }) => Math.floor(placeOf(key) / 2 ** (placeBits - depth)) === prefix
    )
  return versions.flatMap(([mine], key) => (mine > 0 && isBelow(key) ? [key] : []))
}

const version = fc.nat({ max: 2 })
const versions = fc.array(
  fc.oneof(
    { weight: 6, arbitrary: version.map(same => [same, same] as const) },
    { weight: 1, arbitrary: fc.tuple(version, version) }
  ),
  { maxLength: 3000, size: 'max' }
)
const everything = [{ depth: 0, prefix: 0 }]

describe('a comparison', () => {
  test.each([8, 16, 64, 1024])(
    'of %i partitions finds exactly the missing or different copies in the partitions that both peers own',
    async partitions => {
      await fc.assert(
        fc.property(versions, fc.integer({ min: 2, max: 4 }), (pairs, members) => {
          const pair = new Pair(pairs, partitions, members)
          const { status, lacking, later } = pair.compare(everything)
          const isShared = (key: number): boolean =>
            pair.shared.has(Math.floor(placeOf(key) / (2 ** placeBits / partitions)))
          const expected = pairs.flatMap(([mine, theirs], key) =>
            mine > 0 && mine !== theirs && isShared(key) ? [key] : []
          )
          expect([status, later.size]).toEqual(['ok', 0])
          expect(keysBelow(pairs, lacking)).toEqual(expected)
        }),
        { numRuns: 15 }
      )
    }
  )

  test('takes one small request and one small reply where nothing differs', () => {
    const pair = new Pair(
      Array.from({ length: 10_000 }, () => [1, 1] as const),
      16
    )
    expect(pair.compare(everything).lacking).toEqual([])
    expect(pair.messages).toBe(2)
    expect(pair.bytes).toBeLessThan(80)
  })

  test('of single partitions reports at once one that is empty at the other peer, however large it is', () => {
    const pairs = Array.from({ length: 10_000 }, () => [1, 0] as const)
    const pair = new Pair(pairs, 16)
    const partitions = [3, 5].map(prefix => ({ depth: 4, prefix }))
    expect(
      pair
        .compare(partitions)
        .lacking.map(({ depth, prefix }) => ({ depth, prefix }))
        .toSorted((a, b) => a.prefix - b.prefix)
    ).toEqual(partitions)
    expect(pair.messages).toBe(2)
  })

  test('finds all differences in one go where they are scattered over large partitions', () => {
    const pairs = Array.from({ length: 40_000 }, (_, key) =>
      key % 40 === 0 ? ([1, 2] as const) : ([1, 1] as const)
    )
    const { lacking, later } = new Pair(pairs, 8).compare(everything)
    expect(later.size).toBe(0)
    expect(lacking).toHaveLength(1000)
  })

  test('with a peer that sees another ring, or owns nothing of it, ends without a finding', () => {
    const pair = new Pair([[1, 0]], 64, 4)
    const foreign = Array.from({ length: 64 }, (_, prefix) => ({ depth: 6, prefix })).filter(
      ({ prefix }) => !pair.shared.has(prefix)
    )
    expect(pair.compare(foreign)).toMatchObject({ status: 'refused', lacking: [] })
  })
})

describe('a peer that lies about what it holds', () => {
  const lies: readonly (readonly [string, Partial<TrieNode>])[] = [
    ['a wrong number of digests', { digests: new Uint8Array(24).fill(1) }],
    [
      'digests and entries',
      { digests: new Uint8Array(128).fill(1), entries: new Uint8Array(16).fill(1) }
    ],
    ['entries of many partitions', { entries: new Uint8Array(16).fill(1) }]
  ]

  test.each(lies)('%s: the comparison ends, and nothing is handed off', (_what, lie) => {
    const pair = new Pair([[1, 1]], 16)
    const node = { number: 0, digests: noBytes, entries: noBytes, ...lie }
    const found = pair.compare(everything, message =>
      message.type === 'compared' ? { ...message, nodes: [node] } : message
    )
    expect(found).toMatchObject({ status: 'refused', lacking: [] })
  })

  test('endless differences: it is sent a bounded number of requests', () => {
    const pairs = Array.from({ length: 3000 }, () => [1, 1] as const)
    const pair = new Pair(pairs, 16)
    const otherwise = (message: Message): Message =>
      message.type === 'compared'
        ? {
            ...message,
            nodes: Array.from({ length: 256 }, (_, number) => ({
              number,
              digests: new Uint8Array(128).fill(7),
              entries: noBytes
            }))
          }
        : message
    pair.compare(everything, otherwise)
    expect(pair.messages).toBeLessThan(200)
  })
})
