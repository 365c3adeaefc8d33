/** Any message that a peer may send. */
import * as fc from 'fast-check'
import {
  emptyContext,
  withDots,
  type CausalContext
} from '../../../src/dynamo/core/versions/causal-context.ts'
import { Writer } from '../../../src/dynamo/core/bytes/codec.ts'
import type { Dot } from '../../../src/dynamo/core/versions/dot.ts'
import type { Actor, PeerId, ReplicaId, RequestId } from '../../../src/dynamo/core/identifiers.ts'
import type { MemberRecord } from '../../../src/dynamo/core/members/member-record.ts'
import { issueTicket } from '../../../src/dynamo/core/members/ticket.ts'
import { listPrefix } from '../../../src/dynamo/core/ring/two-part-key.ts'
import { emptyRecord, type WholeRecord } from '../../../src/dynamo/core/versions/record.ts'
import { putSibling } from '../../../src/dynamo/core/versions/puts.ts'
import { sizesOnly } from '../../../src/dynamo/core/versions/record-excerpts.ts'
import {
  writeMessage,
  type Message,
  type MessageOf,
  type PutStatus,
  type ReplicaStatus
} from '../../../src/dynamo/protocol/wire/messages.ts'

const hex = (bytes: number): fc.Arbitrary<string> =>
  fc
    .uint8Array({ minLength: bytes, maxLength: bytes })
    .map(found => Array.from(found, byte => byte.toString(16).padStart(2, '0')).join(''))

const actors = [
  '0'.repeat(24),
  `${'0'.repeat(23)}1`,
  'f'.repeat(24),
  '0123456789abcdef00000001'
] as const
const count = fc.oneof(
  fc.integer({ min: 1, max: 300 }),
  fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER })
)
const id = count
const peer = fc
  .constantFrom('ada', 'ben', '12D3KooWEyoppNCUx8Yx66oV9fJnriXwCcXwDDUA2kj6vnc6iDEp')
  .map(name => name as PeerId)
const key = fc.uint8Array({ minLength: 1, maxLength: 40 })
const value = fc.option(fc.uint8Array({ maxLength: 60 }), { nil: undefined })
const request = hex(16).map(text => text as RequestId)
const dot: fc.Arbitrary<Dot> = fc.record({
  actor: fc.constantFrom(...actors).map(text => text as Actor),
  counter: fc.integer({ min: 1, max: 9 })
})
const context: fc.Arbitrary<CausalContext> = fc
  .array(dot, { maxLength: 12 })
  .map(dots => withDots(emptyContext, dots))

const record: fc.Arbitrary<WholeRecord> = fc
  .array(
    fc.record({
      actor: fc.constantFrom(...actors),
      value,
      request,
      wallTime: fc.nat({ max: Number.MAX_SAFE_INTEGER }),
      clusterMs: fc.nat()
    }),
    {
      minLength: 1,
      maxLength: 5
    }
  )
  .map(writes =>
    writes.reduce<WholeRecord>(
      (made, { actor, ...write }, index) =>
        putSibling(made, emptyContext, {
          ...write,
          dot: { actor: actor as Actor, counter: index + 1 }
        }),
      emptyRecord
    )
  )

const ticket = fc
  .record({
    role: fc.constantFrom('replica', 'client', 'operator'),
    expiresMs: fc.nat(),
    issuedMs: fc.nat(),
    signed: fc.uint8Array({ maxLength: 64 })
  })
  .map(({ signed, ...terms }) =>
    issueTicket('shop', 'ada' as PeerId, [{ sign: () => signed }], { ...terms, grants: [] })
  )

const member: fc.Arbitrary<MemberRecord> = fc
  .record({
    peerId: peer,
    incarnation: fc.nat(),
    sequence: fc.nat(),
    status: fc.constantFrom('joining', 'up', 'leaving', 'left'),
    weight: fc.nat({ max: 64 }),
    durable: fc.boolean(),
    zone: fc.constantFrom(undefined, 'east', 'Zürich'),
    replica: hex(8).map(text => text as ReplicaId),
    addresses: fc.array(fc.constantFrom('/ip4/1.2.3.4/tcp/1', '/dns4/edge.example/tcp/443/wss'), {
      maxLength: 3
    }),
    signature: fc.uint8Array({ minLength: 1, maxLength: 64 }),
    ticket: fc.option(ticket, { nil: undefined })
  })
  .map(fields => ({
    ...fields,
    status: fields.status as MemberRecord['status'],
    ending: fields.status === 'left' ? 1 + fields.sequence : 0,
    issuer: fields.peerId
  }))

