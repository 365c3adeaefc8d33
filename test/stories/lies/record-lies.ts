/**
 * Byzantine faults (*lies*) in stored records: forged causal contexts, equivocation and withheld
 * values. Some forgeries are obvious, so an honest peer must report the liar (`expectReported`).
 * Others are plausible enough that honest peers replicate them. Either way the key must stay
 * writable, and its honest owners must converge (`expectHeld`).
 *
 * An *actor* is one writer's entry in a vector clock: a replica id with an *epoch*, a number that
 * the replica leases in blocks. An entry's *stamp* says how recent it is, and a full vector clock
 * prunes the oldest entries first.
 *
 * `scene.target()` gives a key with two honest owners, `first` and `second`, and an `outsider` that
 * does not own it.
 */
import type { Actor } from '../../../src/dynamo/core/identifiers.ts'
import { actorOf } from '../../../src/dynamo/core/actor-names.ts'
import { contextActorsMax, counterMax, epochLeaseSize } from '../../../src/dynamo/core/limits.ts'
import { encodeUtf8 } from '../../../src/dynamo/core/bytes/codec.ts'
import { ceilingAt, forgedMin } from '../../../src/dynamo/core/ceiling.ts'
import {
  emptyContext,
  joinContexts,
  type CausalContext
} from '../../../src/dynamo/core/versions/causal-context.ts'
import { siblingsAlone } from '../../../src/dynamo/core/versions/record-values.ts'
import { sizesOnly } from '../../../src/dynamo/core/versions/record-excerpts.ts'
import { vectorOf } from '../../../src/dynamo/core/versions/version-vector.ts'
import { repairMs, type LieScene } from './lie-scene.ts'

export async function forgedContext(scene: LieScene): Promise<void> {
  await forgedCounters(scene)
  await forgedEpochs(scene)
  await forgedStamps(scene, counterMax)
  scene.expectReported('forged-context', 'culprit')
  await forgedStamps(scene, forgedMin - 1)
  await forgedStamps(scene, ceilingAt(scene.cluster.peer(scene.liar.peer).clock.wallMs()))
}

/** Claims to have seen all that the key's actors will ever write. */
async function forgedCounters(scene: LieScene): Promise<void> {
  const { cluster, liar, random } = scene
  const target = await scene.target()
  const { key, first, second } = target
  const actors = [...(cluster.copy(first, key)?.context ?? emptyContext).vector.keys()]
  const { context, siblings } = liar.record(random.below(2))
  liar.handOff(second, key, {
    context: joinContexts(context, contextCoveringAllOf(actors, 1)),
    siblings
  })
  await cluster.run(repairMs)
  const value = await scene.overwrite(first, key, 'after forged counters')
  await cluster.run(1000)
  scene.expectHeld(target, 'after forged counters', value)
}

/**
 * Claims to have seen the coordinator's future actors. If it skipped them one by one, its epochs
 * could be used up.
 */
async function forgedEpochs(scene: LieScene): Promise<void> {
  const { cluster, liar } = scene
  const { key, first } = await scene.target()
  const { ringPeer } = cluster.peer(first)
  if (ringPeer?.member === undefined) return
  const before = ringPeer.lease.next
  const actors = Array.from({ length: 2 * epochLeaseSize }, (_, index) =>
    actorOf(ringPeer.operations.mintingId, Math.max(before - epochLeaseSize, 0) + index)
  )
  const { value, request } = liar.sibling('lie')
  const put = {
    key: encodeUtf8(key),
    seen: { context: contextCoveringAllOf(actors, 1), writes: [] },
    value,
    request
  }
  liar.send(first, {
    type: 'forward-put',
    isConditional: false,
    more: [],
    patienceMs: 0,
    isHedge: false,
    timeToExceed: 0,
    arriveByMs: 0,
    id: liar.nextId(),
    ...put,
    w: 2,
    sloppy: true,
    timeoutMs: 1000,
    isUpdate: false,
    expiresAtMs: 0,
    madeAtMs: 0,
    series: [],
    author: undefined,
    turn: undefined,
    after: []
  })
  await cluster.run(1000)
  scene.expect(
    ringPeer.lease.next - before < epochLeaseSize,
    'BLOCKED: one forged context uses up a lease of epochs'
  )
}

