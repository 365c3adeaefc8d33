/**
 * One attempt of one back end at one action, which is a command that a device has queued
 * (`README.md`): agree by Paxos on the decision to accept or refuse it, apply it, and write the
 * answer. The app defines an action by two functions: `decide` accepts or refuses it, and `apply`
 * has its effects. Those effects are *steps*, such as sending a mail, and each step's result is
 * recorded so that a later attempt skips it (`steps.ts`). Any number of back ends may attempt one
 * action at once, and may be killed at any point. `sender-queue.ts` makes the attempts.
 *
 * The agreed decision names its *runner*, the one back end that may call `apply`. Another back end
 * puts its own name there only when the runner has left the group of running back ends
 * (`dependencies.group`), has overrun its time, or has released the action.
 *
 * `complete` is the main path: `#agree`, then `#carryOut`, then `#answer`.
 *
 * An action that keeps failing is *stuck*: it is shown to the operator, and is still retried. It
 * can then be *abandoned*, which ends it with a refusal although some of its steps may be done.
 *
 * An accepted decision may hold *claims*, which are unique names such as a booked seat
 * (`claims.ts`), and may list the claims to release once it is applied.
 */
import { assert, isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { actionStepMsMax } from '../../dynamo/core/limits.ts'
import type { Context } from '../../store/api/keys.ts'
import { answersList, decisionKey } from '../keys/action-keys.ts'
import { backedUp } from '../../store/extension/hooks.ts'
import { writingAs } from '../../store/extension/write-author.ts'
import { majorityOf, Proposer } from '../agree/paxos.ts'
import {
  factsOf,
  recordExpiry,
  runSteps,
  unknownActionError,
  type Attempt,
  type RetryState,
  type RunDependencies,
  type Sender
} from './attempt.ts'
import { Claims } from './claims.ts'
import { decide } from './deciding.ts'
import type { InboxValue } from './inbox-value.ts'
import { dropPayloads } from './payloads.ts'
import { Steps } from './steps.ts'
import {
  anyJson,
  refused,
  type Accepted,
  type Decision,
  type Runner,
  type StoredAction,
  type StoredAnswer
} from './stored.ts'
import { stuckAfterAttempts } from './stuck-actions.ts'
import type { ActionFailure } from './types.ts'

export interface WrittenAnswer {
  readonly answer: StoredAnswer
  readonly context: Context
}

export interface RunOptions {
  readonly sender: Sender
  readonly action: StoredAction
  readonly inbox: InboxValue | undefined
  readonly retryState: RetryState
  /** True if no back end seems to have begun the action. */
  readonly isNew: boolean
}

type LeftToAnother = 'answered by another' | 'run by another'

interface Agreement {
  readonly decision: Decision
  /** Resolves when the backup has a decision that is to be applied. */
  readonly inBackup?: Promise<void> | undefined
}

/**
 * The longest time for which a runner may keep an action: one `apply`, its last step, and the
 * requests before and after it.
 */
const runnerMsMax = 1.5 * actionStepMsMax
const abandoned = refused(
  'abandoned',
  'This kept failing, and was given up. It may be partly done.'
)

/** How much longer this back end leaves the action to the runner that it has seen last. */
export function runnerLeftMs(
  { group, environment }: RunDependencies,
  { otherRunner }: RetryState
): number {
  if (otherRunner?.runner === undefined) return 0
  const leftMs = otherRunner.sinceMs + runnerMsMax - environment.monotonicMs()
  return Math.max(Math.min(group.goneInMs(otherRunner.runner.id), leftMs), 0)
}

export class ActionRun implements Attempt {
  readonly dependencies: RunDependencies
  readonly sender: Sender
  readonly action: StoredAction
  readonly name: string
  readonly retryState: RetryState
  readonly claims: Claims
  readonly expiresAt: number
  /**
   * Release 0.3.0 could let all records of an action expire while the action was still in its
   * inbox. This is true for an action that is old enough for that to have happened. Nobody can tell
   * whether it has run, so it is refused.
   */
  readonly mayBeForgotten: boolean
  /** What the attempt is doing now, which is reported if it fails. */
  stage: ActionFailure['stage'] = 'store'
  readonly #proposer: Proposer<Decision>
  #agreement: Promise<Agreement | LeftToAnother> | undefined
  #beganMs = 0
  /** The runner that this attempt has proposed, which names this back end. */
  #runner: Runner | undefined

  /**
   * One device's actions run in order, so this attempt may be created while the previous action
   * still runs. It uses that time to begin the prepare phase of Paxos, which calls no app code.
   */
  constructor(
    dependencies: RunDependencies,
    { sender, action, inbox, retryState, isNew }: RunOptions
  ) {
    const { environment } = dependencies
    this.dependencies = dependencies
    this.sender = sender
    this.action = action
    this.name = `${sender.name}:${action.id}`
    this.retryState = retryState
    this.expiresAt = recordExpiry(environment, inbox?.writtenMs ?? 0)
    this.mayBeForgotten = environment.wallMs() > (inbox?.forgottenAfterMs ?? Infinity)
    this.claims = new Claims(dependencies, this.expiresAt)
    this.#proposer = new Proposer(dependencies, decisionKey(this.name), this.expiresAt)
    this.#proposer.prepareEarly(isNew)
  }

  /** The attempts of all back ends, as far as this one knows. */
  get attempts(): number {
    return Math.max(this.#runner?.attempt ?? 0, this.retryState.failures)
  }

  /**
   * True if a failure of this attempt makes the action *stuck*, which shows it to the operator. A
   * timeout counts at once, because several attempts that time out would take minutes.
   */
  get makesStuck(): boolean {
    const tookMs = this.dependencies.environment.monotonicMs() - this.#beganMs
    return this.attempts >= stuckAfterAttempts || tookMs >= actionStepMsMax
  }

  get hasBegun(): boolean {
    return this.#agreement !== undefined
  }

  get subject(): NonNullable<ActionFailure['action']> {
    return { name: this.action.name, user: this.sender.user, id: this.action.id }
  }

  /**
   * Agrees on the decision before `complete` is called. This never rejects: if the agreement fails,
   * `complete` throws that error later.
   */
  async decideAhead(): Promise<void> {
    this.#agreement ??= this.#agree()
    await this.#agreement.catch(() => undefined)
  }

  /** Runs the whole attempt. `beforeAnswer` is called when the action has had all its effects. */
  async complete(beforeAnswer: () => Promise<void>): Promise<WrittenAnswer | LeftToAnother> {
    // If an earlier attempt of this back end has ended its `apply`, only the answer is missing.
    const agreement = this.retryState.applied ?? (await (this.#agreement ??= this.#agree()))
    const isLeftToAnother = typeof agreement === 'string'
    if (isLeftToAnother) return agreement
    const answer = await this.#carryOut(agreement)
    await beforeAnswer()
    const written = await this.#answer(answer)
    // Large plans and step results (*payloads*) are not needed once the action has its answer. A
    // failure to drop them is ignored, because their records expire anyway.
    await dropPayloads(this, agreement.decision).catch(() => undefined)
    return written
  }

  /**
   * Agrees on the decision and its runner. The app's `decide` is called only if no decision exists
   * yet, and at most once in this attempt.
   */
  async #agree(): Promise<Agreement | LeftToAnother> {
    const { retryState, dependencies } = this
    this.#beganMs = dependencies.environment.monotonicMs()
    // `wasAgreed` becomes true if Paxos finds an earlier decision. Such a decision stays, and at
    // most its runner changes.
    let ownDecision: Decision | undefined
    let wasAgreed = false as boolean
    const decision = await this.#proposer.propose(async (agreed, { ballot: [rounds] }) => {
      wasAgreed ||= agreed !== undefined
      if (agreed !== undefined) return this.#mayRun(agreed) ? this.#asRunner(agreed) : agreed
      if (dependencies.stuck.isAbandoned(this.name)) return abandoned
      return this.#asRunner((ownDecision ??= await decide(this, rounds)))
    })
    // An action with an earlier decision may have its answer already: the runner may have answered
    // it just now, or a modified client may have sent an answered action again.
    if (wasAgreed && (await this.#hasAnswer())) return 'answered by another'
    if (decision.refusal !== undefined || decision.isDone === true) return { decision }
    if (decision.runner?.id !== dependencies.group.id) return this.#leaveToRunner(decision)
    retryState.otherRunner = undefined
    if (decision.claims.length > 0) await this.claims.keep(this.name, decision.claims)
    return { decision, inBackup: backedUp(dependencies.peer) }
  }

  /**
   * Leaves the action to the other back end that the decision names. It throws if that runner's
   * time is up, and this back end cannot take over because it lacks the action's definition.
   */
  #leaveToRunner(decision: Accepted): 'run by another' {
    if (runnerLeftMs(this.dependencies, this.retryState) > 0 || this.#canHandle(decision))
      return 'run by another'
    this.stage = 'apply'
    throw unknownActionError(nameOf(decision))
  }

  /** Calls the app's `apply` if the decision asks for that, and resolves to the answer. */
  async #carryOut({ decision, inBackup }: Agreement): Promise<StoredAnswer> {
    const { retryState } = this
    if (retryState.applied !== undefined) return this.#releaseClaims(retryState.applied)
    if (decision.refusal !== undefined) return { ...decision, changed: [] }
    if (decision.isAbandoned === true) return this.#giveUp(decision, abandoned)
    // `isDone` says that the action was applied and answered before. Its *plan*, the data that
    // `decide` hands to `apply`, has been dropped since.
    if (decision.isDone === true) return { changed: [] }
    // If the servers have a continuous backup, the decision must be in it before any effect. Say
    // that `decide` picks invoice number 17, and `apply` mails it to Ada. If the servers were then
    // restored without that decision, `decide` would run again, and might pick another number.
    await inBackup
    const steps = this.#stepsOf(decision)
    try {
      retryState.applied = { decision, changed: await this.#apply(decision, steps) }
    } catch (error) {
      retryState.changingStarts.noteFailure(steps, this.#report)
      // A rule of the app's model may have rejected a write, such as a stock below zero. That ends
      // the action only once it is stuck, because another write, such as one that refills the
      // stock, may still make the rejected one valid. An action that is partly done, such as one
      // that has charged a card, stays stuck, because a deploy can still complete it.
      if (this.makesStuck && isRejection(error) && !steps.isPartlyDone)
        return this.#endRejected(error)
      throw error
    }
    return this.#releaseClaims(retryState.applied)
  }

  /**
   * Gives up the role of runner, so that other back ends try an action that keeps failing here.
   * They may have what this back end lacks.
   */
  async release(): Promise<void> {
    // Another back end would repeat a step that has ended here but is not recorded yet.
    if (this.#runner === undefined || this.retryState.unrecorded.size > 0) return
    const runner = { ...this.#runner, id: 'nobody' }
    await this.#proposer.propose(agreed =>
      this.#isRunnerOf(agreed) ? { ...agreed, runner } : agreed
    )
  }

  /**
   * True if this back end is the runner, or may become it. It also notes when it first saw another
   * runner's attempt, because that runner's time counts from then.
   */
  #mayRun(agreed: Decision): boolean {
    if (agreed.refusal !== undefined) return false
    const { retryState, dependencies } = this
    const { runner } = agreed
    if (runner?.id === dependencies.group.id) return true
    const lastSeen = retryState.otherRunner?.runner
    const isSameAttempt = lastSeen?.id === runner?.id && lastSeen?.attempt === runner?.attempt
    if (retryState.otherRunner === undefined || !isSameAttempt)
      retryState.otherRunner = { runner, sinceMs: dependencies.environment.monotonicMs() }
    return runnerLeftMs(dependencies, retryState) === 0 && this.#canHandle(agreed)
  }

  #isRunnerOf(decision: Decision | undefined): decision is Accepted {
    return decision?.refusal === undefined && decision?.runner?.id === this.dependencies.group.id
  }

  /** True if this back end has the action's definition, or needs none since it is abandoned. */
  #canHandle(decision: Accepted): boolean {
    const { definitions, stuck } = this.dependencies
    return (
      definitions.has(nameOf(decision)) ||
      decision.isAbandoned === true ||
      stuck.isAbandoned(this.name)
    )
  }

  /**
   * Returns the decision with this back end as its runner. The count of attempts rises once for
   * this attempt, however many rounds Paxos takes.
   */
  #asRunner(decision: Decision): Decision {
    if (decision.refusal !== undefined) return decision
    const { group, stuck } = this.dependencies
    const { id, attempt = 0 } = decision.runner ?? {}
    const isCountedAlready = id === group.id && attempt === this.#runner?.attempt
    this.#runner = { id: group.id, attempt: isCountedAlready ? attempt : attempt + 1 }
    const abandonment = stuck.isAbandoned(this.name) && ({ isAbandoned: true } as const)
    return { ...decision, runner: this.#runner, ...abandonment }
  }

  #stepsOf(decision: Accepted): Steps {
    const { retryState, attempts } = this
    return new Steps(this.dependencies, {
      // The steps' request ids are derived from this name. Say that a modified client sends an old
      // id again, after its records have expired. An entry may still remember the request ids of
      // the first run, and would skip the new updates as duplicates. So the decision on an id that
      // is far from today's date has a random salt, which makes the request ids new
      // (`deciding.ts`).
      action: this.name + (decision.salted?.salt ?? ''),
      isRepeated: attempts > 1,
      expiresAt: this.expiresAt,
      unrecorded: retryState.unrecorded,
      results: retryState.results,
      largeRecords: retryState.largeRecords,
      report: this.#report
    })
  }

  readonly #report = (error: unknown): void =>
    this.dependencies.failed({ stage: 'apply', action: this.subject, error })

  async #apply(decision: Accepted, steps: Steps): Promise<StoredAnswer['changed']> {
    const { definitions, stuck, group } = this.dependencies
    const { retryState, attempts } = this
    assert(decision.runner?.id === group.id, 'only the agreed runner applies an action')
    assert(retryState.applied === undefined, 'an apply that has ended does not run again')
    // An `apply` that crashes its process reports nothing, so the next attempt reports it.
    if (attempts > stuckAfterAttempts && !stuck.has(this.name))
      await stuck.report(this, 'apply', suspectedCrashError())
    const { tasks, once, update, step, startJob } = steps
    this.stage = 'apply'
    const definition = definitions.get(nameOf(decision))
    if (definition === undefined) throw unknownActionError(nameOf(decision))
    const applying = { ...factsOf(this), once, update, step, startJob }
    await writingAs({ via: 'action', name: nameOf(decision), user: this.sender.user }, () =>
      runSteps(this.dependencies, tasks, () => definition.apply(decision.plan, applying))
    )
    this.stage = 'store'
    return steps.changed
  }

  /**
   * Abandons an action whose write the model has rejected. That is agreed first, so that no other
   * back end applies an action that was answered as refused.
   */
  async #endRejected(error: StoreError): Promise<StoredAnswer> {
    const ended = await this.#proposer.propose(agreed =>
      this.#isRunnerOf(agreed) ? { ...agreed, isAbandoned: true } : agreed
    )
    if (ended?.refusal !== undefined || ended?.isAbandoned !== true) throw error
    this.#report(error)
    this.stage = 'store'
    const reason = `${String(error.details['reason'])} This was given up, and may be partly done.`
    return this.#giveUp(ended, refused('abandoned', reason))
  }

  /**
   * Ends an abandoned action. An action that means to release a claim, as a cancellation frees a
   * seat, has first taken the exclusive right to release that claim. An abandoned action will never
   * use those rights, so it gives them up, and a later cancellation can take them.
   */
  async #giveUp(decision: Accepted, answer: typeof abandoned): Promise<StoredAnswer> {
    await this.claims.giveUpRights(this.name, decision.claims)
    return { ...answer, changed: [] }
  }

  async #releaseClaims({
    decision,
    changed
  }: NonNullable<RetryState['applied']>): Promise<StoredAnswer> {
    for (const [claim, holder] of decision.releases) await this.claims.release(claim, holder)
    return { changed }
  }

  async #hasAnswer(): Promise<boolean> {
    const { peer, signal } = this.dependencies
    const key = [answersList(this.sender.name), this.action.id] as const
    return (await peer.get(key, { ...majorityOf(peer).read, signal })).values.length > 0
  }

  /**
   * Stores the answer. The answer gets its expiry later, when its device has seen it
   * (`garbage-collector.ts`).
   */
  async #answer(answer: StoredAnswer): Promise<WrittenAnswer> {
    const { peer, signal } = this.dependencies
    const key = [answersList(this.sender.name), this.action.id] as const
    const options = { ...majorityOf(peer).write, signal }
    // The action's effects must be in the continuous backup before the device sees the answer. The
    // answer itself need not be: if a restore loses it, a back end finds all steps done, and
    // answers again.
    await backedUp(peer)
    const { context } = await peer.put(key, null, anyJson.encode(answer), options)
    return { answer, context }
  }
}

/** The action's name. A salted decision of 0.10.0 or earlier has the name only in `salted`. */
function nameOf({ name, salted }: Accepted): string {
  return salted?.name ?? name
}

/**
 * True if the model has rejected a write. An error with a cause does not count: one of the model's
 * functions has thrown, which a deploy can fix.
 */
function isRejection(error: unknown): error is StoreError {
  return isStoreError(error) && error.code === 'ERR_REJECTED' && error.cause === undefined
}

function suspectedCrashError(): StoreError {
  return new StoreError(
    'ERR_USAGE',
    'The back ends of the earlier attempts have gone. This action may be what crashes them.'
  )
}