const replicaStatuses: readonly ReplicaStatus[] = [
  'ok',
  'overloaded',
  'full',
  'failed',
  'hints-full',
  'max-keys',
  'not-owner'
]
const putStatuses: readonly PutStatus[] = [
  ...replicaStatuses,
  'quorum',
  'too-many-siblings',
  'rejected',
  'deferred'
]
const status = fc.constantFrom(...replicaStatuses)
const peers = fc.uniqueArray(peer, { maxLength: 3 })
const entry = fc.record({ key, record })
const digest = hex(8)
/** The digest of the serving ring, then that of the next one. */
const bothRings = hex(16)
const packed = (itemBytes: number, minItems = 0): fc.Arbitrary<Uint8Array> =>
  fc
    .integer({ min: minItems, max: 4 })
    .chain(items => fc.uint8Array({ minLength: items * itemBytes, maxLength: items * itemBytes }))
const partitions = fc.uniqueArray(fc.nat(1023)).map(list => new Set(list))
const source = fc.option(
  fc.record({ origin: hex(8), keys: fc.nat(), awaited: fc.option(hex(8), { nil: undefined }) }),
  { nil: undefined }
)
const graveSums = fc.array(fc.record({ partition: fc.nat(1023), sum: fc.nat() }), { maxLength: 3 })
const grave = fc.record({
  place: fc.uint8Array({ minLength: 16, maxLength: 16 }),
  dugMs: fc.nat(),
  record: record.map(made => ({
    ...made,
    siblings: made.siblings.map(sibling => ({ ...sibling, value: undefined }))
  }))
})
const word = fc.nat({ max: 2 ** 32 - 1 })
const numbersBelow = (bound: number): fc.Arbitrary<number[]> =>
  fc
    .uniqueArray(fc.nat({ max: bound - 1 }), { maxLength: 9 })
    .map(numbers => numbers.sort((a, b) => a - b))
const trieNode = fc.record({
  number: fc.nat({ max: 255 }),
  digests: packed(8),
  entries: packed(16)
})

const roomEntry = fc.record({
  slot: count,
  version: count,
  said: packed(9),
  isRelayed: fc.boolean(),
  who: fc.option(fc.record({ peer, id: digest }), { nil: undefined })
})

const reap = <Type extends MessageOf<'reap' | 'reaped'>['type']>(
  type: Type,
  least: number
): fc.Arbitrary<Omit<MessageOf<'reap' | 'reaped'>, 'type'> & { readonly type: Type }> =>
  fc.record({
    type: fc.constant(type),
    id,
    ring: digest,
    entries: fc.array(fc.record({ key, hash: digest }), { minLength: least, maxLength: 4 }),
    isOrder: fc.boolean()
  })

const list = key.map(listPrefix)
const listState = fc.record({ sum: fc.nat({ max: 2 ** 48 - 1 }), atMs: fc.nat() })
const someState = fc.option(listState, { nil: undefined })
const items = fc.uint8Array({ maxLength: 60 })

const fewOf = <Item>(item: fc.Arbitrary<Item>) => fc.array(item, { maxLength: 2 })

