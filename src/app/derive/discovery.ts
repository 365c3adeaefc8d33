/**
 * Polls for new lists that a materialized view must follow. A new team shows in the change feed of
 * the list of all teams. But nothing announces a user's private list, or a subscope such as
 * `2027-03` within a team, so those are found by listing the names of the stored lists.
 *
 * A *target* is an output list of the view, and a *source* is an input list. `lists.target` and
 * `lists.source` begin to follow one.
 */
import { backoffMs } from '../../dynamo/core/backoff.ts'
import type { Dependencies } from './reconciler.ts'

const pollMs = { firstMs: 2000, longestMs: 600_000 }
/**
 * After a poll, the task rests 49 times as long as the poll took, so polling takes about a fiftieth
 * of the time.
 */
const restFactor = 49

export class Discovery {
  readonly #dependencies: Dependencies

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  async findAll(): Promise<void> {
    await this.#findTargets()
    await this.#findSubscopes()
  }

  poll(): void {
    const { view } = this.#dependencies
    // Polling for targets is only a safeguard. A back end follows a user's private list as soon as
    // it writes a row to it. But say that back end A writes the first row of Ada's list, and then
    // crashes. Back end B learns of that list, and checks its row, only by a poll. A is most likely
    // to die during a deploy, when B has just started to replace it. So B polls often at first, and
    // then ever more slowly.
    if (view.listTargets !== undefined) this.#poll(() => this.#findTargets(), 'ever slower')
    if (view.listSubscopes !== undefined) this.#poll(() => this.#findSubscopes(), 'steady')
  }

  #poll(find: () => Promise<void>, pace: 'steady' | 'ever slower'): void {
    const { lifetime } = this.#dependencies
    lifetime.spawn(async () => {
      for (let round = 1, restMs = 0; ; round++) {
        await lifetime.sleep(Math.max(restMs, backoffMs(pace === 'steady' ? 1 : round, pollMs)))
        const beganMs = lifetime.environment.monotonicMs()
        await lifetime.retrying(find)
        restMs = Math.min((lifetime.environment.monotonicMs() - beganMs) * restFactor, 60_000)
      }
    })
  }

  async #findTargets(): Promise<void> {
    const { lifetime, view, lists } = this.#dependencies
    for await (const scope of view.listTargets?.(lifetime.signal) ?? []) lists.target(scope)
  }

  async #findSubscopes(): Promise<void> {
    const { lifetime, view, lists } = this.#dependencies
    await lists.scopesKnown()
    for await (const path of view.listSubscopes?.(lifetime.signal) ?? []) lists.source(path)
  }
}
