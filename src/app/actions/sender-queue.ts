/**
 * The actions of one device in one back end, which answers them in order.
 *
 * A changed page can withdraw an action that is half done. So the back end first copies the actions
 * that it is about to run to a list that all back ends follow, and deletes the copy when they are
 * answered. Whoever finds a copy completes it.
 */
import { jitteredBackoffMs } from '../../dynamo/core/backoff.ts'
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { actionsBytesMax } from '../../dynamo/core/limits.ts'
import type { Context } from '../../store/api/keys.ts'
import type { RangeEntry } from '../../store/api/requests.ts'
import { hooksOf } from '../../store/extension/hooks.ts'
import { pause } from '../../store/support/pause.ts'
import { begunList } from '../keys/action-keys.ts'
import { majorityOf } from '../agree/paxos.ts'
import { ActionRun, runnerLeftMs, type WrittenAnswer } from './action-run.ts'
import type { History, RunDeps, Sender } from './attempt.ts'
import type { InboxValue } from './inbox-value.ts'
import { readAnswers } from './read-answers.ts'
import { actionsIn, anyJson, beforeHeld, bytesOf, inOrder, type StoredAction } from './stored.ts'
import type { Turn, Turns } from './turns.ts'

export interface QueueDeps extends RunDeps {
  /** Aborts when the back end is to begin nothing new. */
  readonly stopping: AbortSignal
  readonly turns: Turns
  /** Asks the owners whether an operator or a restore has paused the back ends. */
  isPaused(): Promise<boolean>
  answered(sender: Sender, id: string, written: WrittenAnswer): void
}

interface Copy {
  readonly actions: readonly StoredAction[]
  readonly context: Context
  /** True if this back end has had the acknowledgement. A feed also shows writes without one. */
  readonly isOwn: boolean
}

/** Actions that share a copy and a turn. */
const batchMax = 32
/** How often a back end looks at a device that it leaves to another, or that is paused. */
const lookMs = 3000
/** How long an answer waits for the next action's decision, to share its backup segment. */
const lingerMs = 250
const backoff = { firstMs: 200, longestMs: 30_000 }

export class SenderQueue {
  /** Failed attempts since the last answer. */
  failures = 0
  /** Since when actions have waited without any being answered, by the monotonic clock. */
  stalledSinceMs: number
  readonly #deps: QueueDeps
  readonly #sender: Sender
  readonly #copies = new Map<string, Copy>()
  readonly #histories = new Map<string, History>()
  #inbox: InboxValue | undefined
  #answered: Set<string>
  #running: ActionRun | undefined
  #hasTakenOver = false
  #isPaused = false
  /** True if the inbox has changed just now, so that its actions are probably new. */
  #isFresh = false
  #resting: AbortController | undefined
  #hasOrder = false
  /** A hundred actions of a name that nobody knows wait five minutes together, and not each. */
  readonly #unknown: History['unknown'] = { sinceMs: undefined }

  constructor(deps: QueueDeps, sender: Sender, answered: Iterable<string>) {
    this.#deps = deps
    this.#sender = sender
    this.#answered = new Set(answered)
    this.stalledSinceMs = deps.surroundings.monotonicMs()
  }

  get isIdle(): boolean {
    return this.#copies.size === 0 && this.waiting().length === 0
  }

  /** Those that have been begun come first, whatever the device puts in front of them. */
  waiting(): readonly StoredAction[] {
    const begun = this.#open(inOrder([...this.#copies.values()].map(({ actions }) => actions)))
    const ids = new Set(begun.map(({ id }) => id))
    const listed = this.#open(this.#inbox?.actions ?? [])
    return [...begun, ...beforeHeld(listed.filter(({ id }) => !ids.has(id)))]
  }

