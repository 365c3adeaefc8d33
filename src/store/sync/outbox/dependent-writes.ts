/**
 * A write barrier: a *dependent write* is sent only after all work before it. Offline, Ada adds the
 * photo of a receipt, saves a report, and presses "submit". That last write stays in the outbox
 * until the photo and the report are on the server. So the server never sees "submit" without them,
 * and her page shows "submit" as unsent until all three have arrived. Ordinary writes never wait
 * for a dependent one, so no cycle can form.
 *
 * This class belongs to the *outbox*, the device's queue of unsent writes, where a write is an
 * *entry* and its `name` is its key as a string. The sender asks `holdsBack` before it sends a
 * dependent write. The app framework says which writes are dependent, and what their *dependencies*
 * are, such as "the files are uploaded" (`store/extension/policy.ts`).
 *
 * A dependent write waits for two things: the earlier ordinary writes in the outbox, and its
 * dependencies. The work of a dependency is done outside the outbox, by a *part*, which is a
 * component of a tab such as its file queue. A write is *released* once all that it waits for has
 * reached the server, or is refused.
 *
 * If a line of Ada's report is refused, "submit" must not run on the other lines. Holding it back
 * would block all her later actions, also one that cures the refusal. So it is sent with a mark, for
 * which a back end refuses it (`#markAfter`). The same holds if the upload of her photo is refused.
 */
import type { Dependency, RefusedUpload } from '../../extension/policy.ts'
import type { Run } from '../../engine/driver/run.ts'
import { within } from '../../support/wait.ts'
import type { Entries } from './entries.ts'
import type { OutboxEntry } from './entry.ts'
import { scopesOf } from './sync-scopes.ts'
import { checkOfSent, isUnsent, unsentOf } from './unsent-entries.ts'

/** How soon a tab that is new, or has failed to answer, is asked about its parts. */
const askAgainMs = 250
/** A tab that has not answered by then is frozen, or has gone with its work. */
const silentTabMs = 1000

/**
 * Asks one tab about its parts (`device/tab-parts.ts`). `{ sent }` resolves when the tab has done
 * the work of that dependency. `'count'` is used here only to learn that the tab is responsive.
 */
type AskParts = (
  question: 'count' | { readonly sent: Dependency }
) => Promise<
  readonly { readonly kind: string; readonly refusedUploads?: RefusedUploads | undefined }[]
>

type RefusedUploads = readonly RefusedUpload[]

/**
 * The scopes of the ordinary writes that a dependent write has had to wait for. A *scope* is here a
 * key or list for which an app can ask `peer.sync()` (`sync-scopes.ts`).
 *
 * Entries are numbered in the order in which they were made. `upTo` is the number of the dependent
 * write for which the scopes were last collected. A write that replaces it inherits the scopes, and
 * adds only those of entries with higher numbers.
 */
interface EarlierScopes {
  readonly names: Set<string>
  upTo: number
}

interface Steps {
  send(name: string): void
  /** The position of the device's last action (`OutboxPolicy.positionOf`). */
  position(): number
  storeAndShow(entry: OutboxEntry): void
}

type Dependencies = Pick<Run, 'clock' | 'connectivity' | 'platform' | 'tickets'>

export class DependentWrites {
  /**
   * For each unsent dependent write, the scopes of the writes before it. The dependent write counts
   * as unsent in those scopes too. A write that has dependencies, such as files, is not listed. Say
   * that Ada's page shows only the sync state of the list of reports, and "submit" is a write to
   * another list. If that state said "on the server" as soon as the report had arrived, she might
   * close the page before "submit" is sent.
   */
  readonly earlierScopes = new Map<OutboxEntry, EarlierScopes>()
  /** The tabs that have parts, such as files. */
  tabs: ReadonlySet<AskParts> = new Set()
  /**
   * True while the device resends the writes that a restore of the servers has lost. Dependent
   * writes wait meanwhile, because they may need those writes (`restore-check.ts`).
   */
  isPaused = false
  readonly #run: Dependencies
  readonly #entries: Entries
  readonly #steps: Steps
  /** The writes whose wait has ended, each with the uploads that were refused at that time. */
  readonly #released = new WeakMap<OutboxEntry, RefusedUploads>()
  /** The keys that wait, each with the function that wakes it. */
  readonly #wakeByKey = new Map<string, () => void>()
  /** The dependencies that each tab has yet to answer for. It gets no second question meanwhile. */
  readonly #openQuestions = new WeakMap<AskParts, Set<string>>()
  /** The last write that the servers refused for lack of space. */
  #refusedAsFull: OutboxEntry | undefined
  #isStopped = false

