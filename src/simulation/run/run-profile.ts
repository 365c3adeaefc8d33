/**
 * What a seed decides about a simulated run before it begins: the cluster, its network and disks,
 * the clients, and which faults may happen. To *draw* a value is to pick it with the seed's random
 * generator. `random.fork(name)` gives an independent generator for one decision.
 *
 * `drawRun` first draws a general profile. One run in ten is *calm*: its network loses nothing, and
 * at most whole peers come and go, so stricter checks apply. A calm run may then be specialised,
 * for short-lived *visitors* (`visitors.ts`), for slow links (*lines*), or for *moves*, which are
 * joins and leaves alone.
 *
 * Two more words name a run's kind. Its *healing* says which repair mechanisms are on
 * (`healing.ts`). Its *forgetting* says whether tombstones are garbage-collected: `'never'`,
 * `'reaping'`, or `'outliving'`, in which peers also stay away for longer than tombstones are kept
 * (`forgetting.ts`).
 *
 * A seed must give the same run each time, and each draw changes the later ones of its generator.
 * So some values are drawn even where they are not used.
 */
import { contextActorsMax } from '../../dynamo/core/limits.ts'
import { simulatedInFlightMax } from '../cluster/peer-dependencies.ts'
import type { Prng } from '../../dynamo/core/prng.ts'
import {
  damagingKinds,
  faultKinds,
  messageFaults,
  placementKinds,
  type FaultKind,
  type FaultProfile,
  type MessageFault
} from '../faults/fault-kinds.ts'
import { calmKinds } from '../checks/conduct-checks.ts'
import { drawSkew } from '../faults/peer-faults.ts'
import {
  drawForgetting,
  drawGrace,
  drawOrderLoss,
  faultPause,
  forgettingWorkload,
  isAllowedFault,
  type Forgetting
} from './forgetting.ts'
import { curable, drawHealing, type Healing } from './healing.ts'
import type { Uplink } from '../cluster/uplinks.ts'
import type { PeerProfile } from '../cluster/peer-dependencies.ts'
import type { NetworkQuality } from '../cluster/simulated-network.ts'
import type { DiskDelays } from '../cluster/simulated-storage.ts'
import type { SharedSetProfile } from './shared-sets.ts'
import type { WorkloadProfile } from './workload.ts'

/** The faults to replay: entries of the schedule by number, faults of messages by name. */
export type FaultSelection = readonly (number | MessageFault)[]

/** The inputs that determine a run. */
export interface RunInput<Kind extends string = FaultKind> {
  readonly seed: number | string
  /** Peers at the start. @default drawn from the seed, 1..7 */
  readonly peers?: number
  /** Calls of clients. @default 200 */
  readonly operations?: number
  /** Kinds of faults that may happen. @default drawn from the seed */
  readonly faults?: readonly Kind[]
  /**
   * Of the faults drawn, those that happen: numbers of the schedule, and `lost`, `repeated`, `late`
   * for messages.
   * @default all
   */
  readonly only?: FaultSelection
}

export interface RunProfile {
  readonly peers: number
  readonly replicas: number
  readonly evictAfterMs: number
  /** Short in some runs: then deletes must be reaped (`forgetting.ts`). */
  readonly tombstoneGraceMs: number
  /** Of a thousand messages that order an owner to reap a tombstone, how many are dropped. */
  readonly orderLossPerMille: number
  /** Members that a peer keeps connections to; `undefined` for all. */
  readonly neighboursMax: number | undefined
  readonly network: Partial<NetworkQuality>
  readonly disks: Partial<DiskDelays>
  readonly workload: WorkloadProfile
  /** A set that callers update and watch, in about half of the runs (`shared-sets.ts`). */
  readonly set: SharedSetProfile
  readonly kinds: readonly FaultKind[]
  readonly healing: Healing
  /** True for a run with a perfect network, where at most whole peers come and go. */
  readonly isCalm: boolean
  /** Mean pause between two faults. */
  readonly faultsEveryMs: number
  readonly faults: FaultProfile
  /** Faults of messages that may happen. */
  readonly messageFaults: readonly MessageFault[]
  /**
   * Bytes of values in one part of a record, and the largest value; `undefined` where all records
   * are small.
   */
  readonly partBytesMax: number | undefined
  /**
   * Slow links of the first peers, in some calm runs: large values then take as long as their
   * callers are willing to wait.
   */
  readonly lines: readonly Uplink[]
  /** What the peer with this number says about itself. */
  peer(index: number): PeerProfile
}

