/**
 * Shares capacity among holders: each may hold as much as is still free (the dynamic threshold of
 * shared switch buffers, Choudhury and Hahne 1998). A single holder gets half, and a newcomer gets
 * a share however much the others ask for.
 */
import { Counts } from './containers/counts.ts'
export class FairShare<Holder> {
  readonly #held = new Counts<Holder>()
  #total = 0

  /** True while `holder` may take more of the total capacity `max`. */
  hasCapacity(holder: Holder, max: number): boolean {
    return this.heldBy(holder) < max - this.#total
  }

  heldBy(holder: Holder): number {
    return this.#held.get(holder) ?? 0
  }

  take(holder: Holder, amount: number): void {
    this.#held.add(holder, amount)
    this.#total += amount
  }

  giveBack(holder: Holder, amount: number): void {
    this.take(holder, -amount)
  }
}
