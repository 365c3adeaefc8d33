/**
 * Keeps finished work from costing anything.
 *
 * An answer has no expiry while its action is in the inbox, so a device that returns after months
 * still finds it. A device shows that it has seen an answer by removing the action, and the answer
 * then gets its expiry. If the device has left, its answered actions are replaced by stubs
 * (`inbox-value.ts`), so that no later start reads their inputs.
 */
import { isStoreError } from '../../dynamo/core/errors.ts'
import { actionsBytesMax, tombstoneGraceMsDefault } from '../../dynamo/core/limits.ts'
import type { RangeEntry } from '../../store/api/requests.ts'
import { answersList, inboxGroupOf, inboxList } from '../keys/action-keys.ts'
import { majorityOf } from '../agree/paxos.ts'
import type { WrittenAnswer } from './action-run.ts'
import { recordExpiry, type RunDeps, type Sender } from './attempt.ts'
import { stubsOf, type InboxValue } from './inbox-value.ts'
import { readAnswers } from './read-answers.ts'
import { anyJson, type StoredAnswer } from './stored.ts'
import type { Turns } from './turns.ts'

export interface TidyingDeps extends RunDeps {
  readonly turns: Turns
  /** True while this sender, or any, has actions without an answer. */
  isBusy(sender?: string): boolean
}

/** What may be left to do for one sender. */
interface Chores {
  readonly sender: Sender
  inbox: InboxValue | undefined
  /** When the inbox last changed, or its last action was answered, by the monotonic clock. */
  changedMs: number
  /** How often the chores have given way to actions in a row. */
  delays: number
  /** The ids that have left the inbox. */
  readonly removed: Set<string>
  /** The answers of this back end, which it can rewrite without a read. */
  readonly written: Map<string, WrittenAnswer>
  cancel: (() => void) | undefined
  work: Promise<void> | undefined
}

/**
 * A page that is open removes its actions within the first time. The second is for a back end that
 * is not the sender's first, and the third follows a failure.
 */
const waitMs = { first: 3000, other: 20_000, again: 30_000 } as const
/** Chores give way to a burst of actions, but not to a load that lasts. */
const delaysMax = 5
const writesAtOnce = 8
/**
 * So long a device retains the write of its inbox, unless stubs replace that write. After a restore,
 * that write is all that is left of a refused action.
 */
const retainedMs = tombstoneGraceMsDefault / 2

export class Tidying {
  readonly #deps: TidyingDeps
  /** The ids in each inbox that has any. */
  readonly #listed = new Map<string, ReadonlySet<string>>()
  readonly #chores = new Map<string, Chores>()
  #isStopping = false