/** About the lifetime of a *visitor*: a peer that joins, writes once and leaves (`visitors.ts`). */
const visitMs = 1000

/** From this many peers on, each may be connected to a few of them only. */
const manyPeers = 6

/** Draws a run; values given in `input` are kept. */
export function drawRun(random: Prng, input: RunInput): RunProfile {
  const profile = drawGeneralProfile(random, input)
  if (!profile.isCalm || input.faults !== undefined) return profile
  const visitors = drawVisitors(random.fork('visitors'))
  if (visitors > 0)
    return withVisitors(profile, visitors, 1 + 8 * random.fork('visited keys').below(6))
  const lines = drawUplinks(random.fork('lines'), profile.peers)
  if (lines.length > 0) return withUplinks(profile, lines)
  const onlyMoves =
    profile.kinds.length > 0 && profile.kinds.every(kind => movingKinds.includes(kind))
  return onlyMoves ? withMoves(profile, random.fork('moves')) : profile
}

/** In a third of the calm runs some peers have home, mobile or long-distance links. */
function drawUplinks(random: Prng, peers: number): readonly Uplink[] {
  if (random.below(3) > 0) return []
  return Array.from({ length: 1 + random.below(peers) }, () => ({
    bytesPerMs: 10 + random.below(40),
    distanceMs: random.below(400)
  }))
}

/**
 * Specialises a run whose only faults are joins and leaves. A bug in a ring change shows only while
 * a message is in flight. So its clients read fresh writes often, over links with uneven latencies.
 * Records are small, because over slow links a large, busy record changes faster than it can be
 * read.
 */
function withMoves(profile: RunProfile, random: Prng): RunProfile {
  const busy = random.fork('workload')
  const distances = random.fork('distances')
  return {
    ...profile,
    partBytesMax: undefined,
    disks: { readMs: 1 + random.below(10), writeMs: 1 + random.below(100) },
    lines: Array.from({ length: profile.peers }, () => ({
      bytesPerMs: Number.POSITIVE_INFINITY,
      distanceMs: distances.below(2) * distances.below(100)
    })),
    workload: {
      ...profile.workload,
      valueBytesMax: 0,
      clients: 4 + busy.below(5),
      keys: 1 + busy.below(3),
      thinkMs: 20 + busy.below(200)
    },
    faultsEveryMs: 100 + busy.below(1000)
  }
}

/**
 * A run with slow links and no faults. Its links are slower than real ones, so that its values of
 * up to 16 KiB take about as long as a megabyte would on a real link.
 */
function withUplinks(profile: RunProfile, lines: readonly Uplink[]): RunProfile {
  const { workload, set } = profile
  return {
    ...profile,
    kinds: [],
    lines,
    partBytesMax: undefined,
    workload: { ...workload, valueBytesMax: 16_384, timeoutMs: 60_000, crowd: 0 },
    set: { ...set, updates: 0 }
  }
}

/**
 * Draws the number of visitors, which is 0 in most calm runs. Otherwise there are enough to
 * overflow a key's vector clock, which holds `contextActorsMax` actors, even if half of them write
 * through another coordinator and so add no actor.
 */
function drawVisitors(random: Prng): number {
  return random.below(12) === 0 ? 2 * contextActorsMax + random.below(contextActorsMax) : 0
}

/**
 * Specialises a run for visitors, without faults. No peer is durable, because a durable one would
 * coordinate all writes, and the visitors would add no actors. The ordinary clients pause long
 * enough to stay active until the last visitor has gone. With many keys, a client returns to a key
 * after its actor was truncated from the context.
 */
