/**
 * One attempt of one back end at one action: agree on the decision, apply it, and write the answer.
 * Any number of back ends may do that at once, and may be killed at any line.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { toHex } from '../../core/bytes/bytes.ts'
import { sha256 } from '../../core/bytes/hash.ts'
import { StoreError } from '../../core/errors.ts'
import { actionAgeMsMax, actionsBytesMax, actionStepMsMax } from '../../core/limits.ts'
import { answersList, decisionKey } from '../../support/action-keys.ts'
import type { Surroundings } from '../../support/surroundings.ts'
import { utf8 } from '../../support/text.ts'
import { majorityOf, Proposer, type ProposerParts } from '../agree/paxos.ts'
import { BegunCalls } from './begun-calls.ts'
import { checkClaim, Claims, rightToRelease } from './claims.ts'
import { CrashNotes, roundsWithoutNotes, unended } from './crash-notes.ts'
import { Refusal, type ActionDefinition, type Applying, type Deciding } from './definition.ts'
import {
  anyJson,
  bytesOf,
  forgottenAtMs,
  refused,
  sentAtMs,
  unknownNoteId,
  type Accepted,
  type Decision,
  type StoredAction,
  type StoredAnswer
} from './stored.ts'
import type { ActionFailure } from './types.ts'

export interface RunParts extends ProposerParts {
  readonly definitions: ReadonlyMap<string, ActionDefinition>
}

export interface Sender {
  /** `user:peerId` */
  readonly name: string
  readonly user: string
  readonly peerId: string
}

/** What the earlier attempts at an action have met. */
export interface Attempts {
  /** How often `decide` has thrown for a reason that will not pass. */
  decideFailures: number
  /** Since when this back end has met names that it does not know. */
  unknownSinceMs: number | undefined
  /** Since when it has found too many calls of `decide` that have not ended. */
  unendedSinceMs: number | undefined
}

const decideAttemptsMax = 5
/** The page of a new version may be there some minutes before its back end is. */
const unknownWaitMs = 300_000
const changedEntriesMax = 64
const issuesMax = 5
const failed = refused('failed', 'The server has failed at this. Nothing was changed.')

export class ActionRun {
  readonly action: StoredAction
  /** What it is doing, or was doing when it threw. */
  stage: ActionFailure['stage'] = 'store'
  readonly #parts: RunParts
  readonly #sender: Sender
  /** Unique in the cluster. */
  readonly #name: string
  readonly #expiresAt: number
  readonly #proposer: Proposer<Decision>
  readonly #claims: Claims

  /** Begins the requests that can be made while the action before this one runs. */
  constructor(parts: RunParts, sender: Sender, action: StoredAction) {
    this.action = action
    this.#parts = parts
    this.#sender = sender
    this.#name = `${sender.name}:${action.id}`
    this.#expiresAt = forgottenAtMs(action.id, parts.surroundings.wallMs())
    this.#proposer = new Proposer(parts, decisionKey(this.#name), this.#expiresAt)
    this.#claims = new Claims(parts)
    this.#proposer.prepareEarly()
  }

