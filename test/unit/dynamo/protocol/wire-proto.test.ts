/**
 * `wire.proto` is accurate: an independent protobuf implementation reads what the codec writes, and
 * writes it back byte for byte.
 */
import { readFileSync } from 'node:fs'
import protobuf from 'protobufjs'
import { describe, expect, test } from 'vitest'
import { encodeUtf8, Writer } from '../../../../src/dynamo/core/bytes/codec.ts'
import { emptyContext } from '../../../../src/dynamo/core/versions/causal-context.ts'
import { withDot } from '../../../../src/dynamo/core/versions/coordinated-puts.ts'
import type {
  Actor,
  PeerId,
  ReplicaId,
  RequestId
} from '../../../../src/dynamo/core/identifiers.ts'
import type { MemberRecord } from '../../../../src/dynamo/core/members/member-record.ts'
import { issueTicket } from '../../../../src/dynamo/core/members/ticket.ts'
import { listPrefix } from '../../../../src/dynamo/core/ring/two-part-key.ts'
import type { WholeRecord } from '../../../../src/dynamo/core/versions/record.ts'
import {
  type Message,
  readMessage,
  writeMessage
} from '../../../../src/dynamo/protocol/wire/messages.ts'

const description = protobuf.parse(
  readFileSync(new URL('../../../../src/dynamo/protocol/wire/wire.proto', import.meta.url), 'utf8')
).root
const described = description.lookupType('dynamesh.v1.Message')

const [ada, ben] = ['12D3KooWAda', '12D3KooWBen'] as PeerId[] as [PeerId, PeerId]
const actor = '00112233445566778899aabb' as Actor
const request = '00112233445566778899aabbccddeeff' as RequestId
const key = encodeUtf8('cart:42')
const ring = 'bfc819ec90cae6ce'

const dot = { actor, counter: 3 }
const context = withDot(withDot(emptyContext, { actor, counter: 1 }), dot)
const record: WholeRecord = {
  context,
  siblings: [
    {
      dot: { actor, counter: 1 },
      request,
      wallTime: 1_700_000_000_000,
      clusterMs: 1,
      value: encodeUtf8('milk'),
      superseded: []
    },
    {
      dot,
      request,
      wallTime: 1_700_000_000_001,
      clusterMs: 1,
      value: undefined,
      superseded: [{ request, dot }]
    }
  ]
}
const member: MemberRecord = {
  peerId: ada,
  incarnation: 2,
  sequence: 7,
  status: 'up',
  weight: 4,
  durable: true,
  zone: 'east',
  replica: '0011223344556677' as ReplicaId,
  addresses: ['/ip4/127.0.0.1/tcp/4301'],
  ending: 3,
  issuer: ada,
  signature: new Uint8Array(64).fill(9),
  ticket: issueTicket('shop', ada, [{ sign: () => new Uint8Array(64).fill(8) }], {
    role: 'client',
    grants: [{ prefix: encodeUtf8('user:42/'), read: true, write: true }],
    expiresMs: 1_700_000_000_000,
    issuedMs: 12
  })
}