function withVisitors(profile: RunProfile, visitors: number, keys: number): RunProfile {
  const { workload, peer } = profile
  const thinkMs = Math.ceil(
    (2 * visitMs * visitors * workload.clients) / Math.max(workload.operations, 1)
  )
  return {
    ...profile,
    peers: Math.min(profile.peers, 2),
    evictAfterMs: 600_000,
    kinds: [],
    workload: { ...workload, keys, thinkMs, visitors },
    peer: index => ({ ...peer(index), weight: 1, durable: false })
  }
}

function drawGeneralProfile(random: Prng, input: RunInput): RunProfile {
  const drawnReplicas = random.below(4) === 0 ? 1 + random.below(5) : 3
  const drawnPeers = 1 + random.below(7)
  const peers = input.peers ?? drawnPeers
  const { healing, isCalm, forgetting } = drawRunKind(random, input)
  const moving = random.fork('moving')
  const isMoving = isCalm && input.faults === undefined && moving.below(2) === 0
  const replicas = isMoving ? 1 + moving.below(3) : drawnReplicas
  const kindsDrawn = (): readonly FaultKind[] =>
    drawKinds(
      random.fork('kinds'),
      isCalm ? drawCalmKinds(random.fork('calm kinds')) : drawRoughKinds(random.fork('placement')),
      forgetting
    )
  const drawn = input.faults ?? (isMoving ? movingKinds : kindsDrawn())
  const tombstoneGraceMs = drawGrace(random.fork('grace'), forgetting)
  const kinds = usableKinds(curable(healing, drawn), replicas, peers).filter(kind =>
    isAllowedFault(forgetting, kind)
  )
  // A run that damages a disk must be able to recover. So each write asks for two copies, and no
  // peer is a client that stores nothing.
  const takesDamage = kinds.some(kind => damagingKinds.includes(kind))
  const partBytesMax = drawPartBytes(random.fork('parts'))
  const workload = {
    ...drawWorkload(random.fork('workload'), input.operations ?? 200, replicas, takesDamage),
    crowd: drawBurstSize(random.fork('crowd'), peers),
    valueBytesMax: partBytesMax ?? 0,
    listItems: drawList(random.fork('list'))
  }
  const rates = random.fork('rates')
  const members = random.fork('members')
  const evictAfterMs = drawEviction(members, forgetting)
  // Eviction takes a minute or two, so slow clients are needed to keep the run going until then.
  const needsSlowClients =
    evictAfterMs < 600_000 &&
    members.below(3) === 0 &&
    kinds.some(kind => kind === 'absence' || kind === 'vanish')
  const neighboursMax = drawNeighbours(random.fork('neighbours'), peers)
  const network = isCalm
    ? calmNetwork(random.fork('network'))
    : withOnly(drawNetwork(random.fork('network')), input.only)
  const profiles = random.fork('profiles')
  // In a *mixed* run, peers differ in their weights, and some may not be durable.
  const isMixed = profiles.below(2) === 0 || forgetting === 'outliving'
  const peerDraw = { isMixed, hasSkew: profiles.below(2) === 0, takesDamage }
  return {
    peers,
    replicas,
    evictAfterMs,
    tombstoneGraceMs,
    orderLossPerMille: drawOrderLoss(random.fork('order loss'), forgetting),
    neighboursMax,
    disks: {},
    network: neighboursMax === undefined ? network : { ...network, gossip: 'mesh' },
    workload: forgettingWorkload(
      needsSlowClients ? { ...workload, thinkMs: workload.thinkMs * 8 } : workload,
      forgetting,
      tombstoneGraceMs
    ),
    set: {
      ...drawSet(random.fork('set'), workload, partBytesMax),
      // In `leave-deserted`, a cut-off peer evicts all others, and may become an owner without
      // having an element of the set. A watch takes that owner's word that the element is gone once
      // the element is this old, so the check must allow that.
      takenBackAfterMs: kinds.includes('leave-deserted') ? tombstoneGraceMs / 2 : Infinity
    },
    kinds,
    healing,
    isCalm: isCalm && kinds.every(kind => calmKinds.includes(kind)),
    faultsEveryMs: faultPause(200 + rates.below(3000), forgetting, tombstoneGraceMs, kinds),
    faults: {
      longestMs: 200 + rates.below(10_000),
      // With few fault kinds pauses are frequent, so long ones would take up the whole run.
      pauseMsMax:
        rates.below(8) === 0 && healing !== 'hints' ? 900_000 : 1000 + rates.below(20_000),
      membersMin: replicas,
      membersMax: peers + 3,
      longAbsenceMs: tombstoneGraceMs
    },
    messageFaults: messageFaults.filter(fault => input.only?.includes(fault) ?? true),
    partBytesMax,
    lines: [],
    peer: index => drawPeerProfile(profiles.fork(`${index}`), index, peerDraw)
  }
}

