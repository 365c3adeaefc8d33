/**
 * The sources of a peer's *ticket*, its signed access token, and how the peer asks them.
 *
 * The option `ticket` is a text, or a function that fetches one. When several tabs share a peer,
 * each tab brings its own function, and their tickets may differ: Ada may be signed in in one tab
 * and not in another. `askTabs` collects the tabs' answers, and its caller then adopts the best
 * ticket among them.
 */
import type { TicketSource } from '../../api/access.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import { within } from '../../support/wait.ts'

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

  /**
   * The tabs to ask, which are those with a function. If none has one, the own tab is asked for its
   * fixed text. That is the last resort, because a text cannot be renewed.
   */
  get tabs(): readonly string[] {
    return this.hasFunction ? [...this.#functions.keys()] : [this.ownTab]
  }

  of(tab: string): TicketSource {
    return this.#functions.get(tab) ?? (() => this.#text)
  }

  /** Returns a function that takes the source away again. */
  add(tab: string, source: TicketSource): () => void {
    if (tab !== this.ownTab) this.#functions.set(tab, source)
    // If the tab has connected again by then and added a new source, that new source must stay.
    return () => {
      if (this.#functions.get(tab) === source) this.#functions.delete(tab)
    }
  }
}

/** How long the first tab is waited for before the other tabs are asked too. */
const firstAloneMs = 1000
/** After the first acceptable answer, how long slower tabs may take to bring a better ticket. */
const betterWaitMs = 2000

interface Round<Answer> {
  readonly clock: Clock
  readonly sources: Pick<TicketSources, 'tabs'>
  /** Never rejects. */
  ask(tab: string): Promise<Answer>
  /** True if the peer has adopted a ticket in some other way meanwhile, which ends the round. */
  isOver(): boolean
  /** True if this answer is good enough to wait only `betterWaitMs` longer for the others. */
  isAcceptable(tab: string, answer: Answer): boolean
}

/**
 * A hedged request. It asks `firstTab` alone until that tab answers, or `firstAloneMs` has passed.
 * Then it asks all other tabs at once, also those that open meanwhile. It resolves when all have
 * answered, when the round is over, or about `betterWaitMs` after the first acceptable answer.
 *
 * The answers are put into `answers`. A tab that has an answer there already is not asked.
 */
export async function askTabs<Answer>(
  round: Round<Answer>,
  firstTab: string,
  answers: Map<string, Answer>
): Promise<void> {
  const { clock, sources } = round
  const asked = new Set(answers.keys())
  // There is no deadline until the first acceptable answer, which leaves `betterWaitMs` for others.
  let untilMs = Infinity
  let wake = (): void => undefined
  const ask = async (tab: string): Promise<void> => {
    asked.add(tab)
    const answer = await round.ask(tab)
    answers.set(tab, answer)
    if (round.isAcceptable(tab, answer))
      untilMs = Math.min(untilMs, clock.monotonicMs() + betterWaitMs)
    wake()
  }
  const nextAnswer = (): Promise<void> => within(clock, firstAloneMs, done => (wake = done))
  if (!asked.has(firstTab)) void ask(firstTab)
  do {
    if (asked.size > answers.size) await nextAnswer()
    if (round.isOver()) return
    for (const tab of sources.tabs) if (!asked.has(tab)) void ask(tab)
  } while (asked.size > answers.size && clock.monotonicMs() < untilMs)
}
