/** The cluster of a story, drawn from its seed. */
import { tombstoneGraceMsDefault } from '../../../src/dynamo/core/limits.ts'
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import type { ClusterOptions } from '../../../src/simulation/cluster/cluster.ts'
import type { PeerProfile } from '../../../src/simulation/cluster/peer-dependencies.ts'

export interface Setting extends ClusterOptions {
  readonly peers: number
  readonly replicas: number
  readonly tombstoneGraceMs: number
  /**
   * True if peers have no room for graves, as if they ran an earlier release. A peer that returns
   * then discards its copies.
   */
  readonly forgetsGraves: boolean
  profile(index: number): PeerProfile
  /** A peer's profile after its operator has reconfigured it. */
  changedProfile(random: Prng): PeerProfile
}

/** Grace periods that outages can exceed, and the default, which none reaches. */
const gracesMs = [120_000, 120_000, 300_000, tombstoneGraceMsDefault]

export function drawSetting(random: Prng): Setting {
  const draw = <Item>(items: readonly [Item, ...Item[]]): Item =>
    items[random.below(items.length)] ?? items[0]
  const peers = draw([3, 4, 5, 5, 6, 7, 11])
  const tabs = draw(['none', 'none', 'some', 'some', 'all'] as const)
  const zones = draw([0, 0, 3])
  const isDurable = (index: number): boolean =>
    tabs === 'none' || (tabs === 'some' && index % 3 !== 1)
  const zoneOf = (number: number): Pick<PeerProfile, 'zone'> =>
    zones === 0 ? {} : { zone: `zone ${number % (zones + 1)}` }
  const forgetsGraves = random.fork('graves').below(6) === 0
  const graves = forgetsGraves ? { gravesBytesMax: 0 } : {}
  return {
    peers,
    forgetsGraves,
    replicas: peers > 3 ? draw([2, 3, 3, 3, 3, 3]) : 3,
    partitions: draw([8, 16, 64]),
    tombstoneGraceMs: gracesMs[random.below(gracesMs.length)] ?? tombstoneGraceMsDefault,
    evictAfterMs: draw([20_000, 60_000, 600_000]),
    // Some values are then large ones, which travel in parts.
    ...draw([{}, {}, { partBytesMax: 256 }]),
    network: draw([false, false, true]) ? drawBadNetwork(random) : {},
    trace: false,
    profile: index => ({
      ...graves,
      durable: isDurable(index),
      weight: 1 + ((index * 3) % 4),
      ...zoneOf(index % 3)
    }),
    changedProfile: changes => ({
      ...graves,
      durable: changes.below(2) === 0,
      weight: 1 + changes.below(8),
      ...zoneOf(changes.below(4))
    })
  }
}

function drawBadNetwork(random: Prng): NonNullable<ClusterOptions['network']> {
  return {
    lossPerMille: random.below(40),
    duplicatePerMille: random.below(40),
    tailPerMille: random.below(20),
    tailMs: 5000,
    delayMaxMs: 2 + random.below(100),
    detectionMs: 100 + random.below(15_000)
  }
}

/** One line for whoever reads the story. */
export function describeSetting({
  peers,
  replicas,
  tombstoneGraceMs,
  evictAfterMs = 0,
  network,
  profile,
  forgetsGraves
}: Setting): string {
  const tabs = Array.from({ length: peers }, (_, index) => profile(index)).filter(
    ({ durable }) => durable === false
  ).length
  const graceText = `deletes remembered for ${tombstoneGraceMs / 1000} s${forgetsGraves ? ' and without graves' : ''}`
  const loss =
    network?.lossPerMille === undefined ? '' : `, ${network.lossPerMille} of 1000 messages lost`
  return `${peers} peers, ${tabs} of them tabs, N=${replicas}, ${graceText}, tabs evicted after ${evictAfterMs / 1000} s${loss}`
}