/** What kind of run it is, which decides about much else. */
function drawRunKind(
  random: Prng,
  { faults }: RunInput
): Pick<RunProfile, 'healing' | 'isCalm'> & { readonly forgetting: Forgetting } {
  if (faults?.includes('long-absence') === true)
    return { healing: 'everything', isCalm: false, forgetting: 'outliving' }
  const healing = drawHealing(random.fork('healing'))
  const isCalm = random.fork('calm').below(10) === 0
  return {
    healing,
    isCalm,
    forgetting: isCalm || healing !== 'everything' ? 'never' : drawForgetting(random)
  }
}

/**
 * Removes the kinds of faults that this cluster cannot survive. A damaged disk is repaired from a
 * second copy, so a run with one peer or one replica has no faults that destroy data. A run that
 * does have them lacks `leave-deserted`, in which a leaving peer evicts all others and so is left
 * alone.
 */
function usableKinds(
  kinds: readonly FaultKind[],
  replicas: number,
  peers: number
): readonly FaultKind[] {
  const mayDamage = replicas > 1 && peers > 1 && kinds.some(kind => damagingKinds.includes(kind))
  return kinds.filter(kind =>
    mayDamage ? kind !== 'leave-deserted' : !damagingKinds.includes(kind)
  )
}

/**
 * Draws about half of all kinds (swarm testing). A run with everything at once finds less than many
 * runs with different halves.
 */
function drawKinds(
  random: Prng,
  all: readonly FaultKind[],
  forgetting: Forgetting
): readonly FaultKind[] {
  const requiredKind = forgetting === 'outliving' ? 'long-absence' : undefined
  if (random.below(20) === 0) return requiredKind === undefined ? [] : [requiredKind]
  const takesDamage = random.below(3) === 0
  return all.filter(
    kind =>
      kind === requiredKind ||
      (random.fork(kind).below(2) === 0 && (takesDamage || !damagingKinds.includes(kind)))
  )
}

/**
 * Draws the absence after which members that are not durable are evicted. It is always short in
 * `outliving` runs, because an absent owner blocks the reaping of tombstones until it is evicted.
 */
function drawEviction(random: Prng, forgetting: Forgetting): number {
  const isLong = random.below(2) === 0
  return forgetting === 'reaping' || (isLong && forgetting === 'never')
    ? 600_000
    : 20_000 + random.below(60_000)
}

/** In a third of the runs with many peers each is connected to a few of them only. */
function drawNeighbours(random: Prng, peers: number): number | undefined {
  return peers < manyPeers || random.below(3) > 0 ? undefined : 3 + random.below(3)
}

/**
 * In a third of the runs, the parts in which a large record travels are made tiny, so that two or
 * three siblings already need several parts. Real sizes would show the same, a thousand times
 * slower.
 */
function drawPartBytes(random: Prng): number | undefined {
  return random.below(3) === 0 ? 100 + random.below(400) : undefined
}

function drawNetwork(random: Prng): Partial<NetworkQuality> {
  const zeroOrBelow = (max: number): number => (random.below(2) === 0 ? 0 : random.below(max))
  return {
    lossPerMille: zeroOrBelow(80),
    duplicatePerMille: zeroOrBelow(80),
    delayMinMs: 1,
    delayMaxMs: 2 + random.below(100),
    tailPerMille: zeroOrBelow(30),
    tailMs: 5000,
    detectionMs: 100 + random.below(15_000),
    gossipLossPerMille: zeroOrBelow(1001)
  }
}

/** In half of the calm runs the ring changes, and nothing else happens. */
const movingKinds: readonly FaultKind[] = ['join', 'leave']