  constructor(deps: TidyingDeps) {
    this.#deps = deps
    deps.signal.addEventListener('abort', () => {
      for (const { cancel } of this.#chores.values()) cancel?.()
    })
  }

  /** The actions of a sender that this back end has answered lately. */
  answeredOf(sender: string): Iterable<string> {
    return this.#chores.get(sender)?.written.keys() ?? []
  }

  tookInbox(sender: Sender, inbox: InboxValue): void {
    const ids = new Set(inbox.actions.map(({ id }) => id))
    const removed = [...(this.#listed.get(sender.name) ?? [])].filter(id => !ids.has(id))
    if (ids.size === 0) this.#listed.delete(sender.name)
    else this.#listed.set(sender.name, ids)
    if (removed.length === 0 && !hasInputs(inbox) && !this.#chores.has(sender.name)) return
    const chores = this.#touch(sender)
    chores.inbox = inbox
    if (this.#deps.room.isFirstFor(sender.name)) for (const id of removed) chores.removed.add(id)
  }

  wrote(sender: Sender, id: string, written: WrittenAnswer): void {
    this.#touch(sender).written.set(id, written)
  }

  /** The sender's last action has its answer. */
  drained(sender: string): void {
    const chores = this.#chores.get(sender)
    if (chores !== undefined) this.#touch(chores.sender)
  }

  /** No other back end knows what has been seen. The stubs are left to the next one. */
  async stop(): Promise<void> {
    this.#isStopping = true
    const ending = [...this.#chores.values()].map(async chores => {
      chores.cancel?.()
      await chores.work
      await this.#deps.turns.run(chores.sender.user, '', () => this.#expireSeen(chores))
    })
    await Promise.allSettled(ending)
  }

  #touch(sender: Sender): Chores {
    const chores = this.#chores.get(sender.name) ?? {
      sender,
      inbox: undefined,
      changedMs: 0,
      delays: 0,
      removed: new Set<string>(),
      written: new Map<string, WrittenAnswer>(),
      cancel: undefined,
      work: undefined
    }
    this.#chores.set(sender.name, chores)
    chores.changedMs = this.#deps.surroundings.monotonicMs()
    if (chores.cancel === undefined && chores.work === undefined) this.#later(chores, waitMs.first)
    return chores
  }

  #later(chores: Chores, delayMs: number): void {
    const { surroundings, signal } = this.#deps
    if (this.#isStopping || signal.aborted) return
    chores.cancel = surroundings.schedule(delayMs, () => {
      chores.cancel = undefined
      if (this.#deps.isBusy() && chores.delays++ < delaysMax)
        return this.#later(chores, waitMs.first)
      chores.delays = 0
      chores.work = this.#work(chores)
    })
  }

  async #work(chores: Chores): Promise<void> {
    const { sender, changedMs } = chores
    let againMs: number | undefined
    try {
      await this.#deps.turns.run(
        sender.user,
        '',
        async () => void (againMs = await this.#tidy(chores))
      )
    } catch (error) {
      againMs = waitMs.again
      const isOutage = this.#deps.signal.aborted || (isStoreError(error) && error.retryable)
      if (!isOutage) this.#deps.failed({ stage: 'store', action: undefined, error })
    }
    chores.work = undefined
    if (againMs !== undefined || chores.changedMs !== changedMs)
      this.#later(chores, againMs ?? waitMs.first)
    else if (!this.#deps.isBusy(sender.name)) this.#chores.delete(sender.name)
  }

  /** Returns when to look again, if it is too early for the stubs. */
  async #tidy(chores: Chores): Promise<number | undefined> {
    const { room, surroundings } = this.#deps
    await this.#expireSeen(chores)
    const { sender, inbox, changedMs } = chores
    if (inbox === undefined || !hasInputs(inbox) || this.#deps.isBusy(sender.name)) return undefined
    const quietMs = room.isFirstFor(sender.name) ? waitMs.first : waitMs.other
    const leftMs = changedMs + quietMs - surroundings.monotonicMs()
    if (leftMs > 0) return Math.min(Math.ceil(leftMs), waitMs.first)
    await this.#replaceByStubs(chores, inbox)
    return undefined
  }

  async #expireSeen({ sender, inbox, removed, written }: Chores): Promise<void> {
    const listed = this.#listed.get(sender.name)
    for (const id of removed) if (listed?.has(id) === true) removed.delete(id)
    const seen = [...new Set([...removed, ...written.keys()])].filter(
      id => listed?.has(id) !== true
    )
    const unread = seen.filter(id => !written.has(id))
    const read = await readAnswers(this.#deps, sender.name, unread)
    const expiresAt = recordExpiry(this.#deps.surroundings, inbox?.writtenMs ?? 0)
    await inGroups(seen, async id => {
      const entry = read.get(id)
      const known = written.get(id) ?? (entry && !expires(entry) ? answerIn(entry) : undefined)
      if (known !== undefined)
        await this.#rewrite(sender, id, known, { ...known.answer, moved: undefined }, expiresAt)
      removed.delete(id)
      written.delete(id)
    })
  }

  /** A refusal is shown with its input, which therefore moves to its answer. */
  async #replaceByStubs({ sender, written }: Chores, inbox: InboxValue): Promise<void> {
    const { peer, signal, surroundings } = this.#deps
    const ids = inbox.actions.map(({ id }) => id)
    const read = await readAnswers(this.#deps, sender.name, ids)
    const answered = inbox.actions.flatMap(action => {
      const entry = read.get(action.id)
      if (entry === undefined) return []
      const known = answerIn(entry)
      const isMoving = known.answer.refusal !== undefined && action.stub === undefined
      const moved = isMoving ? { input: action.input } : known.answer.moved
      return { id: action.id, known, moved, isMoving, isExpiring: expires(entry) }
    })
    const isYoung = surroundings.wallMs() - inbox.writtenMs < retainedMs
    const isDue =
      inbox.isWhole &&
      inbox.actions.every(({ id, stub }) => stub !== undefined || read.has(id)) &&
      !((inbox.isOfOldPage || isYoung) && answered.some(({ isMoving }) => isMoving)) &&
      fits(answered.flatMap(({ moved }) => moved ?? []))
    await inGroups(answered, async ({ id, known, moved, isMoving, isExpiring }) => {
      // An answer of 0.3.0 expires, and so does one whose action a merge has brought back.
      if (!isExpiring && !(isDue && isMoving)) return
      const answer = isDue ? { ...known.answer, moved } : known.answer
      await this.#rewrite(sender, id, known, answer, Infinity)
      written.delete(id)
    })
    if (!isDue) return
    const key = [inboxList(inboxGroupOf(sender.name)), sender.name] as const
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
    const { peer, signal } = this.#deps
    const options = { ...majorityOf(peer).write, expiresAt, signal }
    await peer.put([answersList(sender.name), id], context, anyJson.encode(answer), options)
  }
}

function hasInputs({ actions }: InboxValue): boolean {
  return actions.some(({ stub }) => stub === undefined)
}

function expires({ siblings }: RangeEntry): boolean {
  return siblings.every(({ value, expiresAt }) => value === undefined || expiresAt !== undefined)
}

function answerIn({ values, context }: RangeEntry): WrittenAnswer {
  const answers = values.map(bytes => anyJson.decode(bytes) as StoredAnswer)
  return { answer: answers.find(({ moved }) => moved) ?? (answers[0] as StoredAnswer), context }
}

/** The answers of a device hold no more inputs than its inbox could. */
function fits(inputs: readonly unknown[]): boolean {
  try {
    return anyJson.encode(inputs).length <= actionsBytesMax
  } catch {
    return false
  }
}

async function inGroups<Item>(
  items: readonly Item[],
  work: (item: Item) => Promise<void>
): Promise<void> {
  for (let at = 0; at < items.length; at += writesAtOnce)
    await Promise.all(items.slice(at, at + writesAtOnce).map(work))
}
