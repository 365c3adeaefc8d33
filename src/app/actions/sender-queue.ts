/**
 * A FIFO queue of one device's actions in one back end, which answers them in order.
 *
 * An *action* is a call of a server function, which a device (the *sender*) stores in its *inbox*.
 * Running it has three stages: the app's `decide` is called and its decision recorded, the app's
 * `apply` makes the effects, and the *answer* is written for the device (`action-run.ts`).
 *
 * A modified client can withdraw an action that is half done. So the back end first copies the
 * actions that it is about to run to a list that all back ends follow, and deletes this *copy* when
 * they are answered. The copy is an intent record: any back end that finds it runs its actions to
 * the end.
 *
 * The running back ends form a *group*, and share the devices among them. A device's *primary* is
 * the back end to which it is assigned. Another back end takes over when the device's actions
 * stall. Both may then work on the queue, but Paxos gives each action one decision, which names the
 * *runner*: the only back end that may call `apply`. The other waits until the runner has answered,
 * left the group, overrun its time, or released the action.
 *
 * `drain` is the main loop, and `#serve` is one pass of it.
 *
 * A back end serves a limited number of devices at a time, so each pass holds a *permit* of a
 * semaphore. The semaphore also has a limit for each action name (`fair-semaphore.ts`). An action
 * that keeps failing is reported to the operator as *stuck*, and is still retried.
 */
import { jitteredBackoffMs } from '../../dynamo/core/backoff.ts'
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { actionsBytesMax } from '../../dynamo/core/limits.ts'
import type { Context } from '../../store/api/keys.ts'
import type { RangeEntry } from '../../store/api/requests.ts'
import { hooksOf } from '../../store/extension/hooks.ts'
import { pause } from '../../store/support/pause.ts'
import { ChangingStarts } from './changing-starts.ts'
import { begunList } from '../keys/action-keys.ts'
import { majorityOf } from '../agree/paxos.ts'
import { ActionRun, runnerLeftMs, type WrittenAnswer } from './action-run.ts'
import type { RetryState, RunDependencies, Sender } from './attempt.ts'
import type { InboxValue } from './inbox-value.ts'
import { readAnswers } from './read-answers.ts'
import { actionsIn, anyJson, beforeBlocked, bytesOf, inOrder, type StoredAction } from './stored.ts'
import type { Permit, FairSemaphore } from './fair-semaphore.ts'

export interface QueueDependencies extends RunDependencies {
  /** Aborts when the back end is to begin nothing new. */
  readonly stopping: AbortSignal
  readonly semaphore: FairSemaphore
  /** Asks the owners whether an operator or a restore has paused the back ends. */
  isPaused(): Promise<boolean>
  answered(sender: Sender, id: string, written: WrittenAnswer): void
}

interface BatchCopy {
  readonly actions: readonly StoredAction[]
  readonly context: Context
  /**
   * True if this back end wrote the copy, and had it acknowledged. A copy that is only known from
   * the feed may be an unacknowledged write, which can still get lost. So this back end writes its
   * own copy before it runs those actions.
   */
  readonly isOwn: boolean
}

/** The most actions that share one copy and one semaphore permit. */
const batchMax = 32
/** How often a back end polls a device that it leaves to another, or that is paused. */
const pollMs = 3000
/**
 * How long an answer waits for the next action's decision, so that one upload to the continuous
 * backup (a *segment*) can carry both that decision and the effects of the answered action. See
 * `#complete`.
 */
const lingerMs = 250
const backoff = { firstMs: 200, longestMs: 30_000 }

