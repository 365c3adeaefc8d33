/**
 * Computes each peer's *capacity*, which is how many partitions it may own: its share of all
 * replicas, plus some slack.
 *
 * A peer's share is in proportion to its weight. Nobody can own more than every partition, so what
 * a heavy peer cannot take goes to the others. Two goals then adjust the shares:
 *
 * - Each partition should have some durable owners. So if Ada and Ben are the only servers among
 *   many tabs, they need capacity for all those copies, whatever their weights are.
 * - A partition's owners should be in different *zones* (failure domains). So a zone that should
 *   hold every partition needs capacity for that, and no zone gets capacity that it could only use
 *   by holding a partition twice. This adjustment gives no peer more than 1.67 times its share.
 *
 * The slack makes changes cheap. With exact shares every peer is full, so when one joins or leaves,
 * replicas are pushed from peer to peer among those that have nothing to do with the change. With
 * some slack, nearly all moves go to or from the peer that came or went.
 *
 * A *replica* is here one peer's copy of one partition. `proportionalShares(total, weights, maxima,
 * minima)` divides a total by weight, within each one's bounds. `zones.of` has each peer's zone,
 * and `zones.complete` the zones that should hold every partition.
 */

import { proportionalShares } from './proportional-shares.ts'
import type { Zones } from './zones.ts'

/** Shares are counted in 16ths of a replica, so that all products stay exact integers. */
const UNIT = 16
/** However small the share, a peer has capacity for this many replicas more. */
const SLACK_MIN = 3

/**
 * How far a peer's capacity may exceed its share, in thousandths. `npm run bench -- claim` shows
 * what other choices would cost.
 */
export interface CapacityBounds {
  /**
   * The usual slack. It keeps a peer within 1.07 times its share, if that share is at least 48
   * replicas. For a smaller share, `SLACK_MIN` allows more.
   */
  readonly slackPerMille: number
  /**
   * Slack when there are more zones than a partition needs and zones are large. Which peers a
   * partition prefers then depends on the sizes of all zones, and tight capacities would turn many
   * partitions away from those peers. With less slack, a newcomer in one of four zones would move
   * up to 1.5 times the fewest possible copies, instead of 1.1 times.
   */
  readonly zoneSlackPerMille: number
  /**
   * Takes the place of `zoneSlackPerMille` when there are fewer zones than a partition has owners.
   * It is lower, so that a peer that is alone in its zone does not get every partition.
   */
  readonly fewZonesSlackPerMille: number
  /**
   * The least slack of a durable peer in a ring that also has tabs. The durable peers must hold the
   * durable copies of all partitions. With less slack, each tab that joins would push copies around
   * among them, and move up to 1.6 times the fewest possible copies.
   */
  readonly durableSlackPerMille: number
  /**
   * The upper bound of a peer's capacity, in thousandths of its share. Unlike the slacks, it
   * includes the share itself. The peers of a small zone get more than their shares, so that the
   * zone can hold every partition, but only up to this bound.
   */
  readonly stretchPerMille: number
}

/** The bounds of every ring. Changing one changes rings: see `RING_FUNCTION` in `ring.ts`. */
export const capacityBounds: CapacityBounds = {
  slackPerMille: 65,
  zoneSlackPerMille: 350,
  fewZonesSlackPerMille: 300,
  durableSlackPerMille: 200,
  stretchPerMille: 1670
}

/** Input of the capacity calculation; one entry per peer in each list. */
export interface CapacityInput {
  readonly partitions: number
  /** How many owners each partition gets. That is N, or the number of peers if that is smaller. */
  readonly owners: number
  /**
   * How many durable owners each partition gets. That is the configured number, or the number of
   * durable peers if that is smaller.
   */
  readonly durableOwners: number
  readonly weights: readonly number[]
  readonly durable: readonly boolean[]
  readonly zones: Zones
}

/** The most partitions that each peer may own; in sum enough for every partition's owners. */
export function capacities(
  input: CapacityInput,
  bounds: CapacityBounds = capacityBounds
): number[] {
  const { partitions, owners, weights, zones } = input
  const fullShare = partitions * UNIT
  // `fair` follows the weights alone, and sets each peer's upper bound in `maxima`. The shares are
  // then raised to what durable peers need (`reserved`), fitted to the zones, and given their
  // slack.
  const fair = proportionalShares(
    owners * fullShare,
    weights,
    weights.map(() => fullShare)
  )
  const durableMinima = durableShares(input)
  const maxima = fair.map((share, peer) =>
    shareMaxOf(Math.max(share, at(durableMinima, peer)), fullShare, bounds)
  )
  const reserved = reservedShares(input, durableMinima, maxima)
  const shares = proportionalShares(
    owners * fullShare,
    weights,
    weights.map(() => fullShare),
    reserved
  )
  const zoned = zonedShares({ zones, fullShare, owners, shares, maxima, minima: reserved })
  const slack = slackPerMille(input, zoned, bounds)
  return zoned.map((share, peer) => {
    const perMille = at(reserved, peer) > 0 ? Math.max(slack, bounds.durableSlackPerMille) : slack
    const headroom = Math.max(Math.floor((share * perMille) / 1000), SLACK_MIN * UNIT)
    return Math.floor(Math.min(share + headroom, at(maxima, peer)) / UNIT)
  })
}

/**
 * The shares that durable peers need to give every partition its durable owners; none if all peers
 * are durable.
 */
function durableShares({ partitions, durableOwners, weights, durable }: CapacityInput): number[] {
  const fullShare = partitions * UNIT
  const needed = durable.includes(false) ? durableOwners * fullShare : 0
  return proportionalShares(
    needed,
    weights,
    durable.map(isDurable => (isDurable ? fullShare : 0))
  )
}

