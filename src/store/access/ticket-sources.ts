/** The `ticket` functions that a peer can ask: its own, and those of the tabs that share it. */
import type { TicketSource } from '../api/access.ts'

export class TicketSources {
  /** The id of the tab that runs the peer. */
  readonly ownTab: string
  readonly #functions = new Map<string, TicketSource>()
  readonly #text: string

  constructor(own: string | TicketSource | undefined, ownTab = '') {
    this.ownTab = ownTab
    this.#text = typeof own === 'string' ? own : ''
    if (typeof own === 'function') this.#functions.set(ownTab, own)
  }

  get hasFunction(): boolean {
    return this.#functions.size > 0
  }

  /** The tabs to ask. A ticket text never gets newer, so it counts only without any function. */
  get tabs(): readonly string[] {
    return this.hasFunction ? [...this.#functions.keys()] : [this.ownTab]
  }

  of(tab: string): TicketSource {
    return this.#functions.get(tab) ?? (() => this.#text)
  }

  /** Returns a function that takes the source away again. */
  add(tab: string, source: TicketSource): () => void {
    if (tab !== this.ownTab) this.#functions.set(tab, source)
    // A tab that has connected again may have added its next source by then.
    return () => void (this.#functions.get(tab) === source && this.#functions.delete(tab))
  }
}
