/**
 * A linearizable *register*: one key that holds one row of a table (`tables.ts`), and changes by
 * compare-and-swap. A plain put would not do for accounts: if two servers used one reset token at
 * once, both would succeed.
 *
 * It uses the Paxos of `app/agree`. A server that wants to change the row is a *proposer*. In each
 * *round*, it picks a *ballot*, which is a round number with a tie-breaker. It stores a *promise*
 * of that ballot, and then the new value, each at a majority. If a higher ballot gets in between,
 * the proposer is *outbid*, and tries another round. A round that seemed lost may still have taken
 * effect. So the value has a *lineage*, which lists the ballots of the proposals that it was made
 * from.
 *
 * This file adds two things to that Paxos (see `README.md`):
 *
 * - A state that a majority has accepted is marked as *agreed*, so that a later read needs one
 *   `get`, and no round.
 * - The key of a removed row is deleted, so that its bytes do not stay. A tombstone has no value,
 *   so the last ballot is kept in the request id of the delete. It is still needed. Say that a
 *   server crashes while it extends Ada's login, and she signs out at another. When the first
 *   server is back, its write lies beside the tombstone, and must lose by its lower ballot.
 */
import { jitteredBackoffMs } from '../../dynamo/core/backoff.ts'
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Context } from '../../store/api/keys.ts'
import type { SiblingInfo } from '../../store/api/requests.ts'
import { pause } from '../../store/support/pause.ts'
import { accountRemovalMark } from '../../app/keys/removal-keys.ts'
import { appliedProposalOf } from '../../app/agree/agree.ts'
import { compare, includes, type Ballot, type Lineage } from '../../app/agree/ballots.ts'
import {
  authorOf,
  empty,
  majorityOf,
  merged,
  Paxos,
  stateIn,
  type State
} from '../../app/agree/paxos.ts'
import type { Row } from './schema.ts'
import { readQuorumOf, type Item, type Key, type Store } from './store.ts'
import { withMutex } from './peer-mutex.ts'

export interface Stored {
  readonly format: 1
  readonly row: Row
  /** When the store deletes the row by itself, in milliseconds since 1970. */
  readonly expiresAtMs?: number | undefined
  /**
   * The id of the user on whom the row depends. A sign-up writes rows such as the password before
   * it writes the user. Readers ignore such a row until that user exists.
   */
  readonly needsUser?: string | undefined
}

export interface Changed {
  readonly before: Stored | undefined
  readonly after: Stored | undefined
}

/**
 * Computes the new row. It runs in each round, after the promise. To change nothing, it returns its
 * argument.
 */
type Change = (old: Stored | undefined) => Promise<Stored | undefined> | Stored | undefined

/**
 * A key without a row is `undefined` if it has never had one. It is `removing` from the Paxos round
 * of a removal until the remover deletes the key, and `removed` from then on. The lineage stays
 * while it is `removing`, so that the remover can still learn that it has succeeded.
 */
type Value = Stored | 'removing' | 'removed' | undefined

interface RowState extends State {
  readonly value?: Value
  readonly isAgreed?: boolean
}

/** What one Paxos round of a call has proposed. */
interface Proposal extends Changed {
  readonly ballot: Ballot
}

interface Reading {
  readonly state: RowState
  readonly context: Context
  /** True if the row is removed, but a late write has put its old bytes beside the tombstone. */
  readonly hasStaleRow: boolean
}

/**
 * How long a key that has only ballots, and no row, is kept. Only a crash or a race leaves such a
 * key. The time is long enough to outlast a server's outage.
 */
const ballotsKeptMs = 7 * 24 * 3_600_000
/**
 * A tombstone has no value, so its Paxos state is in the first 24 digits of its request id: whether
 * the key has had a row (1 digit), the ballot's round (7), and the ballot's tie-breaker (16).
 */
const deleteIdPattern = /^(.)(.{7})(.{16})/

const polling = { most: 10, firstMs: 10, longestMs: 500 }

export class Register {
  readonly #store: Store
  readonly #key: Key
  readonly #isRemoval: boolean

  /**
   * `isRemoval` says that the changes remove an account or a login. Each written value then ends
   * with `accountRemovalMark`. A server with a full disk keeps some space for urgent writes. A
   * login may use only a part of that space, and the mark lets this write use all of it. So Ada can
   * still sign out on a server that takes no more logins.
   */
  constructor(store: Store, key: Key, isRemoval = false) {
    this.#store = store
    this.#key = key
    this.#isRemoval = isRemoval
  }

