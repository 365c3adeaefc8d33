/**
 * Keeps an action behind the work before it. Offline, Ada adds the photo of a receipt, saves a
 * report, and sends "submit". That is one write of her inbox, and it stays in the outbox until the
 * photo and the report are on the server. So every sync state counts it as unsent, and once it is
 * sent, nothing is left for her device to do. Nothing waits for an action, so no circle can form.
 */
import { removesOnlyOthers } from '../../../app/keys/removal-keys.ts'
import { awaited } from '../../../app/policy/awaited.ts'
import { textOf } from '../../support/text.ts'
import type { Run } from '../../engine/driver/run.ts'
import { within } from '../../engine/runtime/wait.ts'
import type { Entries } from './entries.ts'
import type { OutboxEntry } from './entry.ts'
import { scopesOf } from './sync-scopes.ts'
import { checkOfSent, isUnsent, unsentOf } from './unsent-entries.ts'

/** How soon a tab that is new, or has failed to answer, is asked about its parts. */
const askAgainMs = 250
/** A tab that has not answered by then is frozen, or has gone with its work. */
const silentTabMs = 1000
/**
 * How long a connected device waits for a new team. The founding may never be answered: after a
 * refusal, it shares one write with the action that waits for it.
 */
const foundingMsMax = 30_000

/** Resolves when a tab has sent the work of its parts of this kind (`device/tab-parts.ts`). */
type AskParts = (question: 'count' | { readonly sent: string }) => Promise<unknown>

/** The scopes (`sync-scopes.ts`) of the writes that were unsent when the entry `upTo` was made. */
interface EarlierScopes {
  readonly names: Set<string>
  upTo: number
}

export class WaitingActions {
  /**
   * For each unsent write of an inbox that waits for no part. Ada's page may show the state of her
   * reports alone, and she closes it at "on the server". So that state counts "submit" too.
   */
  readonly earlierScopes = new Map<OutboxEntry, EarlierScopes>()
  /** The tabs that have parts, such as files. */
  tabs: ReadonlySet<AskParts> = new Set()
  /** True while the device gives restored servers the writes that its actions may need. */
  isPaused = false
  readonly #parts: Pick<Run, 'clock' | 'connectivity'>
  readonly #entries: Entries
  readonly #send: (name: string) => void
  /** The writes whose earlier work is through. */
  readonly #free = new WeakSet<OutboxEntry>()
  /** The inboxes that wait, each with the function that makes it look again. */
  readonly #waits = new Map<string, () => void>()
  /** The kinds that each tab has yet to answer for. It gets no second question meanwhile. */
  readonly #asked = new WeakMap<AskParts, Set<string>>()
  /** The last write for which the servers had no room. */
  #unfit: OutboxEntry | undefined
  #isStopped = false

  constructor(
    parts: Pick<Run, 'clock' | 'connectivity'>,
    entries: Entries,
    send: (name: string) => void
  ) {
    this.#parts = parts
    this.#entries = entries
    this.#send = send
  }