  setInbox(inbox: InboxValue, isFresh: boolean): void {
    this.#inbox = inbox
    this.#isFresh = isFresh
    const listed = [inbox, ...this.#copies.values()].flatMap(({ actions }) => actions)
    this.#answered = new Set(listed.map(({ id }) => id).filter(id => this.#answered.has(id)))
  }

  setCopy(item: string, { values, context }: RangeEntry): void {
    if (values.length === 0) this.#copies.delete(item)
    else if (!this.#copies.has(item))
      this.#copies.set(item, { actions: inOrder(values.map(actionsIn)), context, isOwn: false })
  }

  /** The back ends have changed, so it may be this one's turn. A failing action keeps its pause. */
  lookAgain(): void {
    if (this.failures === 0 || this.#deps.stopping.aborted) this.#resting?.abort()
  }

  /** The runner of a stuck action has given it back, or an operator wants an attempt now. */
  tookStuck(isOrder: boolean): void {
    for (const history of this.#histories.values()) history.other = undefined
    if (!isOrder) return
    this.#hasOrder = this.#resting === undefined
    this.#resting?.abort()
  }

  /** Resolves when nothing waits, or the back end has stopped. It never rejects. */
  async drain(): Promise<void> {
    const { surroundings, signal, stopping } = this.#deps
    while (!this.isIdle && !stopping.aborted) {
      const waitMs = this.#isPaused || !this.#isMine() ? lookMs : this.#runnerLeftMs()
      if (waitMs > 0) await this.#rest(Math.min(Math.ceil(waitMs), lookMs))
      try {
        const name = this.#nameOf(this.waiting()[0])
        await this.#deps.turns.run(this.#sender.user, name, turn => this.#turn(turn))
      } catch (error) {
        if (signal.aborted) return
        await this.#report(error)
        // Back ends that take turns at a stuck action do not each begin with short pauses.
        const failures = Math.max(this.failures, this.#running?.attempts ?? 0)
        await this.#rest(jitteredBackoffMs(surroundings, failures, backoff))
      }
    }
  }

  async #rest(delayMs: number): Promise<void> {
    const { surroundings, stopping } = this.#deps
    if (this.#hasOrder || stopping.aborted) return void (this.#hasOrder = false)
    this.#resting = new AbortController()
    await pause(surroundings, delayMs, this.#resting.signal)
    this.#resting = undefined
  }

  #isMine(): boolean {
    return this.#hasTakenOver || this.#deps.room.isFirstFor(this.#sender.name)
  }

  #runnerLeftMs(): number {
    const history = this.#histories.get(this.waiting()[0]?.id ?? '')
    return history === undefined || history.applied ? 0 : runnerLeftMs(this.#deps, history)
  }

  /** All names that this back end does not know share their turns, since a page can make up any. */
  #nameOf(action: StoredAction | undefined): string {
    return action !== undefined && this.#deps.definitions.has(action.name) ? action.name : ''
  }

  async #turn(turn: Turn): Promise<void> {
    const { peer, surroundings, stopping } = this.#deps
    if (stopping.aborted) return
    this.#running = undefined
    const waiting = this.waiting()
    const [first] = waiting
    const isNew = this.#copies.size === 0 && this.failures === 0
    // The first requests for a new action need not wait for the news that it has no answer.
    const isEarly = first && isNew && this.#isFresh && !this.#isPaused && this.#isMine()
    const early = isEarly === true ? this.#runOf(first, true) : undefined
    this.#isFresh = false
    const ids = waiting.map(({ id }) => id)
    const [answers, isPaused] = await Promise.all([
      readAnswers(this.#deps, this.#sender.name, ids),
      first !== undefined && this.#deps.isPaused()
    ])
    this.#isPaused = isPaused
    for (const id of answers.keys()) await this.#noteAnswer(id)
    const stalledMs = surroundings.monotonicMs() - this.stalledSinceMs
    this.#hasTakenOver ||= !isPaused && first?.id === this.waiting()[0]?.id && stalledMs >= lookMs
    if (!isPaused && this.#isMine() && this.#runnerLeftMs() === 0) {
      const endBacklog = ids.length > 1 ? hooksOf(peer).beginBackupBacklog?.() : undefined
      await this.#runBatch(turn, new Set(ids), isNew, early).finally(endBacklog)
    }
    await this.#deleteCopies()
  }

  /** Only the actions in `unanswered` run, because an older one may have an answer and no decision. */
  async #runBatch(
    turn: Turn,
    unanswered: ReadonlySet<string>,
    isNew: boolean,
    early: ActionRun | undefined
  ): Promise<void> {
    const batch = await this.#copiedBatch(unanswered)
    const runOf = (action: StoredAction | undefined): ActionRun | undefined =>
      action && unanswered.has(action.id) ? this.#runOf(action, isNew) : undefined
    let next = early !== undefined && early.action === batch[0] ? early : runOf(batch[0])
    for (let at = 1; next !== undefined; at++) {
      const run = next
      if (!run.hasBegun && !this.#mayBegin(turn, run)) return
      next = runOf(batch[at])
      this.#running = run
      // After a crash each answer comes first, because the next `decide` may have been the cause.
      const outcome = await this.#complete(turn, run, isNew ? next : undefined)
      this.#running = undefined
      if (outcome === 'run by another') return void (this.failures = 0)
      if (typeof outcome === 'object') this.#deps.answered(this.#sender, run.action.id, outcome)
      await this.#noteAnswer(run.action.id)
      // The back end whose turn it is runs after all.
      if (outcome === 'answered by another' && this.#hasTakenOver)
        return void (this.#hasTakenOver = false)
    }
  }

  #mayBegin(turn: Turn, { action }: ActionRun): boolean {
    return !this.#deps.stopping.aborted && turn.takes(this.#nameOf(action))
  }

  /**
   * Group commit: the answer of `run` waits until the backup has its steps, and the `apply` of `next`
   * until the backup has its decision. So `next` is decided first, and one segment serves both. It
   * sees all effects of `run`, and is applied only after that answer.
   */
  async #complete(
    turn: Turn,
    run: ActionRun,
    next: ActionRun | undefined
  ): ReturnType<ActionRun['complete']> {
    const { peer, surroundings } = this.#deps
    let deciding: Promise<void> | undefined
    try {
      return await run.complete(async () => {
        const hasBackup = hooksOf(peer).awaitBackup !== undefined
        if (!hasBackup || next === undefined || !this.#mayBegin(turn, next)) return
        const decided = new AbortController()
        deciding = next.decideAhead().then(() => decided.abort())
        await pause(surroundings, lingerMs, decided.signal)
      })
    } catch (error) {
      // The next attempt must not call `decide` beside this one.
      await deciding
      throw error
    }
  }

  #runOf(action: StoredAction, isNew: boolean): ActionRun {
    const history = this.#histories.get(action.id) ?? {
      failures: 0,
      decideFailures: 0,
      unknown: this.#unknown,
      unrecorded: new Map(),
      results: new Map(),
      largeRecords: new Set<string>()
    }
    this.#histories.set(action.id, history)
    const options = { sender: this.#sender, action, inbox: this.#inbox, history, isNew }
    return new ActionRun(this.#deps, options)
  }

  /**
   * The next actions. A copy begins with the first waiting action, so a back end that has only the
   * copy keeps the order too.
   */
  async #copiedBatch(unanswered: ReadonlySet<string>): Promise<readonly StoredAction[]> {
    const { peer, surroundings, signal } = this.#deps
    for (const { actions, isOwn } of this.#copies.values())
      if (isOwn && this.#open(actions).length > 0) return this.#open(actions)
    const actions: StoredAction[] = []
    let bytes = 0
    for (const action of this.waiting().slice(0, batchMax)) {
      if (!unanswered.has(action.id)) break
      const size = bytesOf(action)
      // Without a name it is refused, and its input need not be copied.
      actions.push(size === undefined ? { ...action, name: '', input: undefined } : action)
      if ((bytes += size ?? 0) > actionsBytesMax) break
    }
    if (actions.length === 0) return actions
    const item = `${this.#sender.name}:${toHex(surroundings.randomBytes(8))}`
    const options = { ...majorityOf(peer).write, signal }
    const { context } = await peer.put([begunList, item], null, anyJson.encode(actions), options)
    this.#copies.set(item, { actions, context, isOwn: true })
    return actions
  }

  async #deleteCopies(): Promise<void> {
    const { peer, signal } = this.#deps
    for (const [item, { actions, context }] of this.#copies) {
      if (this.#open(actions).length > 0) continue
      await peer.delete([begunList, item], context, { ...majorityOf(peer).write, signal })
      this.#copies.delete(item)
    }
  }

  #open(actions: readonly StoredAction[]): readonly StoredAction[] {
    return actions.filter(({ id, stub }) => stub === undefined && !this.#answered.has(id))
  }

  async #noteAnswer(id: string): Promise<void> {
    const history = this.#histories.get(id)
    // The back end whose turn it is has run it.
    if (history?.other !== undefined) this.#hasTakenOver = false
    this.#histories.delete(id)
    this.failures = 0
    this.stalledSinceMs = this.#deps.surroundings.monotonicMs()
    await this.#deps.stuck.clear(`${this.#sender.name}:${id}`)
    this.#answered.add(id)
  }

  async #report(error: unknown): Promise<void> {
    const run = this.#running
    this.failures += 1
    this.#deps.failed({ stage: run?.stage ?? 'store', action: run?.subject, error })
    if (run === undefined || run.stage === 'store') return
    run.history.failures += 1
    if (!run.makesStuck) return
    try {
      await run.release()
      await this.#deps.stuck.report(run, run.stage, error)
    } catch {
      // The next failure brings another attempt to tell of it.
    }
  }
}