  /**
   * Returns the agreed row. A caller that has just read the key from a majority, in a range, passes
   * it as `item`, which saves the `get`.
   */
  async read(item?: Item): Promise<Stored | undefined> {
    const { state, hasStaleRow } = item === undefined ? await this.#read() : readingOf(item)
    if (state.isAgreed === true && !hasStaleRow) return rowIn(state.value)
    // The state is not marked as agreed, so a change may be under way, and it takes a Paxos round
    // to settle that. A server that is cut off cannot run one, and returns what it has. Otherwise
    // Ada would be locked out if the connection had failed just while her login was being extended.
    if (this.#store.isLocal === true) return rowIn(state.value)
    return this.#withMutex(() => this.#fenceAs(this.#store.peer))
  }

  /**
   * Reads the row, and *fences* any change that is under way: if a proposer has begun a round, this
   * runs one with a higher ballot. That change then either is part of the result, or is outbid and
   * must start again. So it cannot take effect later without running its `Change` again.
   */
  fence(): Promise<Stored | undefined> {
    // This bypasses the mutex. Two changes in this process may each hold the mutex of their own row
    // and fence the other's, and would deadlock. Without the mutex it may run beside another
    // proposal of this peer, so it needs an author of its own.
    return this.#fenceAs({})
  }

  /**
   * Implements `fence`. `author` is an object whose identity stands for the proposer in ballots. A
   * value's lineage (`app/agree/ballots.ts`) remembers only a few proposers. If each read were a
   * proposer of its own, a flood of reads would push a writer out of the lineage, and that writer
   * could no longer tell whether its round had taken effect. So `read` passes the peer as the
   * author.
   */
  async #fenceAs(author: object): Promise<Stored | undefined> {
    const { state, hasStaleRow } = await this.#read()
    if (isSettled(state) && !hasStaleRow) return rowIn(state.value)
    return (await this.#propose(author, old => old)).after
  }

  /** Gives a change that is under way about two seconds to end. Its proposer may have crashed. */
  awaitPendingChange(): Promise<void> {
    return this.#pollUntil(isSettled)
  }

  /**
   * Waits until the proposer who has outbid this one has finished. A proposer that loses backs off
   * for longer each time, while a busy back end begins each of its changes with the shortest
   * backoff. Without this wait, that back end would always outbid the others, and starve them.
   */
  #yieldTo(rival: Ballot): Promise<void> {
    return this.#pollUntil(
      ({ accepted, isAgreed }) => isAgreed === true && compare(accepted, rival) >= 0
    )
  }

  async #pollUntil(holds: (state: RowState) => boolean): Promise<void> {
    const { environment } = this.#store
    for (let attempt = 1; attempt <= polling.most && !holds((await this.#read()).state); attempt++)
      await pause(environment, jitteredBackoffMs(environment, attempt, polling))
  }

  change(change: Change): Promise<Changed> {
    return this.#withMutex(() => this.#propose(this.#store.peer, change))
  }

  /**
   * Changes the row by Paxos. A round that seemed lost may have taken effect, so `proposals` has
   * this call's earlier rounds. If one of them is in the value already (`applied`), `change` does
   * not run again. Afterwards the state is marked as agreed, or the key of a removed row is
   * deleted.
   */
  async #propose(author: object, change: Change): Promise<Changed> {
    const { environment } = this.#store
    const proposals: Proposal[] = []
    let lastReading!: Reading
    let changed!: Changed
    const paxos = new Paxos<Value>(
      { environment, signal: new AbortController().signal },
      {
        read: async () => (lastReading = await this.#read()),
        write: (state, context) => this.#write(state as RowState, context),
        beforeRetry: () => this.#yieldTo(lastReading.state.promised),
        // A proposer bids higher the more rounds it has lost. Say that Ada's and Ben's servers both
        // wait for a third proposer, go on together, and read the same promise. If both simply bid
        // the next round, the tie-breaker would decide, and the server with the lower author id
        // would lose every time.
        ballotAbove: ([round], roundsLost) => [
          round + 1 + roundsLost,
          authorOf(author, environment) + toHex(environment.randomBytes(2))
        ]
      }
    )
    const value = await paxos.propose(async (old, { ballot, lineage }) => {
      const before = rowIn(old)
      const applied = earlierSuccessOf(proposals, old, lineage)
      changed = applied ?? { before, after: await change(before) }
      if (changed.after === changed.before) return old
      proposals.push({ ...changed, ballot })
      if (applied !== undefined) return old
      return changed.after ?? 'removing'
    })
    const isRemover = changed.before !== undefined && changed.after === undefined
    // A key without a row is deleted. One that is `removing` is deleted only by its remover,
    // because the delete erases the lineage, from which the remover learns that it has succeeded.
    const mustDeleteKey = value === 'removing' ? isRemover : rowIn(value) === undefined
    // The change has taken effect, so a failure of this last step is ignored. The next reader then
    // runs a round, and completes it.
    await (mustDeleteKey ? this.#delete(lastReading) : this.#markAgreed(lastReading)).catch(
      () => undefined
    )
    return changed
  }

  /**
   * Marks the state as agreed. If this write meets a concurrent one, that may be a late write with
   * the bytes of a removed row. A fence then runs another round, which overwrites those bytes.
   */
  async #markAgreed({ state, context }: Reading): Promise<void> {
    const { siblings } = await this.#write({ ...state, isAgreed: true }, context)
    if (siblings > 1 && (await this.#read()).hasStaleRow) await this.fence()
  }

  /**
   * Deletes the key, and encodes the Paxos state in the delete's request id (`deleteIdPattern`).
   */
  async #delete({ state, context }: Reading): Promise<void> {
    const { peer } = this.#store
    const [round, tieBreaker] = state.accepted
    const hadRow = Number(state.value !== undefined)
    const requestId = `${hadRow}${round.toString(16).padStart(7, '0')}${tieBreaker}`.padEnd(32, '0')
    await peer.delete(this.#key, context, { ...majorityOf(peer).write, requestId })
  }

  #write(state: RowState, context: Context | null): Promise<{ readonly siblings: number }> {
    const { peer, environment } = this.#store
    const stored = rowIn(state.value)
    const expiresAt = stored
      ? (stored.expiresAtMs ?? Infinity)
      : Math.ceil(environment.wallMs()) + ballotsKeptMs
    const text = JSON.stringify(state) + (this.#isRemoval ? accountRemovalMark : '')
    return peer.put(this.#key, context, text, { ...majorityOf(peer).write, expiresAt })
  }

  async #read(): Promise<Reading> {
    const { peer } = this.#store
    return readingOf(await peer.get(this.#key, readQuorumOf(this.#store)))
  }

  /**
   * Serialises the changes of this key in this process, which would otherwise only outbid each
   * other.
   */
  #withMutex<Result>(work: () => Promise<Result>): Promise<Result> {
    return withMutex(this.#store.peer, JSON.stringify(this.#key), work)
  }
}

const rowIn = (value: Value): Stored | undefined => (typeof value === 'object' ? value : undefined)

/**
 * Finds the earlier proposal of a call that has taken effect, although its round seemed lost.
 * `proposals` are the call's earlier rounds, and `value` and `lineage` are what the key has now.
 *
 * Usually `appliedProposalOf` answers that from the lineage, and throws `ERR_CONFLICT` if the
 * lineage does not reach back far enough. A deleted key has no lineage, so it would always throw.
 * If the key has no row, that is avoided where possible:
 *
 * - A removal or an update counts as not applied, unless the lineage names it. Say that Ada's
 *   server retries a removal, and finds the key deleted. Only the call that has removed a row
 *   goes on to delete its key, and her server's call has not deleted it yet. So the removal was
 *   another server's.
 * - After an insert, a removed row may have been this call's own: stored, and then removed by
 *   somebody else. So that case is left to `appliedProposalOf`, as if there were a row.
 */
function earlierSuccessOf(
  proposals: readonly Proposal[],
  value: Value,
  lineage: Lineage
): Proposal | undefined {
  const hasProposedInsert = proposals.some(proposal => !proposal.before)
  const mayBeOwnRow = Boolean(rowIn(value)) || (value !== undefined && hasProposedInsert)
  return mayBeOwnRow
    ? appliedProposalOf(proposals, lineage)
    : proposals.find(proposal => includes(lineage, proposal.ballot) === true)
}

/** True if the state is agreed, and no proposer has begun a later round. */
const isSettled = ({ isAgreed, promised, accepted }: RowState): boolean =>
  isAgreed === true && compare(promised, accepted) === 0

/** Merges the siblings of the key into one Paxos state, in which the highest ballots win. */
function readingOf({ siblings, context }: Omit<Item, 'itemText'>): Reading {
  const states: readonly RowState[] = [
    { ...empty, value: undefined, isAgreed: true },
    ...siblings.flatMap(stateOf)
  ]
  const highest = states.reduce(merged, empty) as RowState
  const agreed = states.find(
    ({ isAgreed, accepted }) => isAgreed === true && compare(accepted, highest.accepted) === 0
  )
  const state = { ...(agreed ?? highest), promised: highest.promised }
  const stored = rowIn(state.value)
  if (stored && (stored.format as number) !== 1)
    throw new StoreError(
      'ERR_STORE_VERSION',
      'A later release has written this account. Upgrade dynamesh.'
    )
  return { state, context, hasStaleRow: !stored && states.some(({ value }) => rowIn(value)) }
}

/**
 * The Paxos state in one sibling. A delete has it in its request id (`deleteIdPattern`), and the
 * tombstone that an expiry leaves has none.
 */
function stateOf({ value, expiresAt, requestId }: SiblingInfo): readonly RowState[] {
  if (value !== undefined) return [stateIn(value) as RowState]
  if (expiresAt !== undefined) return []
  const [, hadRow, round = '', tieBreaker = ''] = deleteIdPattern.exec(requestId) ?? []
  const ballot: Ballot = [Number.parseInt(round, 16), tieBreaker]
  return [
    {
      promised: ballot,
      accepted: ballot,
      isAgreed: true,
      value: hadRow === '0' ? undefined : 'removed'
    }
  ]
}
