/** A broken invariant of the outbox stops the peer, and no row or call can break one. */
import * as fc from 'fast-check'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import { assert, isBrokenInvariant, isStoreError } from '../../../../src/dynamo/core/errors.ts'
import type { ReplicaId } from '../../../../src/dynamo/core/identifiers.ts'
import { actorOf } from '../../../../src/dynamo/core/actor-names.ts'
import { itemKey } from '../../../../src/dynamo/core/ring/two-part-key.ts'
import { emptyContext, withDots } from '../../../../src/dynamo/core/versions/causal-context.ts'
import type { Dot } from '../../../../src/dynamo/core/versions/dot.ts'
import { nothingSeen } from '../../../../src/dynamo/core/versions/record.ts'
import type { StorageRow } from '../../../../src/dynamo/ports/storage.ts'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { Acknowledgements } from '../../../../src/store/sync/outbox/acknowledgements.ts'
import { OutboxEntry } from '../../../../src/store/sync/outbox/entry.ts'
import { EntryMaker } from '../../../../src/store/sync/outbox/entry-maker.ts'
import { decodeEntry, encodeEntry, entryKey } from '../../../../src/store/sync/outbox/entry-row.ts'
import {
  asDraft,
  Delivered,
  Held,
  Receipt,
  refusalReasons,
  Refused,
  Waiting,
  type EntryState
} from '../../../../src/store/sync/outbox/entry-state.ts'
import { provisionalDot } from '../../../../src/store/sync/outbox/provisional.ts'
import { ada, aRequest, cutOff } from '../../../setup/dynamo/cast.ts'
import { sample } from '../../../setup/sample.ts'
import { deliver, kinds, loseReplies, texts, type Scene } from '../device-scenes.ts'

afterEach(() => vi.restoreAllMocks())

/** What the device reports, and all that it sends or writes from its first report on. */
async function watch({ cluster, device }: Scene) {
  const stopped = await cluster.ask(device, async peer => peer.stopped())
  const [errors, afterwards]: [unknown[], unknown[]] = [[], []]
  const note = (peer: string, what: unknown): void => {
    if (peer === device && errors.length > 0) afterwards.push(what)
  }
  cluster.observer = {
    threw: (_peer, error) => void errors.push(error),
    sent: (from, _to, message) => note(from, message),
    asked: (peer, call) => (call.kind === 'write' ? note(peer, call) : undefined)
  }
  const expectHalt = async (invariant: RegExp): Promise<void> => {
    await cluster.run(5000)
    expect([errors.map(isBrokenInvariant), afterwards]).toEqual([[true], []])
    expect(stopped.snapshot()).toMatchObject({
      code: 'ERR_INTERNAL',
      message: expect.stringMatching(invariant)
    })
    cluster.observer = {}
  }
  return { errors, expectHalt }
}

/** Plants a bug: the next entry keeps a provisional dot in its context. */
function leaveProvisionalDot(): void {
  const { entryOf } = EntryMaker.prototype
  vi.spyOn(EntryMaker.prototype, 'entryOf').mockImplementationOnce(function (
    this: EntryMaker,
    ...args
  ) {
    const entry = entryOf.apply(this, args)
    entry.seen = { ...entry.seen, context: withDots(emptyContext, [provisionalDot(aRequest(1))]) }
    return entry
  })
}

const internalError = { code: 'ERR_INTERNAL', outcome: 'indeterminate' }

