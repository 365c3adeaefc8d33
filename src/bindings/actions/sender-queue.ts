/**
 * The actions of one device in one back end, which answers them in order.
 *
 * A changed page can withdraw an action that is half done. So the back end first copies the actions
 * that it is about to run to a list that all back ends follow, and deletes the copy when they are
 * answered. Whoever finds a copy completes it.
 */
import { toHex } from '../../core/bytes/bytes.ts'
import { actionsBytesMax, rangeLimitMax, valueBytesMax } from '../../core/limits.ts'
import type { Context } from '../../store/api/keys.ts'
import type { RangeEntry } from '../../store/api/requests.ts'
import { answersList, begunList } from '../../support/action-keys.ts'
import { backoffMs, pause } from '../../support/surroundings.ts'
import { majorityOf } from '../agree/paxos.ts'
import { ActionRun, type Attempts, type RunParts, type Sender } from './action-run.ts'
import {
  actionsIn,
  anyJson,
  beforeHeld,
  bytesOf,
  inOrder,
  type Decision,
  type StoredAction
} from './stored.ts'
import type { ActionFailure } from './types.ts'

export interface QueueParts extends RunParts {
  /** False if another back end is to take this sender first. */
  isFirstFor(sender: string): boolean
  /** Runs `work` when it is the user's turn. */
  inTurn(user: string, work: () => Promise<void>): Promise<void>
  answered(decision: Decision): void
  failed(failure: ActionFailure): void
}

interface Copy {
  readonly actions: readonly StoredAction[]
  readonly context: Context
  /** True if this back end has had the acknowledgement. A feed also shows writes without one. */
  readonly isOwn: boolean
}

/** Actions that share a copy and a turn. */
const batchMax = 32
/** A back end takes over when it has seen another answer nothing for so long. */
const takeOverMs = 3000
const backoff = { firstMs: 200, longestMs: 30_000 }