  /** Resolves to the decision, or to `undefined` if another attempt has answered the action. */
  async complete(attempts: Attempts): Promise<Decision | undefined> {
    const { peer, signal } = this.#parts
    const { read, write } = majorityOf(peer)
    let own: Decision | undefined
    const decision = await this.#proposer.propose(
      async (agreed, { ballot: [rounds] }) =>
        agreed ?? (own ??= await this.#decide(attempts, rounds))
    )
    const answerKey = [answersList(this.#sender.name), this.action.id] as const
    // A changed page can send an action again when its entries have long forgotten its steps.
    if (decision !== own && (await peer.get(answerKey, { ...read, signal })).values.length > 0)
      return undefined
    const changed = decision.refusal === undefined ? await this.#carryOut(decision) : []
    const answer: StoredAnswer = { refusal: decision.refusal, changed }
    const options = { ...write, expiresAt: this.#expiresAt, signal }
    await peer.put(answerKey, null, anyJson.encode(answer), options)
    return decision
  }

  async #decide(attempts: Attempts, rounds: number): Promise<Decision> {
    const { definitions, surroundings } = this.#parts
    const { id, name } = this.action
    if (surroundings.wallMs() - sentAtMs(id) > actionAgeMsMax)
      return refused('old', 'This was sent over 30 days ago, or the clock of the device is wrong.')
    if (name === '' || bytesOf(this.action) === undefined)
      return refused('input', 'This has no name, or an input that cannot be stored.')
    if (attempts.decideFailures >= decideAttemptsMax) return failed
    const definition = definitions.get(name)
    if (definition === undefined) {
      attempts.unknownSinceMs ??= surroundings.monotonicMs()
      if (surroundings.monotonicMs() - attempts.unknownSinceMs >= unknownWaitMs)
        return refused('unknown', 'The server does not know this action. Reload the page.')
      await this.#noteUnknown()
      this.stage = 'decide'
      throw unknown(name)
    }
    const ask = (): Promise<Decision> => this.#tryApp(definition, attempts)
    if (rounds <= roundsWithoutNotes) return ask()
    const notes = new CrashNotes(this.#parts, this.#name, this.#expiresAt)
    if (!(await notes.areTooMany())) {
      attempts.unendedSinceMs = undefined
      return notes.around(ask)
    }
    // Those calls may only be slow, until they have had the time that any call gets.
    attempts.unendedSinceMs ??= surroundings.monotonicMs()
    if (surroundings.monotonicMs() - attempts.unendedSinceMs > actionStepMsMax) return failed
    this.stage = 'decide'
    throw unended()
  }

  /** Without this note, a developer who has mistyped a name would see nothing for minutes. */
  async #noteUnknown(): Promise<void> {
    const { peer, surroundings, signal } = this.#parts
    const key = [answersList(this.#sender.name), unknownNoteId(this.action.id)] as const
    const note: StoredAnswer = { changed: [] }
    const expiresAt = Math.ceil(surroundings.wallMs()) + unknownWaitMs
    await peer.update(key, () => anyJson.encode(note), { expiresAt, signal })
  }

  async #tryApp(definition: ActionDefinition, attempts: Attempts): Promise<Decision> {
    this.stage = 'decide'
    try {
      const decision = await inTime(this.#parts.surroundings, this.#askApp(definition))
      this.stage = 'store'
      return decision
    } catch (error) {
      // An outage, of the store or of another service, is no reason to refuse what a user did.
      const { retryable } = Object(error) as { readonly retryable?: unknown }
      if (retryable !== true) attempts.decideFailures += 1
      throw error
    }
  }

  async #askApp(definition: ActionDefinition): Promise<Decision> {
    const { name, input } = this.action
    const checked = await definition.input['~standard'].validate(structuredClone(input))
    if (checked.issues !== undefined) return refused('input', reasonFor(checked.issues))
    const claims = new Set<string>()
    const releases = new Map<string, string>()
    const calls = new BegunCalls()
    const take = async (claim: string): Promise<boolean> => {
      const isHeld = await this.#claims.take(claim, this.#name)
      if (isHeld) claims.add(claim)
      return isHeld
    }
    const deciding: Deciding = {
      ...this.#facts(),
      claim: claim =>
        calls.add(async () => {
          checkClaim(claim)
          return take(claim)
        }),
      release: (claim, holderId) =>
        calls.add(async () => {
          checkClaim(claim)
          if (typeof holderId !== 'string')
            throw new StoreError(
              'ERR_OPTIONS',
              'release needs the id of the action that holds the claim. Let that action store its id.'
            )
          const holder = await this.#claims.holderOf(claim, holderId)
          if (holder === undefined || !(await take(rightToRelease(claim, holder)))) return false
          releases.set(claim, holder)
          return true
        })
    }
    const plan = await definition.decide(checked.value, deciding)
    if (plan instanceof Refusal) return refused('rule', plan.reason)
    await calls.ended()
    const accepted: Accepted = { name, plan, claims: [...claims], releases: [...releases] }
    // The stored state of `agree` is one level deeper. The copy is what another back end would get.
    const bytes = anyJson.encode([accepted])
    if (bytes.length > 2 * actionsBytesMax)
      throw new StoreError(
        'ERR_VALUE_TOO_LARGE',
        `A plan may have ${2 * actionsBytesMax} bytes. Let it name entries, and not hold them.`
      )
    return (anyJson.decode(bytes) as [Accepted])[0]
  }

  async #carryOut({ name, plan, claims, releases }: Accepted): Promise<StoredAnswer['changed']> {
    const { peer, definitions, surroundings } = this.#parts
    if (claims.length > 0) await this.#claims.keep(this.#name, claims)
    const { read, write } = majorityOf(peer)
    const stepOf = (...step: readonly unknown[]): ReturnType<Applying['once']> => ({
      ...write,
      requestId: toHex(sha256(utf8(JSON.stringify([this.#name, ...step])))).slice(0, 32)
    })
    const updates = new Map<string, number>()
    const steps = new BegunCalls()
    const applying: Applying = {
      ...this.#facts(),
      once: step => stepOf(step),
      update: (collection, id, change) => {
        const entry = JSON.stringify([collection.list, id])
        const count = (updates.get(entry) ?? 0) + 1
        updates.set(entry, count)
        const options = { ...read, ...stepOf(entry, count) }
        return steps.add(async () => void (await collection.update(id, change, options)))
      }
    }
    this.stage = 'apply'
    const definition = definitions.get(name)
    if (definition === undefined) throw unknown(name)
    await inTime(surroundings, definition.apply(plan, applying))
    await steps.ended()
    this.stage = 'store'
    for (const [claim, holder] of releases) await this.#claims.release(claim, holder)
    return [...updates.keys()]
      .slice(0, changedEntriesMax)
      .map(entry => JSON.parse(entry) as [string, string])
  }

  #facts(): Pick<Deciding, 'user' | 'peerId' | 'id' | 'strict'> {
    const { user, peerId } = this.#sender
    return { user, peerId, id: this.action.id, strict: majorityOf(this.#parts.peer).read }
  }
}

/** A function of the app that never returns would keep its turn from other users. */
async function inTime<Result>(
  surroundings: Surroundings,
  work: Result | Promise<Result>
): Promise<Result> {
  const { promise: late, reject } = Promise.withResolvers<never>()
  const cancel = surroundings.schedule(actionStepMsMax, () =>
    reject(new StoreError('ERR_USAGE', `The function has not ended in ${actionStepMsMax} ms.`))
  )
  return Promise.race([work, late]).finally(cancel)
}

function unknown(name: string): StoreError {
  return new StoreError(
    'ERR_NOT_FOUND',
    `This back end has no action ${JSON.stringify(name)}. It waits for a back end that has.`
  )
}

function reasonFor(issues: readonly StandardSchemaV1.Issue[]): string {
  return issues
    .slice(0, issuesMax)
    .map(({ path = [], message }) => {
      const steps = path.map(step => String(typeof step === 'object' ? step.key : step))
      return steps.length === 0 ? message : `${steps.join('.')}: ${message}`
    })
    .join('; ')
}
