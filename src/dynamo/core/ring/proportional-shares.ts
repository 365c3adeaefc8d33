/**
 * Divides a total in proportion to weights, with a minimum and a maximum for each share.
 * `capacity.ts` and `head-start.ts` use it to divide the ring's load among the peers. The shares
 * are integers, so that all peers compute the same result.
 *
 * For example, Ada has weight 3 and Ben has weight 1, so they divide 100 as 75 and 25. If Ada's
 * maximum is 60, she gets 60, and Ben gets the other 40.
 */

/**
 * Divides `total` in proportion to `weights`, rounded down. Shares outside their bounds are
 * clamped, and the others divide the rest. Some shares may be above their maxima while others are
 * below their minima, and clamping either kind changes what is left for the other. So each round,
 * as in CSS flexbox, clamps only the kind that misses its bounds by more in total.
 */
export function proportionalShares(
  total: number,
  weights: readonly number[],
  maxima: readonly number[],
  minima: readonly number[] = weights.map(() => 0)
): number[] {
  // A share that has been clamped is fixed at its bound. The others are *open*.
  const fixed = weights.map((): number | undefined => undefined)
  let rest = total
  for (;;) {
    const open = fixed.map((_, index) => index).filter(index => fixed[index] === undefined)
    const openWeight = open.reduce((sum, index) => sum + at(weights, index), 0)
    if (openWeight === 0) return fixed.map((share, index) => share ?? at(minima, index))
    // By how much an open share violates a bound, multiplied by `openWeight` to stay an integer.
    const over = (index: number): number =>
      at(weights, index) * rest - at(maxima, index) * openWeight
    const under = (index: number): number =>
      at(minima, index) * openWeight - at(weights, index) * rest
    const excess = open.reduce((sum, index) => sum + Math.max(0, over(index)), 0)
    const shortfall = open.reduce((sum, index) => sum + Math.max(0, under(index)), 0)
    const clampsToMinima = shortfall > excess
    const bounds = clampsToMinima ? minima : maxima
    const clamped = open.filter(index => (clampsToMinima ? under(index) > 0 : over(index) >= 0))
    if (clamped.length === 0)
      return fixed.map(
        (share, index) => share ?? Math.floor((at(weights, index) * rest) / openWeight)
      )
    for (const index of clamped) {
      fixed[index] = at(bounds, index)
      rest = Math.max(0, rest - at(bounds, index))
    }
  }
}

function at(numbers: readonly number[], index: number): number {
  return numbers[index] as number
}
