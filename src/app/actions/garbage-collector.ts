/**
 * Garbage collection of answered actions, which runs in every back end. An *inbox* is the queue of
 * actions of one device (the *sender*), and an *answer* is the stored result of an action. The back
 * ends share the senders among themselves, and a sender's *primary* is the one that serves it
 * first.
 *
 * There are two jobs:
 * 1. Expiring answers. An answer has no expiry while its action is in the inbox, so a device that
 *    returns after months still finds it. A device shows that it has seen an answer by removing the
 *    action, and the answer then gets its expiry (`#expireSeen`).
 * 2. Compacting inboxes. A device may go offline and leave its answered actions in the inbox. Every
 *    back end reads all inboxes when it starts, so those actions are replaced by *stubs*, which are
 *    actions without their inputs (`#replaceByStubs`). The device still shows a refused action with
 *    its input, so that input is first moved into the answer, as its field `moved`.
 *
 * Each change of a sender's inbox or answers schedules one *cleanup* for that sender. It always
 * does the first job, and does the second once the inbox has been quiet for a while.
 */
import { isStoreError } from '../../dynamo/core/errors.ts'
import { actionsBytesMax, tombstoneGraceMsDefault } from '../../dynamo/core/limits.ts'
import type { RangeEntry } from '../../store/api/requests.ts'
import { answersList, inboxScopeOf, inboxList } from '../keys/action-keys.ts'
import { majorityOf } from '../agree/paxos.ts'
import type { WrittenAnswer } from './action-run.ts'
import { recordExpiry, type RunDependencies, type Sender } from './attempt.ts'
import { stubsOf, type InboxValue } from './inbox-value.ts'
import { readAnswers } from './read-answers.ts'
import { anyJson, type StoredAnswer } from './stored.ts'
import type { FairSemaphore } from './fair-semaphore.ts'

export interface GarbageCollectorDependencies extends RunDependencies {
  readonly semaphore: FairSemaphore
  /** True while this sender, or any, has actions without an answer. */
  isBusy(sender?: string): boolean
}

/** The pending cleanup of one sender. */
interface Cleanup {
  readonly sender: Sender
  inbox: InboxValue | undefined
  /** When the inbox last changed, or its last action was answered, by the monotonic clock. */
  changedMs: number
  /** How often in a row the cleanup has been postponed for running actions. */
  postponements: number
  /** The ids that have left the inbox. */
  readonly removed: Set<string>
  /** The answers that this back end has written, which it can rewrite without a read. */
  readonly written: Map<string, WrittenAnswer>
  /** Cancels the timer, while the cleanup is scheduled. */
  cancel: (() => void) | undefined
  /** The cleanup's run, while it is under way. */
  work: Promise<void> | undefined
}

/**
 * The delays before a cleanup. `primary` gives an open page the time to remove its own actions. A
 * back end that is not the sender's primary waits for `secondary`, and `retry` follows a failure.
 */
const waitMs = { primary: 3000, secondary: 20_000, retry: 30_000 } as const
/** Cleanup yields to a burst of actions, but sustained load must not starve it. */
const postponementsMax = 5
const writesAtOnce = 8
/**
 * How long a device retains the write of its inbox, to send it again if the servers lose it.
 *
 * Say that Ada's action is refused, and the servers are then restored from a backup that is older
 * than the action. Her device has retained the write that put the action into her inbox, and sends
 * it again, so she gets the action and its input back. But a device stops retaining a write once
 * another write has superseded it, as the stubs would. The restore would then lose the input for
 * good. So an inbox with a refused action gets no stubs within this time.
 */
const retainedMs = tombstoneGraceMsDefault / 2

export class GarbageCollector {
  readonly #dependencies: GarbageCollectorDependencies
  /** By sender, the ids of the actions in its inbox. An empty inbox has no entry. */
  readonly #inboxIds = new Map<string, ReadonlySet<string>>()
  readonly #cleanups = new Map<string, Cleanup>()
  #isStopping = false