describe.each(Object.entries(kinds))('%s that breaks an invariant of its outbox', (_, begin) => {
  test('stores no write of that commit, and delivers its earlier writes after a restart', async () => {
    const scene = await begin()
    const { cluster, device } = scene
    await cutOff(cluster, device)
    await cluster.ask(device, peer => peer.put('u:earlier', null, 'safe'))
    const rows = cluster.peer(device).storage.rows(prefixes.outbox)
    const { expectHalt } = await watch(scene)
    leaveProvisionalDot()
    const results = await cluster.ask(device, peer =>
      Promise.allSettled([peer.put('u:bad', null, 'x'), peer.put('u:good', null, 'y')])
    )
    expect(results).toMatchObject([{ reason: internalError }, { reason: internalError }])
    await expectHalt(/a stored write has seen real dots only/)
    expect(cluster.peer(device).storage.rows(prefixes.outbox)).toEqual(rows)

    await cluster.restart(device)
    await deliver(scene)
    expect(cluster.keys(ada)).toEqual(['u:earlier'])
  })

  test('does not send the write', async () => {
    const scene = await begin()
    const { cluster, device } = scene
    const { expectHalt } = await watch(scene)
    leaveProvisionalDot()
    await expect(cluster.ask(device, peer => peer.put('u:k', null, 'x'))).rejects.toMatchObject(
      internalError
    )
    await expectHalt(/owners are sent real dots only/)
    expect([cluster.keys(ada), cluster.peer(device).storage.rows(prefixes.outbox)]).toEqual([
      [],
      []
    ])
  })

  test("does not pass the owners' acknowledgement on, and the write counts once", async () => {
    const scene = await begin()
    const { cluster, device } = scene
    const { expectHalt } = await watch(scene)
    const { apply } = Acknowledgements.prototype
    vi.spyOn(Acknowledgements.prototype, 'apply').mockImplementationOnce(function (
      this: Acknowledgements,
      entry,
      ...rest
    ) {
      entry.state = asDraft
      apply.call(this, entry, ...rest)
    })
    await expect(cluster.ask(device, peer => peer.put('u:k', null, 'x'))).rejects.toMatchObject(
      internalError
    )
    await expectHalt(/no draft outbox entry becomes delivered/)

    await cluster.restart(device)
    await deliver(scene)
    expect(await texts(cluster, ada, 'u:k')).toEqual(['x'])
  })
})

test.each(Object.entries(kinds))(
  '%s whose protocol breaks an invariant does not resolve a write that is on its disk',
  async (_, begin) => {
    const scene = await begin()
    const { cluster, device } = scene
    const { expectHalt } = await watch(scene)
    loseReplies(scene)
    let result: unknown
    await cluster.ask(device, async peer => {
      void Promise.allSettled([peer.put('u:k', null, 'x')]).then(([first]) => (result = first))
    })
    await cluster.run(100)
    expect(cluster.peer(device).storage.rows(prefixes.outbox)).toHaveLength(1)
    const { ringPeer } = cluster.peer(device)
    assert(ringPeer !== undefined, 'the device runs')
    vi.spyOn(ringPeer, 'wake').mockImplementation(() => assert(false, 'planted'))
    await expectHalt(/planted/)
    expect(result).toMatchObject({ reason: internalError })
  }
)

// Few keys, ids and dots, so that rows and calls often mean the same write.
const keys = ['u:a', 'u:b'] as const
const requests = [1, 2, 3, 4].map(aRequest)
const anyRequest = fc.constantFrom(...requests)
const anyTime = fc.constantFrom(0, 1, 1_700_000_000_000, 2 ** 48)
const anyDot: fc.Arbitrary<Dot> = fc.oneof(
  { weight: 1, arbitrary: anyRequest.map(provisionalDot) },
  {
    weight: 5,
    arbitrary: fc.record({
      actor: fc.constantFrom(...[1, 2].map(epoch => actorOf('a'.repeat(16) as ReplicaId, epoch))),
      counter: fc.integer({ min: 1, max: 3 })
    })
  }
)
const anyWaiting = fc
  .record({ echo: fc.option(anyDot, { nil: undefined }) })
  .map(fields => Object.assign(new Waiting(true), fields))
const anyReceipt = fc
  .tuple(anyDot, anyTime, fc.record({ wallMs: anyTime, isUnreadRepetition: fc.boolean() }))
  .map(([dot, wallTime, fields]) => Object.assign(new Receipt(dot, 1, wallTime), fields))
const anyState = fc.oneof<fc.Arbitrary<EntryState>[]>(
  anyWaiting,
  anyReceipt.map(receipt => new Held(receipt)),
  anyReceipt.map(receipt => new Delivered(receipt)),
  fc
    .tuple(fc.constantFrom(...refusalReasons), anyWaiting)
    .map(([reason, before]) => new Refused(reason, before))
)

