/**
 * Weight correction for rendezvous hashing with N owners. A heavy peer's distances are multiplied
 * by a factor below 1, its *head start*, so that its load follows its weight.
 *
 * Each partition ranks the peers by a pseudo-random *distance*, and prefers the nearest as its
 * owners. A peer gets one try at a short distance, a *token*, for each unit of its weight
 * (`token.ts`). So a peer of weight 4 is the nearest four times as often as a peer of weight 1. But
 * a partition needs N distinct peers, and the first cannot be chosen again. So beside twelve peers
 * of weight 1, the heavy peer would be among a partition's three owners only three times as often
 * as each of them, and not four times.
 *
 * The loss is estimated as in the coupon collector's problem. Think of a peer as making random
 * *draws* from the Q partitions, where a draw is wasted if it hits a partition that the peer owns
 * already. Getting m partitions then takes Q/Q + Q/(Q-1) + ... + Q/(Q-m+1) draws. A partition's N
 * owners fill N *places*, from the nearest on. No draw is wasted for the first place, since nobody
 * owns the partition yet, so the estimate applies only to the other places. A heavy peer needs a
 * large m, and so wastes more draws. Its head start compensates for those.
 *
 * The lightest peers get no head start, so rings of equal peers are unaffected. Nor does a peer
 * that shares its *zone* (failure domain) with others. A partition takes its owners from different
 * zones, so such a peer competes within its zone for a single place, and for one place the tokens
 * alone are fair.
 */
import { proportionalShares } from './proportional-shares.ts'

/** Input of the head start calculation; one entry per peer in each list. */
export interface HeadStartInput {
  readonly partitions: number
  /** Owners that each partition gets. */
  readonly owners: number
  readonly weights: readonly number[]
  /** Index of each peer's zone. */
  readonly zones: readonly number[]
}

/**
 * Fixed-point scales: `SCALE` for head starts, and `PRECISION` for draws. With them, all products
 * stay exact integers.
 */
const SCALE = 2 ** 12
const PRECISION = 2 ** 26

/**
 * What each peer's distances are multiplied by: 1, or less for a heavy peer; a whole number of
 * 4,096ths.
 */
export function headStarts({ partitions, owners, weights, zones }: HeadStartInput): number[] {
  const lightest = Math.min(...weights)
  if (weights.every(weight => weight === lightest)) return weights.map(() => 1)
  const maxima = weights.map(() => partitions)
  const shares = proportionalShares(partitions * owners, weights, maxima)
  const drawsNeeded = shares.map(share => draws(Math.max(1, share), partitions, owners))
  const drawsOfLightest = drawsNeeded[weights.indexOf(lightest)] as number
  const isAlone = aloneInZone(zones)
  return weights.map((weight, peer) => {
    if (weight === lightest || !isAlone(peer)) return 1
    // The head start is the draws that the lightest peer needs for each unit of its weight, divided
    // by the same figure for this peer.
    const scaled = (SCALE * weight * drawsOfLightest) / (lightest * (drawsNeeded[peer] as number))
    return Math.min(SCALE, Math.floor(scaled)) / SCALE
  })
}

/**
 * Relative number of draws needed for `share` partitions: one for each first place, and
 * increasingly more for the other places.
 */
function draws(share: number, partitions: number, owners: number): number {
  let others = 0
  for (let left = partitions; left > partitions - share; left--)
    others += Math.floor(PRECISION / left)
  return share * (PRECISION / partitions) + (owners - 1) * others
}

/** Returns a test for whether a peer is alone in its zone. */
function aloneInZone(zones: readonly number[]): (peer: number) => boolean {
  const sizes: number[] = []
  for (const zone of zones) sizes[zone] = (sizes[zone] ?? 0) + 1
  return peer => sizes[zones[peer] as number] === 1
}