  constructor(dependencies: GarbageCollectorDependencies) {
    this.#dependencies = dependencies
    dependencies.signal.addEventListener('abort', () => {
      for (const { cancel } of this.#cleanups.values()) cancel?.()
    })
  }

  /** The actions of a sender that this back end has answered lately. */
  answeredOf(sender: string): Iterable<string> {
    return this.#cleanups.get(sender)?.written.keys() ?? []
  }

  onInbox(sender: Sender, inbox: InboxValue): void {
    const ids = new Set(inbox.actions.map(({ id }) => id))
    const removed = [...(this.#inboxIds.get(sender.name) ?? [])].filter(id => !ids.has(id))
    if (ids.size === 0) this.#inboxIds.delete(sender.name)
    else this.#inboxIds.set(sender.name, ids)
    const needsCleanup = removed.length > 0 || hasInputs(inbox)
    if (!needsCleanup && !this.#cleanups.has(sender.name)) return
    const cleanup = this.#touch(sender)
    cleanup.inbox = inbox
    if (this.#dependencies.group.isPrimaryFor(sender.name))
      for (const id of removed) cleanup.removed.add(id)
  }

  onAnswer(sender: Sender, id: string, written: WrittenAnswer): void {
    this.#touch(sender).written.set(id, written)
  }

  /** Called when the sender's last action has its answer. */
  onDrained(sender: string): void {
    const cleanup = this.#cleanups.get(sender)
    if (cleanup !== undefined) this.#touch(cleanup.sender)
  }

  /**
   * At a stop, expires the answers that devices have seen. A later back end could not do that,
   * since only this one has watched their actions leave the inboxes. The stubs can be left to the
   * next back end, which finds the answered actions still in the inboxes.
   */
  async stop(): Promise<void> {
    this.#isStopping = true
    const ending = [...this.#cleanups.values()].map(async cleanup => {
      cleanup.cancel?.()
      await cleanup.work
      await this.#dependencies.semaphore.run(cleanup.sender.user, '', () =>
        this.#expireSeen(cleanup)
      )
    })
    await Promise.allSettled(ending)
  }

  /**
   * Notes that a sender's inbox or answers have changed, and schedules its cleanup if none is due.
   */
  #touch(sender: Sender): Cleanup {
    const cleanup = this.#cleanups.get(sender.name) ?? {
      sender,
      inbox: undefined,
      changedMs: 0,
      postponements: 0,
      removed: new Set<string>(),
      written: new Map<string, WrittenAnswer>(),
      cancel: undefined,
      work: undefined
    }
    this.#cleanups.set(sender.name, cleanup)
    cleanup.changedMs = this.#dependencies.environment.monotonicMs()
    if (cleanup.cancel === undefined && cleanup.work === undefined)
      this.#schedule(cleanup, waitMs.primary)
    return cleanup
  }

  #schedule(cleanup: Cleanup, delayMs: number): void {
    const { environment, signal } = this.#dependencies
    if (this.#isStopping || signal.aborted) return
    cleanup.cancel = environment.schedule(delayMs, () => {
      cleanup.cancel = undefined
      if (this.#dependencies.isBusy() && cleanup.postponements++ < postponementsMax)
        return this.#schedule(cleanup, waitMs.primary)
      cleanup.postponements = 0
      cleanup.work = this.#run(cleanup)
    })
  }

  async #run(cleanup: Cleanup): Promise<void> {
    const { sender, changedMs } = cleanup
    let retryMs: number | undefined
    try {
      // A cleanup needs a permit, as an action does. `''` takes the place of the action's name.
      await this.#dependencies.semaphore.run(sender.user, '', async () => {
        retryMs = await this.#collect(cleanup)
      })
    } catch (error) {
      retryMs = waitMs.retry
      const isOutage = this.#dependencies.signal.aborted || (isStoreError(error) && error.retryable)
      if (!isOutage) this.#dependencies.failed({ stage: 'store', action: undefined, error })
    }
    cleanup.work = undefined
    const hasChangedMeanwhile = cleanup.changedMs !== changedMs
    if (retryMs !== undefined || hasChangedMeanwhile)
      this.#schedule(cleanup, retryMs ?? waitMs.primary)
    else if (!this.#dependencies.isBusy(sender.name)) this.#cleanups.delete(sender.name)
  }

  /**
   * Runs one cleanup. If it is too early for the stubs, it returns the delay until the next
   * attempt.
   */
  async #collect(cleanup: Cleanup): Promise<number | undefined> {
    const { group, environment } = this.#dependencies
    await this.#expireSeen(cleanup)
    const { sender, inbox, changedMs } = cleanup
    if (inbox === undefined || !hasInputs(inbox) || this.#dependencies.isBusy(sender.name))
      return undefined
    const quietMs = group.isPrimaryFor(sender.name) ? waitMs.primary : waitMs.secondary
    const leftMs = changedMs + quietMs - environment.monotonicMs()
    if (leftMs > 0) return Math.min(Math.ceil(leftMs), waitMs.primary)
    await this.#replaceByStubs(cleanup, inbox)
    return undefined
  }