  /** True if this write of an inbox must not be sent yet. Its key is woken when it may. */
  holdsBack(entry: OutboxEntry): boolean {
    this.#noteScopes(entry)
    if (this.isPaused) return true
    if (this.#isFree(entry) || this.#mayOvertake(entry)) return false
    if (this.#waits.has(entry.name)) return true
    if (kindsAwaitedBy(entry).length === 0 && this.#earlierWrites()()) {
      this.#free.add(entry)
      return false
    }
    void this.#freeInTurn(entry.name)
    return true
  }

  /**
   * A like must not wait for the video of the action behind it. And online, an inbox whose first
   * write were replaced again and again might never have one that is free.
   */
  mayReplace(earlier: OutboxEntry, later: OutboxEntry): boolean {
    const isFirst = this.#waitingOf(earlier.name)[0] === earlier
    if (isFirst && this.#parts.connectivity.isReaching) return false
    const kinds = kindsAwaitedBy(earlier)
    return kindsAwaitedBy(later).every(kind => kinds.includes(kind))
  }

  /** True if this is a write of an inbox that waits for a part of the app's own (`sent.ts`). */
  awaitsOwnPart(entry: OutboxEntry): boolean {
    const isOwn = (kind: string): boolean => kind !== 'file' && !kind.startsWith(awaited.founding)
    return entry.isOfInbox && !this.#isFree(entry) && kindsAwaitedBy(entry).some(isOwn)
  }

  /** An entry has moved to another stage, or has left the outbox. */
  moved(entry: OutboxEntry): void {
    if (entry.isOfInbox) this.#passOnScopes(entry)
    // After a new login, the work that was refused with it goes first again.
    if (entry.stage === 'refused') this.#free.delete(entry)
    if (this.#waits.size > 0) this.#lookAgain()
  }

  metFullServer(entry: OutboxEntry): void {
    if (entry.isOfInbox) return
    this.#unfit = entry
    for (const name of this.#waits.keys()) this.#send(name)
  }

  stop(): void {
    this.#isStopped = true
    this.#lookAgain()
  }

  #noteScopes(entry: OutboxEntry): void {
    const scopes = this.earlierScopes.get(entry) ?? { names: new Set<string>(), upTo: 0 }
    if (scopes.upTo === entry.number || kindsAwaitedBy(entry).length > 0) return
    for (const { key, number, isOfInbox } of unsentOf(this.#entries))
      if (number > scopes.upTo && !isOfInbox)
        for (const name of scopesOf({ key })) scopes.names.add(name)
    scopes.upTo = entry.number
    this.earlierScopes.set(entry, scopes)
  }

  #passOnScopes(entry: OutboxEntry): void {
    const { replacement } = entry
    const scopes = this.earlierScopes.get(entry)
    if (scopes === undefined || isUnsent(this.#entries, entry)) return
    this.earlierScopes.delete(entry)
    if (replacement !== undefined) this.earlierScopes.set(replacement, scopes)
  }

  #lookAgain(): void {
    for (const look of this.#waits.values()) look()
  }

  /** A write that has been sent before was free then, perhaps in an earlier run. */
  #isFree(entry: OutboxEntry): boolean {
    return entry.mayBeStoredElsewhere || this.#free.has(entry)
  }

  /** Ada's edit waits for space, and her removal of the member who fills the server must not. */
  #mayOvertake({ key, value }: OutboxEntry): boolean {
    const isFull = this.#unfit !== undefined && isUnsent(this.#entries, this.#unfit)
    return isFull && removesOnlyOthers(key, value)
  }

  #waitingOf(name: string): readonly OutboxEntry[] {
    return this.#entries.of(name).filter(({ stage }) => stage === 'waiting')
  }

  #earlierWrites(): () => boolean {
    return checkOfSent(this.#entries, ({ isOfInbox }) => !isOfInbox)
  }

  async #freeInTurn(name: string): Promise<void> {
    this.#waits.set(name, () => undefined)
    while (!this.#isStopped) {
      const waiting = this.#waitingOf(name).filter(entry => !this.#isFree(entry))
      if (waiting[0] === undefined) break
      const kinds = kindsAwaitedBy(waiting[0])
      for (const kind of kinds)
        await (kind.startsWith(awaited.inTab)
          ? this.#tabsSent(name, kind)
          : this.#partSent(name, kind))
      const areSent = this.#earlierWrites()
      while (!areSent() && !this.#isStopped)
        await new Promise<void>(look => this.#waits.set(name, look))
      if (this.#isStopped) break
      for (const entry of waiting)
        if (kindsAwaitedBy(entry).every(kind => kinds.includes(kind))) this.#free.add(entry)
      this.#send(name)
    }
    this.#waits.delete(name)
  }

  /** All tabs share the work of a part, so the first answer counts, and a frozen tab does no harm. */
  async #partSent(name: string, kind: string): Promise<void> {
    const { clock, connectivity } = this.#parts
    const answer = { isSent: false }
    const waitMsMax = kind.startsWith(awaited.founding) ? foundingMsMax : Infinity
    let sinceMs = clock.monotonicMs()
    while (!answer.isSent && !this.#isStopped) {
      if (!connectivity.isReaching) sinceMs = clock.monotonicMs()
      if (clock.monotonicMs() - sinceMs >= waitMsMax) return
      for (const ask of this.tabs) {
        const asked = this.#asked.get(ask) ?? new Set<string>()
        if (asked.has(kind)) continue
        this.#asked.set(ask, asked.add(kind))
        ask({ sent: kind }).then(
          () => {
            asked.delete(kind)
            answer.isSent = true
            this.#lookAgain()
          },
          () => asked.delete(kind)
        )
      }
      await within(clock, askAgainMs, look => this.#waits.set(name, look))
    }
  }

  /** Any one tab may have this work, and it ends with that tab. So each that runs must answer. */
  async #tabsSent(name: string, kind: string): Promise<void> {
    const { clock } = this.#parts
    const [asked, busy] = [new Set<AskParts>(), new Set<AskParts>()]
    const askTab = async (ask: AskParts): Promise<void> => {
      asked.add(ask)
      await ask('count')
      busy.add(ask)
      await ask({ sent: kind }).finally(() => busy.delete(ask))
      this.#lookAgain()
    }
    const untilMs = clock.monotonicMs() + silentTabMs
    while (!this.#isStopped) {
      for (const ask of this.tabs) if (!asked.has(ask)) askTab(ask).catch(() => undefined)
      await within(clock, askAgainMs, look => this.#waits.set(name, look))
      if (clock.monotonicMs() >= untilMs && ![...busy].some(ask => this.tabs.has(ask))) return
    }
  }
}

/** The kinds of parts that the actions of an inbox name in `waitsFor` (`app/actions/stored.ts`). */
function kindsAwaitedBy({ value }: OutboxEntry): readonly string[] {
  const text = (value && textOf(value)) ?? ''
  if (!text.includes('"waitsFor"')) return []
  try {
    const actions = JSON.parse(text) as readonly { readonly waitsFor?: unknown }[]
    const kinds = actions.flatMap(({ waitsFor }) => waitsFor)
    return [...new Set(kinds.filter(kind => typeof kind === 'string'))]
  } catch {
    // A changed page has written something else, which no back end takes for an action.
    return []
  }
}
