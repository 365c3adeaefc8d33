/**
 * Proportional division with a minimum and a maximum per share. Integers only, so that all peers
 * get the same result.
 */

/**
 * Divides `total` in proportion to `weights`, rounded down. Shares outside their bounds are
 * clamped, and the others divide the rest. As in CSS flexbox, the side with the larger total
 * violation is clamped first, so that minima and maxima do not work against each other.
 */
export function proportionalShares(
  total: number,
  weights: readonly number[],
  maxima: readonly number[],
  minima: readonly number[] = weights.map(() => 0)
): number[] {
  // -1 marks a share that is not clamped yet.
  const fixed = weights.map(() => -1)
  let rest = total
  for (;;) {
    const openWeight = weights.reduce(
      (sum, weight, taker) => (at(fixed, taker) < 0 ? sum + weight : sum),
      0
    )
    if (openWeight === 0)
      return fixed.map((share, taker) => (share < 0 ? at(minima, taker) : share))
    const takers = fixed.map((_, taker) => taker).filter(taker => at(fixed, taker) < 0)
    const over = (taker: number): number =>
      at(weights, taker) * rest - at(maxima, taker) * openWeight
    const under = (taker: number): number =>
      at(minima, taker) * openWeight - at(weights, taker) * rest
    const excess = takers.reduce((sum, taker) => sum + Math.max(0, over(taker)), 0)
    const shortfall = takers.reduce((sum, taker) => sum + Math.max(0, under(taker)), 0)
    const clampsToMinima = shortfall > excess
    const bounds = clampsToMinima ? minima : maxima
    const clamped = takers.filter(taker => (clampsToMinima ? under(taker) > 0 : over(taker) >= 0))
    if (clamped.length === 0)
      return fixed.map((share, taker) =>
        share < 0 ? Math.floor((at(weights, taker) * rest) / openWeight) : share
      )
    for (const taker of clamped) {
      fixed[taker] = at(bounds, taker)
      rest = Math.max(0, rest - at(bounds, taker))
    }
  }
}

function at(numbers: readonly number[], index: number): number {
  return numbers[index] as number
}