/**
 * Fills the context with actors that look recent, so that it forgets honest writes and superseded
 * values return.
 */
async function forgedStamps(scene: LieScene, stamp: number): Promise<void> {
  const { cluster, liar } = scene
  const target = await scene.target()
  const { key, first, second } = target
  const actors = Array.from({ length: contextActorsMax }, () => liar.dot().actor)
  liar.handOff(first, key, { context: contextCoveringAllOf(actors, stamp), siblings: [] })
  await cluster.run(100)
  await scene.overwrite(first, key, 'after forged stamps')
  await cluster.run(100)
  scene.loses = (message, to) => to === first && message.type === 'replicate'
  const value = await scene.overwrite(second, key, 'after forged stamps')
  scene.loses = undefined
  await cluster.run(repairMs)
  scene.expectHeld(target, 'after forged stamps', value)
  scene.expect(
    cluster.copy(first, key)?.siblings.length === 1,
    'LASTING: after forged stamps, a superseded value is stored again'
  )
}

function contextCoveringAllOf(actors: readonly Actor[], stamp: number): CausalContext {
  return {
    vector: vectorOf(actors.map(actor => [actor, { counter: counterMax, stamp }])),
    loose: []
  }
}

/**
 * One dot with two values: sent to one owner, to two owners, under one request id, and under the
 * next dot of an honest peer.
 */
export async function equivocation(scene: LieScene): Promise<void> {
  const { cluster, liar, random } = scene
  for (const how of ['one owner', 'two owners', 'one request', 'an honest dot'] as const) {
    const target = await scene.target()
    const { key, first, second } = target
    const honest = cluster.copy(first, key)?.siblings[0]?.dot
    const dot =
      how === 'an honest dot' && honest !== undefined
        ? { ...honest, counter: honest.counter + 1 }
        : liar.dot()
    const length = how === 'one request' ? 1 : 1 + random.below(2) * 70_000
    const one = liar.sibling('a'.repeat(length), dot)
    const other = liar.sibling('b'.repeat(length), dot)
    liar.replicate(second, key, siblingsAlone([one]))
    await cluster.run(100)
    if (how === 'an honest dot') await cluster.put(first, key, 'honest too')
    else if (how === 'one request')
      liar.replicate(first, key, siblingsAlone([{ ...other, request: one.request }]))
    else liar.replicate(how === 'one owner' ? second : first, key, siblingsAlone([other]))
    await cluster.run(repairMs)
    // Hashes do not cover the bytes of values, so only a read finds these.
    if (how === 'one request') await cluster.get(first, key, { quorum: 3 })
    await cluster.run(1000)
    scene.expectHeld(target, `after two values for ${how}`)
    if (how !== 'an honest dot')
      scene.expectReported('equivocation', how === 'one owner' ? 'culprit' : 'via')
  }
}

/** Answers reads with a sibling whose value it never sends. */
export async function withheldValue(scene: LieScene): Promise<void> {
  const { liar, random } = scene
  const { key, first, second, outsider } = await scene.target()
  const same = liar.record()
  const isAlwaysNew = random.below(2) === 0
  liar.alters = message =>
    message.type === 'fetched'
      ? { ...message, record: sizesOnly(isAlwaysNew ? liar.record() : same) }
      : undefined
  for (const reader of [first, outsider]) {
    // The liar's reply must be among the first two.
    scene.cluster.network.clog(second, reader, 200)
    await scene.overwrite(reader, key, 'while a value is withheld')
  }
  if (!isAlwaysNew) scene.expectReported('withheld-value', 'culprit')
}
