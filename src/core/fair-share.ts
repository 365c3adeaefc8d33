/**
 * Shares capacity among holders: each may hold as much as is still free (the dynamic threshold of shared switch buffers, Choudhury and
 * Hahne 1998). A single holder gets half, and a newcomer finds room however much the others ask for.
 */
export class FairShare<Holder> {
  readonly #held = new Map<Holder, number>()
  #total = 0

  /** True while `holder` may take more of the total capacity `max`. */
  hasRoom(holder: Holder, max: number): boolean {
    return (this.#held.get(holder) ?? 0) < max - this.#total
  }

  take(holder: Holder, amount: number): void {
    const held = (this.#held.get(holder) ?? 0) + amount
    if (held > 0) this.#held.set(holder, held)
    else this.#held.delete(holder)
    this.#total += amount
  }

  giveBack(holder: Holder, amount: number): void {
    this.take(holder, -amount)
  }
}