/** Some checks hold only in runs without crashes. */
function drawCalmKinds(random: Prng): readonly FaultKind[] {
  return random.below(2) === 0 ? calmKinds : calmKinds.filter(kind => kind !== 'crash')
}

/** In a fifth of the runs that are not calm, servers may also get new weights and zones. */
function drawRoughKinds(random: Prng): readonly FaultKind[] {
  return random.below(5) === 0 ? [...faultKinds, ...placementKinds] : faultKinds
}

function calmNetwork(random: Prng): Partial<NetworkQuality> {
  return { ...drawNetwork(random), lossPerMille: 0, duplicatePerMille: 0, tailPerMille: 0 }
}

/** The network without the faults of messages that `only` leaves out. */
export function withOnly(
  drawn: Partial<NetworkQuality>,
  only: FaultSelection | undefined
): Partial<NetworkQuality> {
  if (only === undefined) return drawn
  return {
    ...drawn,
    ...(only.includes('lost') ? {} : { lossPerMille: 0 }),
    ...(only.includes('repeated') ? {} : { duplicatePerMille: 0 }),
    ...(only.includes('late') ? {} : { tailPerMille: 0 })
  }
}

function drawPeerProfile(
  random: Prng,
  index: number,
  {
    isMixed,
    hasSkew,
    takesDamage
  }: { readonly isMixed: boolean; readonly hasSkew: boolean; readonly takesDamage: boolean }
): PeerProfile {
  const isClient = random.below(6) === 0 && !takesDamage && index > 0
  const weight = 1 + random.below(4)
  const durable = random.below(3) > 0
  return {
    ...(isMixed ? { weight: isClient ? 0 : weight, durable } : {}),
    ...(isMixed && !durable ? { settleMs: drawSettling(random.fork('settling')) } : {}),
    ...(hasSkew ? { wallSkewMs: drawSkew(random) } : {}),
    // A server's folder can be replaced by an older snapshot of it, and a browser's database
    // cannot. In a run with disk damage, every peer stores its data in a folder.
    mayRollBack: random.below(2) === 0 || takesDamage
  }
}

/**
 * Draws how long a device must be in contact before it owns anything, at first and again after an
 * eviction. It is 0 for half of them.
 */
function drawSettling(random: Prng): number {
  return random.below(2) * random.below(20_000)
}

/**
 * Draws the profile of the set that `shared-sets.ts` updates. A run with `partBytesMax` has no set,
 * because its values are limited to a few hundred bytes, which the set would outgrow. Three in four
 * of the other runs have one.
 */
function drawSet(
  random: Prng,
  { operations, thinkMs, wMin }: WorkloadProfile,
  partBytesMax: number | undefined
): Omit<SharedSetProfile, 'takenBackAfterMs'> {
  const hasSet = partBytesMax === undefined && random.below(4) > 0
  return { updates: hasSet ? Math.ceil(operations / 8) : 0, thinkMs, copiesMin: wMin }
}

function drawWorkload(
  random: Prng,
  operations: number,
  replicas: number,
  takesDamage: boolean
): WorkloadProfile {
  return {
    clients: 1 + random.below(6),
    keys: 1 + random.below(6),
    operations,
    wMin: takesDamage ? Math.min(2, replicas) : 1,
    replicas,
    thinkMs: 10 + random.below(500),
    deletesPerCent: random.fork('deletes').below(4) === 0 ? 40 : 10,
    strictPerMille: random.below(3) === 0 ? random.below(500) : 0,
    listItems: 0,
    visitors: 0,
    valueBytesMax: 0,
    timeoutMs: 5000,
    crowd: 0
  }
}

/** In a quarter of the runs some of the keys are items of a list. */
function drawList(random: Prng): number {
  return random.below(4) === 0 ? 2 + random.below(8) : 0
}

/**
 * Draws the size of a burst of writes that exceeds one peer's limit of requests, or 0 for no burst.
 * It is rare, because it costs as much as five runs. It is more frequent with a single peer, which
 * must refuse the excess writes itself.
 */
function drawBurstSize(random: Prng, peers: number): number {
  return random.below(peers === 1 ? 16 : 60) === 0 ? simulatedInFlightMax * 1.25 : 0
}