export class SenderQueue {
  /** Failed attempts since the last answer. */
  failures = 0
  /** Since when actions have waited without any being answered, by the monotonic clock. */
  stalledSinceMs: number
  readonly #parts: QueueParts
  readonly #sender: Sender
  readonly #copies = new Map<string, Copy>()
  readonly #attempts: Attempts = {
    decideFailures: 0,
    unknownSinceMs: undefined,
    unendedSinceMs: undefined
  }
  #inbox: readonly StoredAction[] = []
  #answered = new Set<string>()
  #running: ActionRun | undefined
  #hasTakenOver = false

  constructor(parts: QueueParts, sender: Sender) {
    this.#parts = parts
    this.#sender = sender
    this.stalledSinceMs = parts.surroundings.monotonicMs()
  }

  get isIdle(): boolean {
    return this.#copies.size === 0 && this.waiting().length === 0
  }

  /** Those that have been begun come first, whatever the device puts in front of them. */
  waiting(): readonly StoredAction[] {
    const begun = this.#open(inOrder([...this.#copies.values()].map(({ actions }) => actions)))
    const ids = new Set(begun.map(({ id }) => id))
    return [...begun, ...beforeHeld(this.#open(this.#inbox).filter(({ id }) => !ids.has(id)))]
  }

  setInbox({ values }: RangeEntry): void {
    // A device merges its siblings into one value, so more than a value can hold is no real inbox.
    let bytes = 0
    this.#inbox = inOrder(
      values.filter(({ length }) => (bytes += length) <= valueBytesMax).map(actionsIn)
    )
    const listed = [this.#inbox, ...[...this.#copies.values()].map(({ actions }) => actions)].flat()
    this.#answered = new Set(listed.map(({ id }) => id).filter(id => this.#answered.has(id)))
  }

  setCopy(item: string, { values, context }: RangeEntry): void {
    if (values.length === 0) this.#copies.delete(item)
    else if (!this.#copies.has(item))
      this.#copies.set(item, { actions: inOrder(values.map(actionsIn)), context, isOwn: false })
  }

  /** Resolves when nothing waits, or the back end has stopped. It never rejects. */
  async drain(): Promise<void> {
    const { surroundings, signal } = this.#parts
    while (!this.isIdle && !signal.aborted) {
      if (!this.#isMine()) await pause(surroundings, takeOverMs, signal)
      try {
        await this.#parts.inTurn(this.#sender.user, () => this.#turn())
      } catch (error) {
        if (this.#parts.signal.aborted) return
        this.#report(error)
        await pause(surroundings, backoffMs(surroundings, this.failures, backoff), signal)
      }
    }
  }

  #isMine(): boolean {
    return this.#hasTakenOver || this.#parts.isFirstFor(this.#sender.name)
  }

  async #turn(): Promise<void> {
    this.#running = undefined
    const [first] = this.waiting()
    await this.#readAnswers()
    const stalledMs = this.#parts.surroundings.monotonicMs() - this.stalledSinceMs
    this.#hasTakenOver ||= first === this.waiting()[0] && stalledMs >= takeOverMs
    if (this.#isMine()) await this.#runBatch()
    await this.#deleteCopies()
  }

  async #readAnswers(): Promise<void> {
    const { peer, signal } = this.#parts
    const waiting = new Set(this.waiting().map(({ id }) => id))
    const [from] = [...waiting].toSorted()
    if (from === undefined) return
    const limit = Math.min(2 * waiting.size, rangeLimitMax)
    const options = { ...majorityOf(peer).read, from, limit, signal }
    for (const { itemText = '' } of (await peer.range(answersList(this.#sender.name), options))
      .entries)
      if (waiting.has(itemText)) this.#noteAnswer(itemText)
  }

  async #runBatch(): Promise<void> {
    const batch = await this.#copiedBatch()
    const runOf = (action: StoredAction | undefined): ActionRun | undefined =>
      action && new ActionRun(this.#parts, this.#sender, action)
    let next = runOf(batch[0])
    for (let at = 1; next !== undefined && !this.#parts.signal.aborted; at++) {
      const run = next
      next = runOf(batch[at])
      this.#running = run
      const decision = await run.complete(this.#attempts)
      this.#running = undefined
      this.#noteAnswer(run.action.id)
      if (decision !== undefined) this.#parts.answered(decision)
      // The back end whose turn it is runs after all.
      else if (this.#hasTakenOver) return void (this.#hasTakenOver = false)
    }
  }

  /**
   * The next actions. A copy begins with the first waiting action, so a back end that has only the
   * copy keeps the order too.
   */
  async #copiedBatch(): Promise<readonly StoredAction[]> {
    const { peer, surroundings, signal } = this.#parts
    for (const { actions, isOwn } of this.#copies.values())
      if (isOwn && this.#open(actions).length > 0) return this.#open(actions)
    const actions: StoredAction[] = []
    let bytes = 0
    for (const action of this.waiting().slice(0, batchMax)) {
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
    const { peer, signal } = this.#parts
    for (const [item, { actions, context }] of this.#copies) {
      if (this.#open(actions).length > 0) continue
      await peer.delete([begunList, item], context, { ...majorityOf(peer).write, signal })
      this.#copies.delete(item)
    }
  }

  #open(actions: readonly StoredAction[]): readonly StoredAction[] {
    return actions.filter(({ id }) => !this.#answered.has(id))
  }

  #noteAnswer(id: string): void {
    this.#answered.add(id)
    this.#attempts.decideFailures = 0
    this.#attempts.unendedSinceMs = undefined
    this.failures = 0
    this.stalledSinceMs = this.#parts.surroundings.monotonicMs()
  }

  #report(error: unknown): void {
    const run = this.#running
    const action = run && { name: run.action.name, user: this.#sender.user, id: run.action.id }
    this.failures += 1
    this.#parts.failed({ stage: run?.stage ?? 'store', action, error })
  }
}