  /** Gives an expiry to the answers whose actions are no longer in the inbox. */
  async #expireSeen({ sender, inbox, removed, written }: Cleanup): Promise<void> {
    const listed = this.#inboxIds.get(sender.name)
    // A merge of two versions of the inbox can bring a removed action back.
    for (const id of removed) if (listed?.has(id) === true) removed.delete(id)
    const seen = [...new Set([...removed, ...written.keys()])].filter(
      id => listed?.has(id) !== true
    )
    const unread = seen.filter(id => !written.has(id))
    const read = await readAnswers(this.#dependencies, sender.name, unread)
    const expiresAt = recordExpiry(this.#dependencies.environment, inbox?.writtenMs ?? 0)
    await inBatches(seen, async id => {
      const entry = read.get(id)
      // A stored answer that has its expiry already needs no write. The rewrite also drops `moved`,
      // because the device no longer shows the action.
      const known = written.get(id) ?? (entry && !expires(entry) ? answerIn(entry) : undefined)
      if (known !== undefined)
        await this.#rewrite(sender, id, known, { ...known.answer, moved: undefined }, expiresAt)
      removed.delete(id)
      written.delete(id)
    })
  }

  /**
   * Compacts an inbox. The page shows a refusal with its input, so that input first moves to the
   * answer.
   */
  async #replaceByStubs({ sender, written }: Cleanup, inbox: InboxValue): Promise<void> {
    const { peer, signal, environment } = this.#dependencies
    const ids = inbox.actions.map(({ id }) => id)
    const read = await readAnswers(this.#dependencies, sender.name, ids)
    const answered = answeredActionsOf(inbox, read)
    const isYoung = environment.wallMs() - inbox.writtenMs < retainedMs
    const mustKeepRefusals = isYoung && answered.some(({ isMoving }) => isMoving)
    const areAllAnswered = inbox.actions.every(({ id, stub }) => stub !== undefined || read.has(id))
    // A back end reads only a limited number of actions from an inbox. If a modified client has
    // written more, `isWhole` is false, and writing the stubs would erase the unread actions.
    const mayCompact =
      inbox.isWhole &&
      areAllAnswered &&
      !mustKeepRefusals &&
      fitInInbox(answered.flatMap(({ moved }) => moved ?? []))
    await inBatches(answered, async ({ id, known, moved, isMoving, isExpiring }) => {
      // An answer is rewritten for either of two reasons. Its action is about to become a stub, and
      // the refused input must move into it. Or it has an expiry, which it must not have while its
      // action is in the inbox. That happens if a back end of 0.3.0 wrote it, or if a merge has
      // brought its action back.
      if (!isExpiring && !(mayCompact && isMoving)) return
      const answer = mayCompact ? { ...known.answer, moved } : known.answer
      await this.#rewrite(sender, id, known, answer, Infinity)
      written.delete(id)
    })
    if (!mayCompact) return
    const key = [inboxList(inboxScopeOf(sender.name)), sender.name] as const
    await peer.put(key, inbox.context, stubsOf(inbox.actions), {
      ...majorityOf(peer).write,
      signal
    })
  }

  async #rewrite(
    sender: Sender,
    id: string,
    { context }: WrittenAnswer,
    answer: StoredAnswer,
    expiresAt: number
  ): Promise<void> {
    const { peer, signal } = this.#dependencies
    const options = { ...majorityOf(peer).write, expiresAt, signal }
    await peer.put([answersList(sender.name), id], context, anyJson.encode(answer), options)
  }
}

/** An action that is still in its inbox, and has an answer. */
interface AnsweredAction {
  readonly id: string
  readonly known: WrittenAnswer
  /** The input of a refused action, as its answer must carry it once the action is a stub. */
  readonly moved: StoredAnswer['moved']
  /** True for a refused action that is no stub yet, so its input has still to move. */
  readonly isMoving: boolean
  /** True if the stored answer has an expiry. */
  readonly isExpiring: boolean
}

function answeredActionsOf(
  inbox: InboxValue,
  answers: ReadonlyMap<string, RangeEntry>
): readonly AnsweredAction[] {
  return inbox.actions.flatMap(action => {
    const entry = answers.get(action.id)
    if (entry === undefined) return []
    const known = answerIn(entry)
    const isMoving = known.answer.refusal !== undefined && action.stub === undefined
    const moved = isMoving ? { input: action.input } : known.answer.moved
    return { id: action.id, known, moved, isMoving, isExpiring: expires(entry) }
  })
}

function hasInputs({ actions }: InboxValue): boolean {
  return actions.some(({ stub }) => stub === undefined)
}

/** True if every value of a stored answer has an expiry. */
function expires({ siblings }: RangeEntry): boolean {
  return siblings.every(({ value, expiresAt }) => value === undefined || expiresAt !== undefined)
}

function answerIn({ values, context }: RangeEntry): WrittenAnswer {
  const answers = values.map(bytes => anyJson.decode(bytes) as StoredAnswer)
  return { answer: answers.find(({ moved }) => moved) ?? (answers[0] as StoredAnswer), context }
}

/**
 * True if these inputs together would fit into one inbox. A device may not store more through its
 * answers than through its inbox.
 */
function fitInInbox(inputs: readonly unknown[]): boolean {
  try {
    return anyJson.encode(inputs).length <= actionsBytesMax
  } catch {
    return false
  }
}

async function inBatches<Item>(
  items: readonly Item[],
  work: (item: Item) => Promise<void>
): Promise<void> {
  for (let at = 0; at < items.length; at += writesAtOnce)
    await Promise.all(items.slice(at, at + writesAtOnce).map(work))
}
