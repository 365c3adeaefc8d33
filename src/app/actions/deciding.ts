/** Makes the decision that one attempt proposes for an action. It calls the app's `decide`. */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { actionRecordMsMax, actionsBytesMax, actionStepMsMax } from '../../dynamo/core/limits.ts'
import { answersList, decisionKey } from '../keys/action-keys.ts'
import { Proposer } from '../agree/paxos.ts'
import { factsOf, inTime, unknown, type Attempt } from './attempt.ts'
import { BegunCalls } from './begun-calls.ts'
import { checkClaim, rightToRelease } from './claims.ts'
import { CrashNotes, roundsWithoutNotes, unended } from './crash-notes.ts'
import { isRefusal, type ActionDefinition, type Deciding } from './definition.ts'
import {
  anyJson,
  bytesOf,
  lostReason,
  refused,
  sentAtMs,
  unknownNoteId,
  type Accepted,
  type Decision,
  type StoredAnswer
} from './stored.ts'

const decideAttemptsMax = 5
/** The page of a new version may be there some minutes before its back end is. */
const unknownWaitMs = 300_000
const issuesMax = 5
const failed = refused('failed', 'The server has failed at this. Nothing was changed.')

/** `rounds` counts those of all back ends for this action. */
export async function decide(attempt: Attempt, rounds: number): Promise<Decision> {
  const { deps, action, history } = attempt
  const { definitions, surroundings } = deps
  if (attempt.mayBeForgotten)
    return refused('old', 'This was sent over 60 days ago, and may have been done then.')
  if (action.lost !== undefined) return refused('abandoned', lostReason)
  if (action.name === '' || bytesOf(action) === undefined)
    return refused('input', 'This has no name, or an input that cannot be stored.')
  if (history.decideFailures >= decideAttemptsMax) return failed
  if (await isEarlierTryAccepted(attempt)) return refused('conflict', 'This has been done already.')
  const definition = definitions.get(action.name)
  if (definition === undefined) {
    history.unknown.sinceMs ??= surroundings.monotonicMs()
    if (surroundings.monotonicMs() - history.unknown.sinceMs >= unknownWaitMs)
      return refused('unknown', 'The server does not know this action. Reload the page.')
    await noteUnknown(attempt)
    attempt.stage = 'decide'
    throw unknown(action.name)
  }
  const ask = (): Promise<Decision> => tryApp(attempt, definition)
  if (rounds <= roundsWithoutNotes) return ask()
  const notes = new CrashNotes(deps, attempt.name, attempt.expiresAt)
  if (!(await notes.areTooMany())) {
    history.unendedSinceMs = undefined
    return notes.around(ask)
  }
  // Those calls may only be slow, until they have had the time that any call gets.
  history.unendedSinceMs ??= surroundings.monotonicMs()
  if (surroundings.monotonicMs() - history.unendedSinceMs > actionStepMsMax) return failed
  attempt.stage = 'decide'
  throw unended()
}

/**
 * Ada's action is refused, and she tries it again. Then the servers are restored to a backup that
 * has the first action and not its refusal, so both would be decided. The first one is therefore
 * refused once more, unless it has been accepted meanwhile.
 */
async function isEarlierTryAccepted({
  deps,
  sender,
  action,
  expiresAt
}: Attempt): Promise<boolean> {
  for (const id of action.retries ?? []) {
    const proposer = new Proposer<Decision>(deps, decisionKey(`${sender.name}:${id}`), expiresAt)
    const decision = await proposer.propose(
      agreed => agreed ?? refused('conflict', 'This has been tried again, as a later action.')
    )
    if (decision.refusal === undefined && decision.isAbandoned !== true) return true
  }
  return false
}

/** Without this note, a developer who has mistyped a name would see nothing for minutes. */
async function noteUnknown({ deps, sender, action }: Attempt): Promise<void> {
  const { peer, surroundings, signal } = deps
  const key = [answersList(sender.name), unknownNoteId(action.id)] as const
  const note: StoredAnswer = { changed: [] }
  const expiresAt = Math.ceil(surroundings.wallMs()) + unknownWaitMs
  await peer.update(key, () => anyJson.encode(note), { expiresAt, signal })
}

async function tryApp(attempt: Attempt, definition: ActionDefinition): Promise<Decision> {
  attempt.stage = 'decide'
  try {
    const decision = await inTime(attempt.deps, askApp(attempt, definition))
    attempt.stage = 'store'
    return decision
  } catch (error) {
    // An outage, of the store or of another service, is no reason to refuse what a user did.
    const { retryable } = Object(error) as { readonly retryable?: unknown }
    if (retryable !== true) attempt.history.decideFailures += 1
    throw error
  }
}

async function askApp(attempt: Attempt, definition: ActionDefinition): Promise<Decision> {
  const { id, input } = attempt.action
  const checked = await definition.input['~standard'].validate(structuredClone(input))
  if (checked.issues !== undefined) return refused('input', reasonFor(checked.issues))
  const claims = new Set<string>()
  const releases = new Map<string, string>()
  const calls = new BegunCalls()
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
        const holder = await attempt.claims.holderOf(claim, holderId)
        if (holder === undefined || !(await take(rightToRelease(claim, holder)))) return false
        releases.set(claim, holder)
        return true
      })
  }
  const plan = await definition.decide(checked.value, deciding)
  if (isRefusal(plan)) return refused('rule', plan.reason)
  await calls.ended()
  const accepted: Accepted = {
    ...nameOf(attempt),
    plan,
    claims: [...claims],
    releases: [...releases]
  }
  // The stored state of `agree` is one level deeper. The copy is what another back end would get.
  const bytes = anyJson.encode([accepted])
  if (bytes.length > 2 * actionsBytesMax)
    throw new StoreError(
      'ERR_VALUE_TOO_LARGE',
      `A plan may have ${2 * actionsBytesMax} bytes. Let it name entries, and not hold them.`
    )
  return (anyJson.decode(bytes) as [Accepted])[0]
}

/** Of two runs of one id that the records' lifetime lies between, at least one gets a salt. */
function nameOf({ action: { id, name }, deps }: Attempt): Pick<Accepted, 'name' | 'salted'> {
  const { surroundings } = deps
  return Math.abs(surroundings.wallMs() - sentAtMs(id)) < actionRecordMsMax / 2
    ? { name }
    : { name: '', salted: { name, salt: toHex(surroundings.randomBytes(8)) } }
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