/** One message of each type, with every field in use. */
const samples: { readonly [Type in Message['type']]: Extract<Message, { readonly type: Type }> } = {
  'forward-put': {
    type: 'forward-put',
    isConditional: true,
    patienceMs: 0,
    isHedge: false,
    timeToExceed: 0,
    arriveByMs: 0,
    id: 1,
    key,
    seen: { context, writes: [{ request, dot }] },
    value: encodeUtf8('eggs'),
    request,
    w: 2,
    sloppy: true,
    isUpdate: true,
    madeAtMs: 1_800_000_000_000,
    series: [request],
    author: Uint8Array.of(123, 125),
    turn: '0000000000000009',
    after: ['0000000000000007', '0000000000000008'],
    expiresAtMs: 7,
    timeoutMs: 5000,
    more: []
  },
  'put-result': {
    type: 'put-result',
    isAlone: true,
    id: 300,
    status: 'ok',
    dot,
    acknowledged: [ada, ben],
    hinted: [ben],
    siblings: 2,
    n: 3,
    stamp: 5,
    wallTime: 7,
    reason: Uint8Array.of(78, 111),
    isOverload: true,
    more: [
      {
        status: 'rejected',
        isAlone: true,
        dot,
        siblings: 1,
        stamp: 6,
        wallTime: 8,
        reason: Uint8Array.of(78),
        quorum: { acknowledged: [ada], hinted: [ben], n: 3, isOverload: true }
      }
    ]
  },
  replicate: {
    type: 'replicate',
    isConditional: true,
    id: 2,
    key,
    record,
    hintFor: [ada],
    isOwn: true,
    timeoutMs: 0,
    more: [{ key, record }]
  },
  replicated: {
    type: 'replicated',
    alone: [0, 2],
    id: 2,
    status: 'overloaded',
    more: ['ok', 'full']
  },
  fetch: {
    type: 'fetch',
    id: 3,
    key,
    from: dot,
    known: new Uint8Array(8).fill(7),
    isDigest: true,
    waitMs: 60_000,
    version: 4,
    isList: true
  },
  fetched: { type: 'fetched', id: 3, status: 'ok', record, hasGaps: true, version: 5 },
  handoff: {
    type: 'handoff',
    source: { origin: '0123456789abcdef', keys: 3, awaited: undefined },
    id: 4,
    entries: [{ key, record }]
  },
  'handed-off': { type: 'handed-off', id: 4, stored: [0, 2, 9], copies: [] },
  compare: {
    type: 'compare',
    id: 31,
    ring,
    prefixes: [{ depth: 10, prefix: 7, sum: { high: 1, low: 2, count: 3 } }],
    source: { origin: '0123456789abcdef', keys: 3, awaited: undefined }
  },
  compared: {
    type: 'compared',
    id: 31,
    isOwner: true,
    later: [0, 9],
    nodes: [
      { number: 1, digests: new Uint8Array(128).fill(7), entries: new Uint8Array(0) },
      { number: 2, digests: new Uint8Array(0), entries: new Uint8Array(32).fill(8) }
    ]
  },
  ping: { type: 'ping', id: 5, timeMs: 90_000_000, missed: [ada] },
  pong: {
    type: 'pong',
    id: 5,
    timeMs: 1,
    mayVouch: true,
    seen: [ada, ben],
    gaps: new Set([3]),
    gravesMs: 1
  },
  'stray-put': { type: 'stray-put', key, request },
  'flush-backup': { type: 'flush-backup', id: 5 },
  'flushed-backup': { type: 'flushed-backup', id: 5 },
  recognise: { type: 'recognise', id: 5, servers: [ada, ben] },
  recognised: { type: 'recognised', id: 5, isSame: true, hasServer: true },
  'compare-graves': { type: 'compare-graves', id: 5, sums: [{ partition: 3, sum: 2 ** 47 }] },
  'compared-graves': {
    type: 'compared-graves',
    id: 5,
    sums: [{ partition: 3, sum: 1 }],
    lacking: new Set([3])
  },
  'fetch-graves': {
    type: 'fetch-graves',
    id: 5,
    partition: 3,
    after: key,
    until: key,
    known: new Uint8Array(12).fill(3)
  },
  'fetched-graves': {
    type: 'fetched-graves',
    id: 5,
    graves: [
      {
        place: new Uint8Array(16).fill(4),
        dugMs: 9,
        record: { context, siblings: record.siblings.slice(1) }
      }
    ],
    last: key
  },
  'view-summary': {
    type: 'view-summary',
    entries: [{ peerId: ada, incarnation: 1, sequence: 2 }],
    branches: new Uint8Array(),
    covers: Uint8Array.of(1, 2)
  },
  'view-records': { type: 'view-records', records: [member], wanted: [ada, ben] },
  'transfer-query': { type: 'transfer-query', rings: ring + ring, refill: 1025 },
  'gaps-query': { type: 'gaps-query', id: 5, rings: ring + ring },
  'gaps-state': { type: 'gaps-state', id: 5, isFilled: true },
  'transfer-done': {
    type: 'transfer-done',
    rings: ring + ring,
    lacking: [ada],
    unreceived: new Set([3]),
    source: { origin: '0123456789abcdef', keys: 3, awaited: 'fedcba9876543210' }
  },
  'fetch-range': {
    type: 'fetch-range',
    id: 9,
    list: key,
    from: key,
    before: key,
    limit: 100,
    isBackwards: true,
    isDigest: true,
    items: [key]
  },
  'fetched-range': {
    type: 'fetched-range',
    id: 9,
    status: 'ok',
    entries: [{ key, record }],
    isEnd: true,
    hasGaps: true,
    isOrphaned: true
  },
  'follow-list': {
    type: 'follow-list',
    id: 9,
    list: listPrefix(key),
    task: 'read',
    cursor: [{ sum: 2 ** 47, atMs: 9 }],
    after: key
  },
  'list-page': {
    type: 'list-page',
    id: 9,
    status: 'ok',
    mayLag: true,
    from: 5,
    state: { sum: 6, atMs: 9 },
    items: key,
    last: key,
    isEnd: true,
    version: 7,
    check: 8,
    isOrphaned: true
  },
  'list-changed': {
    type: 'list-changed',
    list: listPrefix(key),
    version: 7,
    span: 1,
    state: { sum: 6, atMs: 9 },
    check: 8,
    items: key
  },
  inspect: {
    type: 'inspect',
    id: 8,
    task: 'repair',
    after: key,
    owners: [ada],
    partitions: [0, 1023]
  },
  inspected: {
    type: 'inspected',
    clients: [{ peer: member.peerId, requests: 1, bytes: 2, refused: 3 }],
    id: 8,
    status: 'ok',
    keys: [{ key, reads: 1, writes: 2, conflicts: 3, bytes: 4, siblings: 5 }],
    last: key,
    copies: 6,
    later: [7],
    hints: 8
  },
  reap: { type: 'reap', id: 7, ring, entries: [{ key, hash: ring }], isOrder: true },
  cutoffs: {
    type: 'cutoffs',
    notes: [
      {
        peer: member.peerId,
        atMs: 1,
        untilMs: 2,
        issuer: member.peerId,
        signature: key,
        ticket: key
      }
    ],
    digests: new Uint8Array(256),
    isAnswer: true
  },
  tickets: {
    type: 'tickets',
    ticket: key,
    revocations: [
      {
        peer: member.peerId,
        atMs: 1,
        wasMember: true,
        issuer: member.peerId,
        signature: key,
        ticket: key
      }
    ],
    digests: new Uint8Array(256),
    isAnswer: true
  },
  island: { type: 'island', island: '0123456789abcdef' },
  clock: { type: 'clock', wallMs: 1_800_000_000_000, askedMs: 1_799_999_999_000 },
  visit: {
    type: 'visit',
    id: 8,
    room: key,
    version: 3,
    isBehind: true,
    isRenewal: true,
    isHost: true,
    said: [{ id: ring, version: 2, said: key }],
    renewed: [ring]
  },
  visitors: {
    type: 'visitors',
    id: 8,
    status: 'read-only',
    from: 3,
    to: 5,
    changes: {
      entries: [
        {
          slot: 4,
          version: 2,
          said: key,
          isRelayed: true,
          who: { peer: 'ada' as PeerId, id: ring }
        }
      ]
    }
  },
  reaped: { type: 'reaped', id: 7, ring, entries: [{ key, hash: ring }], isOrder: true }
}

function bytesOf(message: Message): Uint8Array {
  const out = new Writer()
  writeMessage(out, message)
  return out.finish()
}

describe('each message', () => {
  test.each(Object.values(samples))('$type is what wire.proto says', message => {
    const bytes = bytesOf(message)
    const read = described.decode(bytes)
    expect(described.toObject(read, { oneofs: true })).toHaveProperty(
      'body',
      message.type.replaceAll(/-(\w)/g, (_, letter: string) => letter.toUpperCase())
    )
    expect(new Uint8Array(described.encode(read).finish())).toEqual(new Uint8Array(bytes))
    expect(readMessage(bytes)).toEqual(message)
  })

  test('that wire.proto describes has a type', () => {
    const names = described.oneofsArray.flatMap(({ fieldsArray }) =>
      fieldsArray.map(field => field.name)
    )
    expect(
      names.map(name => name.replaceAll(/[A-Z]/g, letter => `-${letter.toLowerCase()}`)).toSorted()
    ).toEqual(Object.keys(samples).toSorted())
  })
})