  constructor(run: Dependencies, entries: Entries, steps: Steps) {
    this.#run = run
    this.#entries = entries
    this.#steps = steps
  }

  /**
   * True if this dependent write must not be sent yet. It then starts one loop for its key
   * (`#releaseInOrder`), which waits for the parts and then for the earlier writes, and calls
   * `send`.
   */
  holdsBack(entry: OutboxEntry): boolean {
    if (this.#mustWait(entry)) return true
    // A ticket that lacks this key, as after the end of a login, refuses this write too. The next
    // login sends all again, in order.
    if (this.#run.tickets?.grants('write', entry.key) !== false)
      this.#markAfter([...this.#entries.at.refused.entries.values()], entry)
    return false
  }

  /**
   * Call before refused writes are discarded. An app may do that at once, while "submit" still waits
   * for a photo, and nothing would then tell that a line is missing.
   */
  discarding(refused: readonly OutboxEntry[]): void {
    if (refused.every(({ madeAfter, refusedAfter }) => madeAfter >= refusedAfter)) return
    for (const entry of this.#entries.at.waiting.entries.values())
      if (entry.isDependent) this.#markAfter(refused, entry)
  }

  /**
   * Marks the actions of an unsent dependent write that have relied on one of these writes,
   * or on an upload that was refused at its release.
   */
  #markAfter(refused: readonly OutboxEntry[], entry: OutboxEntry): void {
    if (entry.mayBeStoredElsewhere || entry.stage !== 'waiting') return
    const reliedOn = refused.filter(({ madeAfter, refusedAfter }) => madeAfter < refusedAfter)
    const uploads = this.#released.get(entry) ?? []
    if (reliedOn.length === 0 && uploads.length === 0) return
    const value = this.#run.platform.outboxPolicy?.afterRefusals(entry, reliedOn, uploads)
    if (value === undefined) return
    this.#entries.setValue(entry, value)
    this.#steps.storeAndShow(entry)
  }

  #mustWait(entry: OutboxEntry): boolean {
    this.#recordScopes(entry)
    if (this.isPaused) return true
    if (this.#isReleased(entry) || this.#mayOvertake(entry)) return false
    if (this.#wakeByKey.has(entry.name)) return true
    if (this.#dependenciesOf(entry).length === 0 && this.#areEarlierWritesSent()) {
      this.#released.set(entry, [])
      return false
    }
    void this.#releaseInOrder(entry.name)
    return true
  }

  /**
   * Whether a later dependent write of a key may take the place of an earlier one, so that only one
   * is sent. There are two cases in which it may not. One is a later write with further
   * dependencies: Ada's "like" must not wait for the video that her next write needs. The other is
   * a key's first waiting write, while the device is online. Its replacement would also have to
   * wait for the work that was done in between. If the app kept writing the key, each write would
   * be replaced before its wait had ended, and none would be sent.
   */
  mayReplace(earlier: OutboxEntry, later: OutboxEntry): boolean {
    const isFirst = this.#waitingOf(earlier.name)[0] === earlier
    if (isFirst && this.#run.connectivity.isReaching) return false
    return this.#dependsOnlyOn(later, this.#dependenciesOf(earlier))
  }

  /**
   * True if this dependent write waits for a part that may call `peer.sent()` in the course of its
   * work. That call waits for the writes in the outbox, and so for this write, while this write
   * waits for the part. `sent.ts` breaks the deadlock by waiting only a limited time for such a
   * write.
   */
  mayAwaitCaller(entry: OutboxEntry): boolean {
    if (!entry.isDependent || this.#isReleased(entry)) return false
    return this.#dependenciesOf(entry).some(({ mayAwaitWrites }) => mayAwaitWrites === true)
  }

  /** Call when an entry has moved to another stage, or has left the outbox. */
  moved(entry: OutboxEntry): void {
    if (entry.isDependent) this.#passOnScopes(entry)
    else if (entry.stage === 'refused') entry.refusedAfter = this.#steps.position()
    // A refused write is no longer released. The work before it may have been refused too, as when
    // a login has expired, and must go first again after the next login.
    if (entry.stage === 'refused') this.#released.delete(entry)
    if (this.#wakeByKey.size > 0) this.#wakeWaiters()
  }

  /** Call when the servers have no space for a write. Waiting writes may then overtake it. */
  metFullServer(entry: OutboxEntry): void {
    if (entry.isDependent) return
    this.#refusedAsFull = entry
    for (const name of this.#wakeByKey.keys()) this.#steps.send(name)
  }

  stop(): void {
    this.#isStopped = true
    this.#wakeWaiters()
  }

  /** Adds the scopes of the ordinary writes that are unsent now to the entry's earlier scopes. */
  #recordScopes(entry: OutboxEntry): void {
    const scopes = this.earlierScopes.get(entry) ?? { names: new Set<string>(), upTo: 0 }
    if (scopes.upTo === entry.number || this.#dependenciesOf(entry).length > 0) return
    for (const { key, number, isDependent } of unsentOf(this.#entries))
      if (number > scopes.upTo && !isDependent)
        for (const name of scopesOf({ key })) scopes.names.add(name)
    scopes.upTo = entry.number
    this.earlierScopes.set(entry, scopes)
  }

  /** Drops the earlier scopes of an entry that is no longer unsent. Its replacement gets them. */
  #passOnScopes(entry: OutboxEntry): void {
    const { replacement } = entry
    const scopes = this.earlierScopes.get(entry)
    if (scopes === undefined || isUnsent(this.#entries, entry)) return
    this.earlierScopes.delete(entry)
    if (replacement !== undefined) this.earlierScopes.set(replacement, scopes)
  }

  #wakeWaiters(): void {
    for (const wake of this.#wakeByKey.values()) wake()
  }

  /**
   * `mayBeStoredElsewhere` says that the write has been sent at least once. It must have been
   * released for that, and the flag is on the disk, so the release also holds after a restart.
   */
  #isReleased(entry: OutboxEntry): boolean {
    return entry.mayBeStoredElsewhere || this.#released.has(entry)
  }

  /**
   * Returns true if a dependent write may skip the barrier because the server is full. Say that Ben
   * has filled the server, so that Ada's edit waits for space. Her action that removes Ben must not
   * wait behind that edit.
   */
  #mayOvertake(entry: OutboxEntry): boolean {
    const isFull = this.#refusedAsFull !== undefined && isUnsent(this.#entries, this.#refusedAsFull)
    return isFull && this.#run.platform.outboxPolicy?.mayOvertake(entry) === true
  }

  #dependenciesOf(entry: OutboxEntry): readonly Dependency[] {
    return this.#run.platform.outboxPolicy?.dependenciesOf(entry) ?? []
  }

  #dependsOnlyOn(entry: OutboxEntry, dependencies: readonly Dependency[]): boolean {
    return this.#dependenciesOf(entry).every(({ id }) => dependencies.some(each => each.id === id))
  }

  #waitingOf(name: string): readonly OutboxEntry[] {
    return this.#entries.of(name).filter(({ stage }) => stage === 'waiting')
  }

  #areEarlierWritesSent(): boolean {
    const areSent = this.#trackEarlierWrites()
    return areSent()
  }

  /** Returns a check that the ordinary writes which are unsent now have been sent since. */
  #trackEarlierWrites(): () => boolean {
    return checkOfSent(this.#entries, ({ isDependent }) => !isDependent)
  }

  /** Releases the key's dependent writes, oldest first, each once the work before it is sent. */
  async #releaseInOrder(name: string): Promise<void> {
    this.#wakeByKey.set(name, () => undefined)
    while (!this.#isStopped) {
      const waiting = this.#waitingOf(name).filter(entry => !this.#isReleased(entry))
      if (waiting[0] === undefined) break
      const dependencies = this.#dependenciesOf(waiting[0])
      const uploads: RefusedUpload[] = []
      for (const dependency of dependencies)
        if (dependency.isPerTab === true) await this.#untilTabsSent(name, dependency)
        else uploads.push(...(await this.#untilPartSent(name, dependency)))
      const areSent = this.#trackEarlierWrites()
      while (!areSent() && !this.#isStopped)
        await new Promise<void>(wake => this.#wakeByKey.set(name, wake))
      if (this.#isStopped) break
      for (const entry of waiting)
        if (this.#dependsOnlyOn(entry, dependencies)) this.#released.set(entry, uploads)
      this.#steps.send(name)
    }
    this.#wakeByKey.delete(name)
  }

  /**
   * Waits for a part whose work all tabs share, such as the file queue. Any tab can say that the
   * work is done, so the first answer counts, and a frozen tab does no harm. Resolves to the
   * refused uploads of that part.
   */
  async #untilPartSent(name: string, dependency: Dependency): Promise<RefusedUploads> {
    const { clock, connectivity } = this.#run
    const answer: { refused?: RefusedUploads } = {}
    const { waitMsMax = Infinity } = dependency
    let sinceMs = clock.monotonicMs()
    while (answer.refused === undefined && !this.#isStopped) {
      // Time offline does not count towards `waitMsMax`.
      if (!connectivity.isReaching) sinceMs = clock.monotonicMs()
      if (clock.monotonicMs() - sinceMs >= waitMsMax) break
      for (const ask of this.tabs)
        this.#askUnlessAsked(ask, dependency, refused => (answer.refused ??= refused))
      await within(clock, askAgainMs, wake => this.#wakeByKey.set(name, wake))
    }
    return answer.refused ?? []
  }

  /** Asks a tab to say when the dependency's work is sent, unless that question is still open. */
  #askUnlessAsked(
    ask: AskParts,
    dependency: Dependency,
    onSent: (refused: RefusedUploads) => void
  ): void {
    const { id, kind } = dependency
    const open = this.#openQuestions.get(ask) ?? new Set<string>()
    if (open.has(id)) return
    this.#openQuestions.set(ask, open.add(id))
    ask({ sent: dependency }).then(
      parts => {
        open.delete(id)
        onSent(parts.filter(part => part.kind === kind).flatMap(part => part.refusedUploads ?? []))
        this.#wakeWaiters()
      },
      () => open.delete(id)
    )
  }

  /**
   * Waits for a part whose work lives in the memory of a single tab (`isPerTab`). Any tab may have
   * such work, so every running tab must answer. The wait ends once `silentTabMs` has passed and no
   * open tab is `busy`, which means responsive but not done yet.
   */
  async #untilTabsSent(name: string, dependency: Dependency): Promise<void> {
    const { clock } = this.#run
    const asked = new Set<AskParts>()
    const busy = new Set<AskParts>()
    const askTab = async (ask: AskParts): Promise<void> => {
      asked.add(ask)
      // Only a tab that answers at all is waited for beyond `silentTabMs`.
      await ask('count')
      busy.add(ask)
      await ask({ sent: dependency }).finally(() => busy.delete(ask))
      this.#wakeWaiters()
    }
    const untilMs = clock.monotonicMs() + silentTabMs
    while (!this.#isStopped) {
      for (const ask of this.tabs) if (!asked.has(ask)) askTab(ask).catch(() => undefined)
      await within(clock, askAgainMs, wake => this.#wakeByKey.set(name, wake))
      if (clock.monotonicMs() >= untilMs && ![...busy].some(ask => this.tabs.has(ask))) return
    }
  }
}
