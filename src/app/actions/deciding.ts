/**
 * The first phase of an action (`README.md`): validates its input, and calls the app's `decide`.
 * The resulting *decision* is a refusal, or a plan for `apply` with its *claims*, the unique names
 * that only this action may hold (`claims.ts`). It is only a proposal, until the back ends agree on
 * it by Paxos (`action-run.ts`).
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { actionRecordMsMax, actionsBytesMax, actionStepMsMax } from '../../dynamo/core/limits.ts'
import { readingWith } from '../../store/extension/write-author.ts'
import { answersList, decisionKey } from '../keys/action-keys.ts'
import { Proposer } from '../agree/paxos.ts'
import { factsOf, withTimeout, unknownActionError, type Attempt } from './attempt.ts'
import { TaskGroup } from './begun-calls.ts'
import { checkClaim, rightToRelease } from './claims.ts'
import { CrashMarkers, roundsWithoutMarkers, suspectedCrashError } from './crash-markers.ts'
import { isRefusal, type ActionDefinition, type Deciding } from './definition.ts'
import {
  anyJson,
  bytesOf,
  lackReason,
  lostReason,
  refused,
  sentAtMs,
  unknownMarkerId,
  type Accepted,
  type Decision,
  type StoredAnswer
} from './stored.ts'

const decideAttemptsMax = 5
/**
 * How long an action of an unknown name waits before it is refused. During a deploy, a new page may
 * be live some minutes before its back end is.
 */
const unknownWaitMs = 300_000
const issuesMax = 5
const failedRefusal = refused('failed', 'The server has failed at this. Nothing was changed.')

/**
 * Returns the decision that this back end proposes, or throws if it must try again later. `rounds`
 * counts the Paxos rounds of all back ends for this action.
 */
export async function decide(attempt: Attempt, rounds: number): Promise<Decision> {
  const { dependencies, action, retryState } = attempt
  const { definitions, environment } = dependencies
  // The first two refusals keep an action from running twice. With `mayBeForgotten`, the action is
  // so old that it may have run, and its records have expired since. With `lost`, the device has
  // already seen an answer, which the servers have lost in a restore from a backup.
  if (attempt.mayBeForgotten)
    return refused('old', 'This was sent over 60 days ago, and may have been done then.')
  if (action.lost !== undefined) return refused('abandoned', lostReason)
  if (action.lacks !== undefined)
    return refused('failed', `${lackReason}: ${action.lacks}. Try again to go on without it.`)
  if (action.name === '' || bytesOf(action) === undefined)
    return refused('input', 'This has no name, or an input that cannot be stored.')
  if (retryState.decideFailures >= decideAttemptsMax) return failedRefusal
  if (await isEarlierTryAccepted(attempt)) return refused('conflict', 'This has been done already.')
  const definition = definitions.get(action.name)
  if (definition === undefined) {
    if (hasWaitedForDefinition(attempt))
      return refused('unknown', 'The server does not know this action. Reload the page.')
    await markUnknown(attempt)
    attempt.stage = 'decide'
    throw unknownActionError(action.name)
  }
  const callApp = (): Promise<Decision> => decideWithTimeout(attempt, definition)
  // Many rounds without a decision may mean that `decide` crashes its process. So each later call
  // stores a *marker* for as long as it runs. A crash leaves its marker behind, so the markers that
  // remain count the crashes.
  if (rounds <= roundsWithoutMarkers) return callApp()
  const markers = new CrashMarkers(dependencies, attempt.name, attempt.expiresAt)
  if (!(await markers.areTooMany())) {
    retryState.unendedSinceMs = undefined
    return markers.around(callApp)
  }
  // Too many marked calls have not ended. They may only be slow, so the action is refused only
  // after their timeout.
  retryState.unendedSinceMs ??= environment.monotonicMs()
  if (environment.monotonicMs() - retryState.unendedSinceMs > actionStepMsMax) return failedRefusal
  attempt.stage = 'decide'
  throw suspectedCrashError()
}

/** True once the wait for an action of an unknown name is over. The first call begins the wait. */
function hasWaitedForDefinition({ dependencies: { environment }, retryState }: Attempt): boolean {
  retryState.unknown.sinceMs ??= environment.monotonicMs()
  return environment.monotonicMs() - retryState.unknown.sinceMs >= unknownWaitMs
}

/**
 * True if an action that this one retries has been accepted. Say Ada's action is refused, and she
 * tries it again. Then the servers are restored to a backup that has the first action and not its
 * refusal, so both would be decided, and her request might be carried out twice. So this function
 * proposes a refusal of the first action by Paxos. If that refusal is agreed, only the retry can
 * run. If the first action turns out to be accepted already, the caller refuses the retry.
 */