/** Messages by type; the compiler checks that none is missing. */
export const messagesByType: {
  readonly [Type in Message['type']]: fc.Arbitrary<Extract<Message, { readonly type: Type }>>
} = {
  'forward-put': fc
    .record({
      type: fc.constant('forward-put'),
      isConditional: fc.boolean(),
      id,
      key,
      seen: fc.record({ context, writes: fc.array(fc.record({ request, dot }), { maxLength: 8 }) }),
      value,
      request,
      w: fc.integer({ min: 1, max: 16 }),
      sloppy: fc.boolean(),
      isUpdate: fc.boolean(),
      patienceMs: fc.nat(5000),
      isHedge: fc.boolean(),
      timeToExceed: fc.nat(),
      arriveByMs: fc.nat(),
      madeAtMs: fc.nat(),
      series: fc.array(request, { maxLength: 8 }),
      author: fc.option(fc.uint8Array({ maxLength: 40 }), { nil: undefined }),
      turn: fc.option(hex(8), { nil: undefined }),
      after: fc.array(hex(8), { maxLength: 8 }),
      expiresAtMs: fc.nat(),
      timeoutMs: fc.integer({ min: 1, max: 600_000 }),
      more: fewOf(
        fc.record({
          key,
          seen: fc.record({ context, writes: fewOf(fc.record({ request, dot })) }),
          value,
          request,
          isUpdate: fc.boolean(),
          expiresAtMs: fc.nat(),
          madeAtMs: fc.nat(),
          series: fewOf(request),
          timeToExceed: fc.nat()
        })
      )
    })
    .map(put => (put.more.length === 0 ? put : { ...put, turn: undefined, after: [] })),
  'put-result': fc.record({
    type: fc.constant('put-result'),
    isAlone: fc.boolean(),
    more: fewOf(
      fc.record({
        status: fc.constantFrom(...putStatuses),
        dot: fc.option(dot, { nil: undefined }),
        siblings: fc.nat(),
        stamp: fc.nat(),
        wallTime: fc.nat(),
        reason: fc.option(fc.uint8Array({ maxLength: 40 }), { nil: undefined }),
        isAlone: fc.boolean(),
        quorum: fc.option(
          fc.record({
            acknowledged: peers,
            hinted: peers,
            n: fc.nat(16),
            isOverload: fc.boolean()
          }),
          { nil: undefined }
        )
      })
    ),
    id,
    status: fc.constantFrom(...putStatuses),
    dot: fc.option(dot, { nil: undefined }),
    acknowledged: peers,
    hinted: peers,
    siblings: fc.nat(),
    n: fc.nat({ max: 16 }),
    stamp: fc.nat(),
    wallTime: fc.nat(),
    reason: fc.option(fc.uint8Array({ maxLength: 40 }), { nil: undefined }),
    isOverload: fc.boolean()
  }),
  replicate: fc.record({
    type: fc.constant('replicate'),
    isConditional: fc.boolean(),
    id,
    key,
    record,
    hintFor: peers,
    isOwn: fc.boolean(),
    timeoutMs: fc.nat(600_000),
    more: fewOf(fc.record({ key, record }))
  }),
  replicated: fc.record({
    type: fc.constant('replicated'),
    id,
    status,
    more: fewOf(status),
    alone: fc.subarray([0, 1, 9, 63])
  }),
  fetch: fc.record({
    type: fc.constant('fetch'),
    id,
    key,
    from: fc.option(dot, { nil: undefined }),
    known: fc.option(fc.uint8Array({ maxLength: 8 }), { nil: undefined }),
    waitMs: fc.nat({ max: 60_000 }),
    isDigest: fc.boolean(),
    version: fc.nat(),
    isList: fc.boolean()
  }),
  fetched: fc.record({
    type: fc.constant('fetched'),
    version: fc.nat(),
    id,
    status,
    record: fc.option(fc.oneof(record, record.map(sizesOnly)), { nil: undefined }),
    hasGaps: fc.boolean()
  }),
  'follow-list': fc.record({
    type: fc.constant('follow-list'),
    id,
    list,
    task: fc.constantFrom('resume', 'read', 'compare', 'end'),
    cursor: fc.array(listState, { maxLength: 8 }),
    after: value
  }),
  'list-page': fc.record({
    type: fc.constant('list-page'),
    id,
    status,
    mayLag: fc.boolean(),
    from: fc.nat(),
    state: someState,
    items,
    last: value,
    isEnd: fc.boolean(),
    version: fc.nat(),
    check: fc.nat(),
    isOrphaned: fc.boolean()
  }),
  'list-changed': fc.record({
    type: fc.constant('list-changed'),
    list,
    version: count,
    span: fc.nat(),
    state: someState,
    check: fc.nat(),
    items
  }),
  handoff: fc.record({
    type: fc.constant('handoff'),
    id,
    source,
    entries: fc.array(entry, { minLength: 1, maxLength: 4 })
  }),
  'handed-off': fc.record({
    type: fc.constant('handed-off'),
    id,
    stored: numbersBelow(4096),
    copies: fc.array(fc.record({ key, record: record.map(sizesOnly) }), { maxLength: 2 })
  }),
  compare: fc.record({
    type: fc.constant('compare'),
    id,
    source,
    ring: digest,
    prefixes: fc.array(
      fc
        .tuple(
          fc.nat({ max: 48 }),
          fc.nat({ max: 2 ** 48 - 1 }),
          fc.record({ high: word, low: word, count: word })
        )
        .map(([depth, place, sum]) => ({
          depth,
          prefix: Math.floor(place / 2 ** (48 - depth)),
          sum
        })),
      { minLength: 1, maxLength: 5 }
    )
  }),
  compared: fc.record({
    type: fc.constant('compared'),
    id,
    isOwner: fc.boolean(),
    later: numbersBelow(256),
    nodes: fc.array(trieNode, { maxLength: 4 })
  }),
  ping: fc.record({ type: fc.constant('ping'), id, timeMs: fc.nat(), missed: peers }),
  pong: fc.record({
    type: fc.constant('pong'),
    id,
    timeMs: fc.nat(),
    mayVouch: fc.boolean(),
    seen: peers,
    gaps: partitions,
    gravesMs: fc.nat()
  }),
  'stray-put': fc.record({ type: fc.constant('stray-put'), key, request }),
  'flush-backup': fc.record({ type: fc.constant('flush-backup'), id }),
  'flushed-backup': fc.record({ type: fc.constant('flushed-backup'), id }),
  recognise: fc.record({ type: fc.constant('recognise'), id, servers: peers }),
  recognised: fc.record({
    type: fc.constant('recognised'),
    id,
    isSame: fc.boolean(),
    hasServer: fc.boolean()
  }),
  'compare-graves': fc.record({ type: fc.constant('compare-graves'), id, sums: graveSums }),
  'compared-graves': fc.record({
    type: fc.constant('compared-graves'),
    id,
    sums: graveSums,
    lacking: partitions
  }),
  'fetch-graves': fc.record({
    type: fc.constant('fetch-graves'),
    id,
    partition: fc.nat(1023),
    after: packed(8),
    until: packed(8),
    known: packed(6)
  }),
  'fetched-graves': fc.record({
    type: fc.constant('fetched-graves'),
    id,
    graves: fc.array(grave, { maxLength: 3 }),
    last: packed(8)
  }),
  'view-summary': fc.oneof(
    fc.record({
      type: fc.constant('view-summary'),
      entries: fc.array(fc.record({ peerId: peer, incarnation: fc.nat(), sequence: fc.nat() }), {
        maxLength: 4
      }),
      branches: fc.constant(new Uint8Array()),
      covers: fc.oneof(
        fc.constant(new Uint8Array()),
        fc.integer({ min: 0, max: 15 }).map(bits => Uint8Array.of(2, bits)),
        fc.tuple(fc.nat(255), fc.nat(255)).map(bits => Uint8Array.of(4, ...bits))
      )
    }),
    fc.record({
      type: fc.constant('view-summary'),
      entries: fc.constant([]),
      branches: fc
        .integer({ min: 0, max: 4 })
        .chain(log => fc.uint8Array({ minLength: 8 * 2 ** log, maxLength: 8 * 2 ** log })),
      covers: fc.constant(new Uint8Array())
    })
  ),
  'view-records': fc.record({
    type: fc.constant('view-records'),
    records: fc.array(member, { maxLength: 3 }),
    wanted: peers
  }),
  'transfer-query': fc.record({
    type: fc.constant('transfer-query'),
    rings: bothRings,
    refill: fc.nat()
  }),
  'gaps-query': fc.record({ type: fc.constant('gaps-query'), id, rings: bothRings }),
  'gaps-state': fc.record({ type: fc.constant('gaps-state'), id, isFilled: fc.boolean() }),
  'transfer-done': fc.record({
    type: fc.constant('transfer-done'),
    rings: bothRings,
    lacking: peers,
    unreceived: partitions,
    source
  }),
  'fetch-range': fc.record({
    type: fc.constant('fetch-range'),
    items: fc.array(key, { maxLength: 3 }),
    isDigest: fc.boolean(),
    id,
    list: key,
    from: fc.option(key, { nil: undefined }),
    before: fc.option(key, { nil: undefined }),
    limit: fc.integer({ min: 1, max: 1024 }),
    isBackwards: fc.boolean()
  }),
  'fetched-range': fc.record({
    type: fc.constant('fetched-range'),
    id,
    status,
    entries: fc.array(entry, { maxLength: 3 }),
    isEnd: fc.boolean(),
    hasGaps: fc.boolean(),
    isOrphaned: fc.boolean()
  }),
  cutoffs: fc.record({
    type: fc.constant('cutoffs'),
    notes: fc.array(
      fc.record({
        peer,
        atMs: fc.nat(),
        untilMs: fc.nat(),
        issuer: peer,
        signature: key,
        ticket: key
      }),
      { maxLength: 2 }
    ),
    digests: fc.uint8Array({ minLength: 256, maxLength: 256 }),
    isAnswer: fc.boolean()
  }),
  tickets: fc.record({
    type: fc.constant('tickets'),
    ticket: key,
    revocations: fc.array(
      fc.record({
        peer,
        atMs: fc.nat(),
        wasMember: fc.boolean(),
        issuer: peer,
        signature: key,
        ticket: key
      }),
      {
        maxLength: 2
      }
    ),
    digests: fc.uint8Array({ minLength: 256, maxLength: 256 }),
    isAnswer: fc.boolean()
  }),
  inspect: fc.record({
    type: fc.constant('inspect'),
    id,
    task: fc.constantFrom('hot', 'scan', 'repair', 'names'),
    after: key,
    owners: fc.array(peer, { maxLength: 1 }),
    partitions: fc.subarray([0, 7, 8, 255])
  }),
  inspected: fc.record({
    type: fc.constant('inspected'),
    clients: fc.array(fc.record({ peer, requests: fc.nat(), bytes: fc.nat(), refused: fc.nat() }), {
      maxLength: 2
    }),
    id,
    status,
    keys: fc.array(
      fc.record({
        key,
        reads: fc.nat(),
        writes: fc.nat(),
        conflicts: fc.nat(),
        bytes: fc.nat(),
        siblings: fc.nat()
      }),
      {
        maxLength: 3
      }
    ),
    last: key,
    copies: fc.nat(),
    later: fc.subarray([0, 7, 8, 255]),
    hints: fc.nat()
  }),
  island: fc.record({
    type: fc.constant('island'),
    island: fc.option(fc.stringMatching(/^[0-9a-f]{16}$/), { nil: undefined })
  }),
  clock: fc.record({ type: fc.constant('clock'), wallMs: fc.nat(), askedMs: fc.nat() }),
  visit: fc.record({
    type: fc.constant('visit'),
    id,
    room: key,
    version: fc.nat(),
    isBehind: fc.boolean(),
    isRenewal: fc.boolean(),
    isHost: fc.boolean(),
    said: fc.array(fc.record({ id: digest, version: count, said: packed(9) }), { maxLength: 3 }),
    renewed: fc.array(digest, { maxLength: 3 })
  }),
  visitors: fc.record({
    type: fc.constant('visitors'),
    id,
    status,
    from: fc.nat(),
    to: fc.nat(),
    changes: fc.option(fc.record({ entries: fc.array(roomEntry, { maxLength: 3 }) }), {
      nil: undefined
    })
  }),
  reap: reap('reap', 1),
  reaped: reap('reaped', 0)
}

export const anyMessage: fc.Arbitrary<Message> = fc.oneof(
  ...Object.values<fc.Arbitrary<Message>>(messagesByType)
)

export function bytesOf(message: Message): Uint8Array {
  const out = new Writer()
  writeMessage(out, message)
  return out.finish()
}
