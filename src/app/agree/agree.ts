/**
 * The public call `agree`: a linearisable read-modify-write of one key.
 *
 * A *proposal* is one run of Paxos (`paxos.ts`). It takes several *rounds*, each under a higher
 * *ballot*, if other peers outbid it. Concurrent proposals of one peer for one key would only
 * outbid each other. So a peer makes one at a time, and the calls that wait meanwhile are batched
 * into the next, where their functions run in call order.
 *
 * A round that is outbid may have taken effect all the same, and its change must not be applied
 * twice. A value's *lineage* lists the ballots that have gone into it, so a later round can tell.
 */
import { equalBytes, toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { agreeCallsMax } from '../../dynamo/core/limits.ts'
import type { Json } from '../../store/api/json.ts'
import type { KeyInput } from '../../store/api/keys.ts'
import type { Peer } from '../../store/api/peer.ts'
import { json } from '../../store/peer/collections/json-codec.ts'
import { backedUp } from '../../store/extension/hooks.ts'
import { keyBytes, mustFit } from '../../store/support/key-input.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { realEnvironment, type Environment } from '../../store/support/environment.ts'
import { kindOf } from '../../store/support/text.ts'
import { includes, type Ballot, type Lineage } from './ballots.ts'
import { Proposer } from './paxos.ts'

/** Options of {@link agree}. */
export interface AgreeOptions {
  /** Ends the wait early. The call may still take effect. */
  readonly signal?: AbortSignal | undefined
}

type Outcome = { readonly value: unknown } | { readonly error: unknown }

interface Call {
  readonly change: (value: unknown) => unknown
  readonly signal: AbortSignal | undefined
  readonly settle: (outcome: Outcome) => void
}

type Outcomes = ReadonlyMap<Call, Outcome>

/**
 * Despite its name, this is a single round: one in which this peer has offered a changed value.
 * `outcomes` are the results that the calls get if that value takes effect. An owner may have
 * accepted it, even if the round was outbid.
 */
interface Proposal {
  readonly ballot: Ballot
  readonly outcomes: Outcomes
}

/** The calls that wait for the next proposal, by peer and key. */
const waitingCalls = new WeakMap<Peer, Map<string, Call[]>>()
/** The last change of each key that is not in the continuous backup yet. */
const unsavedChanges = new WeakMap<Peer, Map<string, Promise<void>>>()
const codec = json<unknown>()
/** An upper bound for the bytes that the promised and the accepted ballot add to a stored value. */
const stateBytes = 128

/**
 * Changes the JSON value of a key, and returns the result. All calls for one key take effect in one
 * order, whichever peer makes them. A call that resolves has taken effect once. `change` may run
 * several times, and one of its results counts. If it returns `undefined`, the key has no value any
 * more. Write the key only with `agree`, because a `put`, a delete or an expiry would forget what
 * was agreed. A page cannot call `agree`.
 *
 * It is a linearizable compare-and-set, by Paxos, and takes five requests. A call that fails may
 * still take effect, once. So to reserve a name, store who holds it, as the example does. A retry
 * can then tell that the failed call has reserved the name for the same user.
 *
 * With a continuous backup, a new value is in the bucket before the call resolves. So a counter
 * gives out no number twice, even if its machine is lost and restored. A call that changes the
 * value waits up to a second for that. Concurrent calls share the wait, so do not await many calls
 * one after the other.
 *
 * @throws `ERR_READ_QUORUM` or `ERR_WRITE_QUORUM` without a majority of the key's owners,
 * `ERR_NOT_DURABLE` if one of them is a tab, `ERR_CONFLICT` if others go on outbidding it. With the
 * outcome `indeterminate`, the call may still take effect
 *
 * @example const holder = await agree<string>(peer, 'usernames/ada', old => old ?? 'user-17')
 */
export function agree<Value = Json>(
  peer: Peer,
  key: KeyInput,
  change: (value: Value | undefined) => Value,
  options?: AgreeOptions
): Promise<Value> {
  return agreeIn(realEnvironment, peer, key, change, options)
}

export async function agreeIn<Value>(
  environment: Environment,
  peer: Peer,
  key: KeyInput,
  change: (value: Value | undefined) => Value,
  options?: AgreeOptions
): Promise<Value> {
  const bytes = keyBytes(key)
  const reader = new OptionReader('agree', options, ['signal'])
  const signal = reader.signal('signal')
  if (typeof change !== 'function')
    reader.problem('ERR_OPTIONS', `the third argument must be a function, got ${kindOf(change)}`)
  reader.finish()
  if (signal?.aborted === true) throw aborted('none')

  const byKey = waitingCalls.get(peer) ?? new Map<string, Call[]>()
  waitingCalls.set(peer, byKey)
  const name = toMapKey(bytes)
  const calls = byKey.get(name) ?? []
  if (calls.length >= agreeCallsMax)
    throw new StoreError(
      'ERR_OVERLOADED',
      `${agreeCallsMax} calls of agree wait for this key already. Try again in a moment.`
    )
  const { promise, resolve: settle } = Promise.withResolvers<Outcome>()
  const abort = (): void => settle({ error: aborted('indeterminate') })
  signal?.addEventListener('abort', abort)
  calls.push({ change: change as Call['change'], signal, settle })
  const isProposing = byKey.has(name)
  if (!isProposing) {
    byKey.set(name, calls)
    void proposeUntilDrained(environment, peer, bytes, calls)
  }
  const outcome = await promise
  signal?.removeEventListener('abort', abort)
  if ('error' in outcome) throw outcome.error
  return outcome.value as Value
}

/**
 * Proposes for all waiting `calls` of one key, batch after batch. Calls that arrive during a
 * proposal join the array, and form the next batch.
 */
async function proposeUntilDrained(
  environment: Environment,
  peer: Peer,
  key: Uint8Array,
  calls: Call[]
): Promise<void> {
  const name = toMapKey(key)
  const dependencies = { peer, environment, signal: new AbortController().signal }
  while (calls.length > 0)
    await proposeFor(calls.splice(0), new Proposer(dependencies, key), hasChanged =>
      valueBackedUp(peer, name, hasChanged)
    )
  waitingCalls.get(peer)?.delete(name)
}

/**
 * Returns a promise that the key's value is in the continuous backup. A call must not resolve
 * before that. Say that `agree` hands out invoice number 17, and the server is then lost and
 * restored. No device has a copy of that write to send again, so 17 would be handed out once more.
 * A call that only reads waits for the change that it has read, and otherwise not at all.
 */
function valueBackedUp(peer: Peer, name: string, hasChanged: boolean): Promise<void> | undefined {
  const saving = hasChanged ? backedUp(peer) : undefined
  if (saving === undefined) return unsavedChanges.get(peer)?.get(name)
  const byKey = unsavedChanges.get(peer) ?? new Map<string, Promise<void>>()
  unsavedChanges.set(peer, byKey.set(name, saving))
  void saving.then(() => byKey.get(name) === saving && byKey.delete(name))
  return saving
}

/**
 * Runs one batch of calls as one proposal, and settles each call. `saved` returns a promise if
 * their results must first wait for the backup.
 */
async function proposeFor(
  calls: readonly Call[],
  proposer: Proposer<unknown>,
  saved: (hasChanged: boolean) => Promise<void> | undefined
): Promise<void> {
  const proposals: Proposal[] = []
  let outcomes: Outcomes = new Map()
  try {
    await proposer.propose((old, { ballot, lineage }) => {
      // Say that Ada's first round adds 1, reaches one owner, and is outbid. Ben may read her value
      // there, and build on it. Her next round must then not add 1 again. It still proposes the
      // value that it finds, because that value may be at one owner only.
      const earlier = appliedProposalOf(proposals, lineage)
      const next = earlier === undefined ? applyCalls(old, calls) : { ...earlier, value: old }
      outcomes = next.outcomes
      if (next.value !== old || earlier !== undefined) proposals.push({ ballot, outcomes })
      return next.value
    })
  } catch (cause) {
    const error = isStoreError(cause) ? withOutcome(cause, proposer.hasProposed) : cause
    outcomes = new Map(calls.map(call => [call, { error }]))
  }
  const settleCalls = (): void => {
    for (const [{ settle }, outcome] of outcomes) settle(outcome)
  }
  // The calls wait for the backup, but the next proposal does not, so that one upload to the backup
  // serves many proposals.
  const saving = saved(proposals.length > 0)
  if (saving === undefined) settleCalls()
  else void saving.then(settleCalls)
}

/**
 * Returns the earlier round whose change is already part of the value with this lineage, or
 * `undefined` if none is. A lineage is bounded, so `includes` may be unable to tell. Both applying
 * the change again and skipping it could then be wrong, so this throws `ERR_CONFLICT`.
 */
export function appliedProposalOf<Own extends { readonly ballot: Ballot }>(
  proposals: readonly Own[],
  lineage: Lineage
): Own | undefined {
  const applied = proposals.find(({ ballot }) => includes(lineage, ballot) === true)
  if (applied !== undefined) return applied
  const isNoneApplied = proposals.every(({ ballot }) => includes(lineage, ballot) === false)
  if (isNoneApplied) return undefined
  throw new StoreError(
    'ERR_CONFLICT',
    'Others have changed the key, and it no longer tells whether this call has taken effect. ' +
      'Read the value before you try again.'
  )
}

/**
 * Runs the functions of the calls in turn. The value is `old` itself if they have not changed it.
 */
function applyCalls(old: unknown, calls: readonly Call[]): { value: unknown; outcomes: Outcomes } {
  const outcomes = new Map<Call, Outcome>()
  const before = encoded(old)
  let current = before
  for (const call of calls) {
    if (call.signal?.aborted === true) continue
    try {
      // Each function gets a copy, so that it cannot change what an earlier call returns.
      const value = call.change(current && codec.decode(current))
      current = encoded(value)
      outcomes.set(call, { value })
    } catch (error) {
      outcomes.set(call, { error })
    }
  }
  const isSame = current && before ? equalBytes(current, before) : current === before
  if (isSame) return { value: old, outcomes }
  return { value: current && codec.decode(current), outcomes }
}

/** Throws for a value that would fail the proposal, and with it the other calls. */
function encoded(value: unknown): Uint8Array | undefined {
  if (value === undefined) return undefined
  if (value instanceof Promise)
    throw new StoreError(
      'ERR_VALUE_NOT_SERIALIZABLE',
      'The function of agree must not be async. Await what it needs before the call.'
    )
  // The value is stored inside the Paxos state, one level deeper. The array stands for that level,
  // so that JSON's depth limit is checked too.
  mustFit(codec.encode([value]).length + stateBytes)
  return codec.encode(value)
}

/**
 * Sets an error's `outcome`, which tells the caller whether her call may have taken effect. That is
 * so once a value has been proposed. The failed request's own outcome would mislead: it may have
 * written only a Paxos promise, which changes no value.
 */
function withOutcome(cause: StoreError, hasProposed: boolean): StoreError {
  const outcome = hasProposed ? 'indeterminate' : 'none'
  if (cause.class !== 'QuorumError' || cause.code === 'ERR_CONFLICT')
    return new StoreError(cause.code, cause.message, { outcome, details: cause.details, cause })
  const message = "agree did not reach a majority of the key's owners. Try again when it can."
  return new StoreError(cause.code, message, { outcome, cause })
}

function aborted(outcome: 'none' | 'indeterminate'): StoreError {
  return new StoreError('ERR_ABORTED', 'The signal has ended this call of agree.', { outcome })
}