export class SenderQueue {
  /** Failed attempts since the last answer. */
  failures = 0
  /** Since when actions have waited without any being answered, by the monotonic clock. */
  stalledSinceMs: number
  readonly #dependencies: QueueDependencies
  readonly #sender: Sender
  /** The stored copies of batches that have begun, by their item in the list `begun`. */
  readonly #copies = new Map<string, BatchCopy>()
  readonly #retryStates = new Map<string, RetryState>()
  #inbox: InboxValue | undefined
  #answered: Set<string>
  #running: ActionRun | undefined
  /** True while this back end runs the queue in place of its primary, which has stalled. */
  #hasTakenOver = false
  /** Whether the last read has shown that an operator or a restore has paused the back ends. */
  #isPaused = false
  /** True if the inbox has changed just now, so that its actions are probably new. */
  #hasNewInbox = false
  /** Is set during the sleep between two passes. Aborting it ends the sleep early. */
  #sleeping: AbortController | undefined
  /** True if an operator has ordered an attempt during a pass, so the next sleep is skipped. */
  #skipsNextSleep = false
  /**
   * An action whose name this back end does not know waits five minutes before it is refused. All
   * such actions of the device share this one wait.
   */
  readonly #unknownName: RetryState['unknown'] = { sinceMs: undefined }

  constructor(dependencies: QueueDependencies, sender: Sender, answered: Iterable<string>) {
    this.#dependencies = dependencies
    this.#sender = sender
    this.#answered = new Set(answered)
    this.stalledSinceMs = dependencies.environment.monotonicMs()
  }

  get isIdle(): boolean {
    return this.#copies.size === 0 && this.waiting().length === 0
  }