async function isEarlierTryAccepted({
  dependencies,
  sender,
  action,
  expiresAt
}: Attempt): Promise<boolean> {
  for (const id of action.retries ?? []) {
    const proposer = new Proposer<Decision>(
      dependencies,
      decisionKey(`${sender.name}:${id}`),
      expiresAt
    )
    const decision = await proposer.propose(
      agreed => agreed ?? refused('conflict', 'This has been tried again, as a later action.')
    )
    if (decision.refusal === undefined && decision.isAbandoned !== true) return true
  }
  return false
}

/**
 * Tells the page that no back end here knows the action's name. Without this status marker, a
 * developer who has mistyped a name would see nothing for minutes.
 */
async function markUnknown({ dependencies, sender, action }: Attempt): Promise<void> {
  const { peer, environment, signal } = dependencies
  const key = [answersList(sender.name), unknownMarkerId(action.id)] as const
  const marker: StoredAnswer = { changed: [] }
  const expiresAt = Math.ceil(environment.wallMs()) + unknownWaitMs
  await peer.update(key, () => anyJson.encode(marker), { expiresAt, signal })
}

async function decideWithTimeout(
  attempt: Attempt,
  definition: ActionDefinition
): Promise<Decision> {
  attempt.stage = 'decide'
  try {
    const decision = await withTimeout(attempt.dependencies, callDecide(attempt, definition))
    attempt.stage = 'store'
    return decision
  } catch (error) {
    // An outage, of the store or of another service, is no reason to refuse what a user did.
    const { retryable } = Object(error) as { readonly retryable?: unknown }
    if (retryable !== true) attempt.retryState.decideFailures += 1
    throw error
  }
}

async function callDecide(attempt: Attempt, definition: ActionDefinition): Promise<Decision> {
  const { id, input } = attempt.action
  const checked = await definition.input['~standard'].validate(structuredClone(input))
  if (checked.issues !== undefined) return refused('input', reasonFor(checked.issues))
  const claims = new Set<string>()
  const releases = new Map<string, string>()
  const calls = new TaskGroup()
  const take = async (claim: string): Promise<boolean> => {
    const isHeld = await attempt.claims.take(claim, attempt.name)
    if (isHeld) claims.add(claim)
    return isHeld
  }
  const deciding: Deciding = {
    ...factsOf(attempt),
    sentAt: sentAtMs(id),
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
        // Only one action may release a holder's claim. So it first takes a second claim, whose
        // name stands for that right (`rightToRelease`).
        const holder = await attempt.claims.holderOf(claim, holderId)
        if (holder === undefined || !(await take(rightToRelease(claim, holder)))) return false
        releases.set(claim, holder)
        return true
      })
  }
  // Its reads ask a majority, or it could decide on a copy that lacks an answered action's effects.
  const reads = { peerId: attempt.dependencies.peer.peerId, options: deciding.strict }
  const plan = await readingWith(reads, async () => definition.decide(checked.value, deciding))
  if (isRefusal(plan)) return refused('rule', plan.reason)
  await calls.ended()
  const accepted: Accepted = {
    ...nameOf(attempt),
    plan,
    claims: [...claims],
    releases: [...releases]
  }
  // The decision is encoded inside an array, because Paxos stores it one level deeper, and JSON has
  // a depth limit. It is decoded again, so this back end goes on with what any other would read.
  const bytes = anyJson.encode([accepted])
  if (bytes.length > 2 * actionsBytesMax)
    throw new StoreError(
      'ERR_VALUE_TOO_LARGE',
      `A plan may have ${2 * actionsBytesMax} bytes. Let it name entries, and not hold them.`
    )
  return (anyJson.decode(bytes) as [Accepted])[0]
}

/**
 * Returns the action's name for its decision. An action's id has the time of its sending. If that
 * time is far from now, a random salt is added, which goes into the request ids of its steps.
 *
 * A modified client can send an id again after its records have expired. That is a new action, and
 * it is run again. But a step, such as an update of a counter, has a request id that is derived
 * from the action's id. The counter may still remember that request id from the first run, and
 * would skip the update as a duplicate. The two runs are at least `actionRecordMsMax` apart, so
 * they cannot both be within half of that from the id's time. At least one gets a salt, and so
 * their request ids differ.
 */
function nameOf({
  action: { id, name },
  dependencies
}: Attempt): Pick<Accepted, 'name' | 'salted'> {
  const { environment } = dependencies
  const isRecent = Math.abs(environment.wallMs() - sentAtMs(id)) < actionRecordMsMax / 2
  if (isRecent) return { name }
  return { name, salted: { name, salt: toHex(environment.randomBytes(8)) } }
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