/**
 * Adjusts the result of `durableShares`, so that a partition's durable owners can be in different
 * zones. If the zones with durable peers are no more than the durable owners of a partition, each
 * of those zones should hold every partition.
 */
function reservedShares(
  { partitions, durableOwners, durable, zones }: CapacityInput,
  shares: readonly number[],
  maxima: readonly number[]
): number[] {
  const durableZones = new Set(zones.of.filter((_, peer) => durable[peer]))
  return zonedShares({
    zones: {
      of: zones.of,
      complete: durableZones.size <= durableOwners ? durableZones : new Set()
    },
    fullShare: partitions * UNIT,
    owners: durableOwners,
    shares,
    maxima: maxima.map((share, peer) => (durable[peer] === true ? share : 0)),
    minima: shares.map(() => 0)
  })
}

/** The most that a peer may own, however small its zone is. */
function shareMaxOf(share: number, fullShare: number, { stretchPerMille }: CapacityBounds): number {
  const roundedUp = share + 1
  return Math.min(
    Math.max(Math.floor((roundedUp * stretchPerMille) / 1000), share + SLACK_MIN * UNIT),
    fullShare
  )
}

/**
 * Returns the slack in thousandths. It depends on the largest zone that has several peers. While
 * that zone's share is below a quarter of what a zone can hold, the usual slack applies. From three
 * quarters on, the larger slack for zones applies. In between, the slack grows linearly.
 */
function slackPerMille(
  { zones, partitions, owners }: CapacityInput,
  shares: readonly number[],
  bounds: CapacityBounds
): number {
  const sizes = zoneSizes(zones)
  const copies = Math.ceil(owners / sizes.length)
  // `copies` is the most owners of a partition that one zone needs to have. If every zone must have
  // that many, partitions have no choice among zones, and the usual slack is enough.
  if (sizes.length * copies <= owners) return bounds.slackPerMille
  const largest = Math.max(0, ...zoneTotals(zones, shares).filter((_, zone) => at(sizes, zone) > 1))
  const usable = copies * partitions * UNIT
  const zoneSlack = sizes.length < owners ? bounds.fewZonesSlackPerMille : bounds.zoneSlackPerMille
  const extraMax = zoneSlack - bounds.slackPerMille
  const extra = Math.floor((extraMax * (4 * largest - usable)) / (2 * usable))
  return bounds.slackPerMille + Math.min(extraMax, Math.max(0, extra))
}

/** Input of the zone adjustment; one entry per peer in each list. */
interface ZoneInput {
  readonly zones: Zones
  /** The share of a peer that owns every partition. */
  readonly fullShare: number
  /** Owners of each partition that the shares are for. */
  readonly owners: number
  readonly shares: readonly number[]
  readonly maxima: readonly number[]
  readonly minima: readonly number[]
}

/**
 * Moves shares between zones, so that the owners of each partition can be spread over the zones.
 *
 * Say that N is 3, and there are three zones, of which one has half of the total weight. By weight,
 * that zone would hold 1.5 copies of each partition, and the others 0.75 each. This gives each zone
 * one copy of each partition. But no peer may exceed its maximum, so whatever a small zone cannot
 * take stays with the other zones.
 */
function zonedShares(input: ZoneInput): number[] {
  const { zones, fullShare, owners, shares, maxima, minima } = input
  const wanted = zoneTotals(zones, shares)
  const possible = zoneTotals(zones, maxima)
  const reserved = zoneTotals(zones, minima)
  const copies = Math.ceil(owners / Math.max(1, wanted.filter(total => total > 0).length))
  // `copies` is the most owners of one partition that a zone needs to have. Each zone's total gets
  // two bounds. `required` is enough to hold every partition once, if the zone should do that.
  // `usable` is enough to hold every partition `copies` times. Neither exceeds what the zone's
  // peers can take (`possible`).
  const required = possible.map((total, zone) =>
    zones.complete.has(zone) ? Math.min(total, fullShare) : 0
  )
  const usable = possible.map(total => Math.min(total, copies * fullShare))
  const lowest = required.map((total, zone) => Math.max(total, at(reserved, zone)))
  const highest = usable.map((total, zone) => Math.max(total, at(reserved, zone)))
  // The total is first divided within those bounds. What does not fit then goes wherever there is
  // room.
  const withinBounds = proportionalShares(sum(shares), wanted, highest, lowest)
  return dividedInZones(input, proportionalShares(sum(shares), wanted, possible, withinBounds))
}

/** Divides the total of each zone among its peers. */
function dividedInZones(
  { zones, shares, maxima, minima }: ZoneInput,
  totals: readonly number[]
): number[] {
  const peersOf = totals.map((): number[] => [])
  for (const [peer, zone] of zones.of.entries()) (peersOf[zone] as number[]).push(peer)
  const divided = [...shares]
  for (const [zone, peers] of peersOf.entries()) {
    const weights = peers.map(peer => at(shares, peer))
    const zoneMaxima = peers.map(peer => at(maxima, peer))
    const zoneMinima = peers.map(peer => at(minima, peer))
    const zoneShares = proportionalShares(at(totals, zone), weights, zoneMaxima, zoneMinima)
    for (const [index, share] of zoneShares.entries()) {
      divided[peers[index] as number] = Math.max(share, at(zoneMinima, index))
    }
  }
  return divided
}

function zoneSizes(zones: Zones): number[] {
  return zoneTotals(
    zones,
    zones.of.map(() => 1)
  )
}

function zoneTotals(zones: Zones, shares: readonly number[]): number[] {
  const totals: number[] = []
  for (const [peer, zone] of zones.of.entries())
    totals[zone] = (totals[zone] ?? 0) + at(shares, peer)
  return totals
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0)
}

function at(numbers: readonly number[], index: number): number {
  return numbers[index] as number
}