/** A row whose fields are drawn without regard to each other. Some have a changed byte too. */
const anyRow: fc.Arbitrary<StorageRow> = fc
  .record({
    number: fc.nat(12),
    key: fc.constantFrom(
      ...[...keys, ...keys, 'not granted', ''].map(key => encodeUtf8(key)),
      itemKey(encodeUtf8('u:@yjs.99'), encodeUtf8('edit'))
    ),
    value: fc.option(fc.uint8Array({ maxLength: 3 }), { nil: undefined }),
    request: anyRequest,
    isUpdate: fc.boolean(),
    expiresAtMs: anyTime,
    madeAtMs: anyTime,
    dots: fc.array(anyDot, { maxLength: 2 }),
    changing: fc.record({
      state: anyState,
      mayBeStoredElsewhere: fc.boolean(),
      follows: fc.array(anyRequest, { maxLength: 2 }),
      series: fc.array(anyRequest, { maxLength: 2 })
    }),
    changedByte: fc.oneof(
      fc.constant(undefined),
      fc.constant(undefined),
      fc.tuple(fc.nat(), fc.nat(255))
    )
  })
  .map(({ number, madeAtMs, dots, changing, changedByte, ...write }) => {
    const seen = { ...nothingSeen, context: withDots(emptyContext, dots) }
    const entry = Object.assign(new OutboxEntry(number, { ...write, seen }, madeAtMs), changing)
    const value = encodeEntry(entry).slice()
    if (changedByte !== undefined) value[changedByte[0] % value.length] = changedByte[1]
    return { key: entryKey(entry).slice(), value }
  })

const anyStep = fc.record({
  action: fc.constantFrom(
    ...(['put', 'put what was read', 'update', 'delete', 'retry', 'discard'] as const),
    ...(['put', 'update', 'cut', 'lose replies', 'heal', 'fill disk', 'free disk'] as const)
  ),
  key: fc.constantFrom(...keys),
  options: fc.record({ requestId: anyRequest, w: fc.constantFrom(1, 2) }, { requiredKeys: [] }),
  pauseMs: fc.constantFrom(0, 1, 30, 3000)
})
type Step = typeof anyStep extends fc.Arbitrary<infer Value> ? Value : never

async function call(peer: Peer, { action, key, options }: Step): Promise<unknown> {
  if (action === 'put') return peer.put(key, null, 'put', options)
  if (action === 'put what was read')
    return peer.put(key, (await peer.get(key)).context, 'read', options)
  if (action === 'update') return peer.update(key, () => 'updated', options)
  if (action === 'delete') return peer.delete(key, null, { ...options, force: true })
  if (action === 'retry' || action === 'discard') return peer.refused().snapshot()[0]?.[action]()
  return peer.outbox()
}

test.each(Object.entries(kinds))(
  'no rows and no calls make %s break an invariant',
  async (_, begin) => {
    const loadedStages = new Set<string | undefined>()
    const run = async (rows: readonly StorageRow[], steps: readonly Step[]): Promise<void> => {
      const scene = await begin({ trace: false })
      const { cluster, device } = scene
      const { storage } = cluster.peer(device)
      const { errors } = await watch(scene)
      await cluster.stop(device)
      for (const row of rows) {
        storage.tamper({ type: 'put', ...row })
        loadedStages.add(decodeEntry(row)?.stage)
      }
      cluster.start(device)
      const noteBug = (error: unknown): void => {
        if (!isStoreError(error) || error.code === 'ERR_INTERNAL') errors.push(error)
      }
      for (const step of steps) {
        const { action, pauseMs } = step
        if (action === 'cut') cluster.partition([device])
        if (action === 'lose replies') loseReplies(scene)
        if (action === 'heal') cluster.heal()
        if (action === 'fill disk' || action === 'free disk')
          storage.isFull = action === 'fill disk'
        await cluster.ask(device, async peer => void call(peer, step).catch(noteBug))
        await cluster.run(pauseMs)
      }
      storage.isFull = false
      cluster.heal()
      await cluster.run(10_000)
      expect(errors).toEqual([])
      expect(await cluster.ask(device, async peer => peer.stopped().snapshot())).toBeUndefined()
    }
    const [rows, steps] = [
      fc.array(anyRow, { maxLength: 10 }),
      fc.array(anyStep, { minLength: 5, maxLength: 25, size: 'max' })
    ]
    await fc.assert(fc.property(rows, steps, run), { numRuns: sample(160) })
    // The rows had every stage, and some were refused as damaged.
    expect(loadedStages).toEqual(new Set(['waiting', 'held', 'delivered', 'refused', undefined]))
  }
)