  /**
   * Returns the unanswered actions. Those that have begun come first, whatever the device puts in
   * front of them. The list ends before the first *blocked* action, which must not run yet because
   * the servers may lack the writes or files that it depends on (`stored.ts`).
   */
  waiting(): readonly StoredAction[] {
    const begun = this.#unanswered(
      inOrder([...this.#copies.values()].map(({ actions }) => actions))
    )
    const ids = new Set(begun.map(({ id }) => id))
    const listed = this.#unanswered(this.#inbox?.actions ?? [])
    return [...begun, ...beforeBlocked(listed.filter(({ id }) => !ids.has(id)))]
  }

  /**
   * Takes a new value of the inbox, and forgets the answered ids that are listed nowhere now.
   * `isFresh` is true if this value has just been written. It is false if the back end has found it
   * while its feed of the inboxes was still catching up, as after a start.
   */
  setInbox(inbox: InboxValue, isFresh: boolean): void {
    this.#inbox = inbox
    this.#hasNewInbox = isFresh
    const listed = [inbox, ...this.#copies.values()].flatMap(({ actions }) => actions)
    this.#answered = new Set(listed.map(({ id }) => id).filter(id => this.#answered.has(id)))
  }

  /** Takes a change of the list of copies. An entry without values is a deleted copy. */
  setCopy(item: string, { values, context }: RangeEntry): void {
    if (values.length === 0) this.#copies.delete(item)
    else if (!this.#copies.has(item))
      this.#copies.set(item, { actions: inOrder(values.map(actionsIn)), context, isOwn: false })
  }

  /**
   * Called when the group of back ends has changed, so this one may be the primary now. A failing
   * action keeps its backoff.
   */
  wake(): void {
    if (this.failures === 0 || this.#dependencies.stopping.aborted) this.#sleeping?.abort()
  }

  /**
   * Called when another back end has released a stuck action, or (`isOrder`) an operator wants an
   * attempt now.
   */
  onStuckChange(isOrder: boolean): void {
    for (const retryState of this.#retryStates.values()) retryState.otherRunner = undefined
    if (!isOrder) return
    this.#skipsNextSleep = this.#sleeping === undefined
    this.#sleeping?.abort()
  }

  /** Resolves when nothing waits, or the back end has stopped. It never rejects. */
  async drain(): Promise<void> {
    const { environment, signal, stopping } = this.#dependencies
    while (!this.isIdle && !stopping.aborted) {
      const waitMs = this.#isPaused || !this.#isResponsible() ? pollMs : this.#runnerLeftMs()
      if (waitMs > 0) await this.#sleep(Math.min(Math.ceil(waitMs), pollMs))
      try {
        const name = this.#permitNameOf(this.waiting()[0])
        await this.#dependencies.semaphore.run(this.#sender.user, name, permit =>
          this.#serve(permit)
        )
      } catch (error) {
        if (signal.aborted) return
        await this.#report(error)
        // The attempts of all back ends count. Otherwise back ends that take turns at a failing
        // action would each begin with the shortest backoff.
        const failures = Math.max(this.failures, this.#running?.attempts ?? 0)
        const leastMs = this.#running?.retryState.changingStarts.takePauseMs() ?? 0
        await this.#sleep(Math.max(jitteredBackoffMs(environment, failures, backoff), leastMs))
      }
    }
  }

  async #sleep(delayMs: number): Promise<void> {
    const { environment, stopping } = this.#dependencies
    if (this.#skipsNextSleep || stopping.aborted) {
      this.#skipsNextSleep = false
      return
    }
    this.#sleeping = new AbortController()
    await pause(environment, delayMs, this.#sleeping.signal)
    this.#sleeping = undefined
  }

  #isResponsible(): boolean {
    return this.#hasTakenOver || this.#dependencies.group.isPrimaryFor(this.#sender.name)
  }

  /** How much longer the first waiting action is left to the other back end that is running it. */
  #runnerLeftMs(): number {
    const retryState = this.#retryStates.get(this.waiting()[0]?.id ?? '')
    return retryState === undefined || retryState.applied
      ? 0
      : runnerLeftMs(this.#dependencies, retryState)
  }

  /**
   * Returns the name under which the semaphore counts an action. All unknown names share one limit,
   * since a page can make up any.
   */
  #permitNameOf(action: StoredAction | undefined): string {
    return action !== undefined && this.#dependencies.definitions.has(action.name)
      ? action.name
      : ''
  }

  /**
   * Makes one pass over the queue: reads which actions have answers by now, runs a batch of the
   * others if this back end is responsible for them, and deletes the copies that are done.
   */
  async #serve(permit: Permit): Promise<void> {
    const { peer, stopping } = this.#dependencies
    if (stopping.aborted) return
    this.#running = undefined
    const waiting = this.waiting()
    const [first] = waiting
    // Without a copy and without a failure, no attempt at these actions is known.
    const isNew = this.#copies.size === 0 && this.failures === 0
    const earlyRun = isNew ? this.#startEarly(first) : undefined
    this.#hasNewInbox = false
    const ids = waiting.map(({ id }) => id)
    const [answers, isPaused] = await Promise.all([
      readAnswers(this.#dependencies, this.#sender.name, ids),
      first !== undefined && this.#dependencies.isPaused()
    ])
    this.#isPaused = isPaused
    for (const id of answers.keys()) await this.#markAnswered(id)
    if (this.#isStalledAt(first) && !isPaused) this.#hasTakenOver = true
    if (!isPaused && this.#isResponsible() && this.#runnerLeftMs() === 0) {
      // Each of these actions will wait for the backup in turn, so the backup is told not to delay
      // its segments.
      const endBacklog = ids.length > 1 ? hooksOf(peer).beginBackupBacklog?.() : undefined
      await this.#runBatch(permit, new Set(ids), isNew, earlyRun).finally(endBacklog)
    }
    await this.#deleteCopies()
  }

  /**
   * Creates the run of an action that has just arrived, while `#serve` is still reading whether
   * that action has an answer. Creating a run only begins the prepare phase of Paxos, which calls
   * no app code, so it need not wait for that read. The argument `true` is `isNew`, which says that
   * no back end seems to have begun the action.
   */
  #startEarly(action: StoredAction | undefined): ActionRun | undefined {
    if (action === undefined || !this.#hasNewInbox) return undefined
    return !this.#isPaused && this.#isResponsible() ? this.#runOf(action, true) : undefined
  }

  /** True if `first` still heads the queue, and nobody has answered anything for a whole poll. */
  #isStalledAt(first: StoredAction | undefined): boolean {
    const stalledMs = this.#dependencies.environment.monotonicMs() - this.stalledSinceMs
    return first?.id === this.waiting()[0]?.id && stalledMs >= pollMs
  }

  /**
   * Runs one batch in order. `earlyRun` is the run of the first action, if `#startEarly` has
   * created it already.
   *
   * An action may run only if `#serve` has just read that it has no answer. `unanswered` has the
   * ids for which `#serve` made that read. It may include actions for which the read did find an
   * answer, but those have left `waiting()`, and so get into no batch. An action that has arrived
   * since the read is not in `unanswered`, and waits for the next pass.
   *
   * Paxos alone would not keep an answered action from running again. A decision expires 60 days
   * after the last attempt, while the answer stays until its device returns. If Ada's phone is away
   * for three months, only the answer still shows that her action has run.
   */
  async #runBatch(
    permit: Permit,
    unanswered: ReadonlySet<string>,
    isNew: boolean,
    earlyRun: ActionRun | undefined
  ): Promise<void> {
    const batch = await this.#copiedBatch(unanswered)
    const runOf = (action: StoredAction | undefined): ActionRun | undefined =>
      action && unanswered.has(action.id) ? this.#runOf(action, isNew) : undefined
    let next = earlyRun !== undefined && earlyRun.action === batch[0] ? earlyRun : runOf(batch[0])
    for (let at = 1; next !== undefined; at++) {
      const run = next
      if (!run.hasBegun && !this.#mayBegin(permit, run)) return
      next = runOf(batch[at])
      this.#running = run
      // `#complete` can call the `decide` of `next` before it writes the answer of `run`. That is
      // allowed only if no earlier attempt at this batch is known. Say that this `decide` crashes
      // the process. If each attempt called it early, `run` would never get its answer.
      const outcome = await this.#complete(permit, run, isNew ? next : undefined)
      this.#running = undefined
      if (outcome === 'run by another') {
        this.failures = 0
        return
      }
      const isOwnAnswer = typeof outcome === 'object'
      if (isOwnAnswer) this.#dependencies.answered(this.#sender, run.action.id, outcome)
      await this.#markAnswered(run.action.id)
      // The sender's primary back end is at work after all, so this one hands the queue back.
      if (outcome === 'answered by another' && this.#hasTakenOver) {
        this.#hasTakenOver = false
        return
      }
    }
  }

  #mayBegin(permit: Permit, { action }: ActionRun): boolean {
    return !this.#dependencies.stopping.aborted && permit.trySwitchTo(this.#permitNameOf(action))
  }

  /**
   * Completes `run`, and decides `next` just before the answer of `run` is written.
   *
   * That is a group commit. The answer of `run` must wait until the backup has the effects of its
   * `apply`, and the `apply` of `next` must wait until the backup has its decision. With `next`
   * decided first, one segment of the backup serves both waits. The `decide` of `next` still sees
   * all effects of `run`.
   *
   * Both waits matter if the servers are later restored from that backup. Without the first, a
   * device could hold an answer whose effects the restore has lost. Without the second, `apply`
   * could mail an invoice number that `decide` has picked, and after the restore `decide` would
   * pick another.
   */
  async #complete(
    permit: Permit,
    run: ActionRun,
    next: ActionRun | undefined
  ): ReturnType<ActionRun['complete']> {
    const { peer, environment } = this.#dependencies
    let deciding: Promise<void> | undefined
    try {
      return await run.complete(async () => {
        const hasBackup = hooksOf(peer).awaitBackup !== undefined
        if (!hasBackup || next === undefined || !this.#mayBegin(permit, next)) return
        const decided = new AbortController()
        deciding = next.decideAhead().then(() => decided.abort())
        await pause(environment, lingerMs, decided.signal)
      })
    } catch (error) {
      // The `decide` of `next` may still be running. It is awaited, so that the next attempt does
      // not call it a second time concurrently.
      await deciding
      throw error
    }
  }

  #runOf(action: StoredAction, isNew: boolean): ActionRun {
    const retryState = this.#retryStates.get(action.id) ?? {
      failures: 0,
      decideFailures: 0,
      unknown: this.#unknownName,
      unrecorded: new Map(),
      results: new Map(),
      largeRecords: new Set<string>(),
      changingStarts: new ChangingStarts()
    }
    this.#retryStates.set(action.id, retryState)
    const options = { sender: this.#sender, action, inbox: this.#inbox, retryState, isNew }
    return new ActionRun(this.#dependencies, options)
  }

  /**
   * Returns the next batch of actions, once its copy is stored. The batch always begins with the
   * first waiting action. So another back end, which may find the copy without the inbox, skips no
   * earlier action by running it.
   */
  async #copiedBatch(unanswered: ReadonlySet<string>): Promise<readonly StoredAction[]> {
    const { peer, environment, signal } = this.#dependencies
    for (const { actions, isOwn } of this.#copies.values())
      if (isOwn && this.#unanswered(actions).length > 0) return this.#unanswered(actions)
    const actions: StoredAction[] = []
    let bytes = 0
    for (const action of this.waiting().slice(0, batchMax)) {
      if (!unanswered.has(action.id)) break
      const size = bytesOf(action)
      // An action that cannot be stored is copied without its name and input. `deciding.ts` refuses
      // an action without a name at once, with the code `'input'`.
      actions.push(size === undefined ? { ...action, name: '', input: undefined } : action)
      bytes += size ?? 0
      if (bytes > actionsBytesMax) break
    }
    if (actions.length === 0) return actions
    const item = `${this.#sender.name}:${toHex(environment.randomBytes(8))}`
    const options = { ...majorityOf(peer).write, signal }
    const { context } = await peer.put([begunList, item], null, anyJson.encode(actions), options)
    this.#copies.set(item, { actions, context, isOwn: true })
    return actions
  }

  async #deleteCopies(): Promise<void> {
    const { peer, signal } = this.#dependencies
    for (const [item, { actions, context }] of this.#copies) {
      if (this.#unanswered(actions).length > 0) continue
      await peer.delete([begunList, item], context, { ...majorityOf(peer).write, signal })
      this.#copies.delete(item)
    }
  }

  /** A *stub* is what remains in the inbox of an answered action, once its input is removed. */
  #unanswered(actions: readonly StoredAction[]): readonly StoredAction[] {
    return actions.filter(({ id, stub }) => stub === undefined && !this.#answered.has(id))
  }

  async #markAnswered(id: string): Promise<void> {
    const retryState = this.#retryStates.get(id)
    // Another back end was running this action, and has answered it. So the queue is not stalled,
    // and this back end ends its takeover.
    if (retryState?.otherRunner !== undefined) this.#hasTakenOver = false
    this.#retryStates.delete(id)
    this.failures = 0
    this.stalledSinceMs = this.#dependencies.environment.monotonicMs()
    await this.#dependencies.stuck.clear(`${this.#sender.name}:${id}`)
    this.#answered.add(id)
  }

  /**
   * Counts and reports a failed attempt. If the app's own function keeps failing, the action is
   * released to the other back ends, and shown to the operator as stuck.
   */
  async #report(error: unknown): Promise<void> {
    const run = this.#running
    this.failures += 1
    this.#dependencies.failed({ stage: run?.stage ?? 'store', action: run?.subject, error })
    if (run === undefined || run.stage === 'store') return
    run.retryState.failures += 1
    if (!run.makesStuck) return
    try {
      await run.release()
      await this.#dependencies.stuck.report(run, run.stage, error)
    } catch {
      // The next failure brings another attempt to report the stuck action.
    }
  }
}
