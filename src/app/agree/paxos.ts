/**
 * Paxos for the value of one key, made of `get` and `put`. The key's owners, which are the peers
 * that store it, do not know that they take part: as in Disk Paxos, a proposer writes to a majority
 * and then reads from a majority. Of two proposers that do so, at least one sees the other's write,
 * and the lower ballot yields.
 *
 * A *ballot* is `[round, tieBreaker]`. The key holds the highest promised ballot, the highest
 * accepted ballot, and the value of the latter. Siblings merge by keeping the highest of each. The
 * value comes with its *lineage* (`ballots.ts`), which lists the ballots of the proposals that it
 * was made from, so that a proposer can tell whether its own earlier round has taken effect.
 *
 * `Paxos` is the algorithm, on any `StateStore`. `Proposer` runs it on one key of a peer.
 */
import { jitteredBackoffMs } from '../../dynamo/core/backoff.ts'
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { agreeRoundsMax, valueBytesMax } from '../../dynamo/core/limits.ts'
import type { Context, KeyInput } from '../../store/api/keys.ts'
import type { Peer } from '../../store/api/peer.ts'
import { json } from '../../store/peer/collections/json-codec.ts'
import { pause } from '../../store/support/pause.ts'
import type { Environment } from '../../store/support/environment.ts'
import { authorBytes, compare, continued, isBallot, type Ballot, type Lineage } from './ballots.ts'
import { isFullyReplicated } from '../../dynamo/core/ring/full-replication.ts'

export interface State {
  readonly promised: Ballot
  readonly accepted: Ballot
  readonly value?: unknown
  /** A value that 0.3.0 has stored lacks this field. */
  readonly lineage?: Lineage | undefined
}

/**
 * What `change` is told beside the value: the ballot of this round, and the value's lineage. A
 * `Proposer` numbers each ballot one above the key's last promise, whoever made that promise. So
 * the round number of a ballot is a running count for the key, and not for one proposer.
 */
export interface Round {
  readonly ballot: Ballot
  readonly lineage: Lineage
}

export interface Reading {
  readonly state: State
  readonly context: Context | null
}

/** Options that make a request wait for a majority of the key's owners, and count no fallback. */
export interface Majority {
  readonly read: { readonly r: number; readonly sloppy: false }
  readonly write: { readonly w: number; readonly sloppy: false }
}

/**
 * What a server that is cut off from the others reads in place of a majority: one replica, which
 * may be stale.
 */
export const oneReplica: Majority['read'] = { r: 1, sloppy: false }

/** How the state of one key is read from a majority, and written to one. */
export interface StateStore {
  read(): Promise<Reading>
  write(state: State, context: Reading['context']): Promise<unknown>
  /**
   * Returns a ballot above `promised`. `roundsLost` counts the rounds that this attempt has lost.
   */
  ballotAbove(promised: Ballot, roundsLost: number): Ballot
  /** Is awaited after a lost round and its backoff. */
  beforeRetry?(): Promise<void>
}

export interface ProposerDependencies {
  readonly peer: Peer
  readonly environment: Environment
  readonly signal: AbortSignal
}

export const empty: State = { promised: [0, ''], accepted: [0, ''] }
const codec = json<unknown>()
const authors = new WeakMap<object, string>()
const backoff = { firstMs: 20, longestMs: 2000 }

/** @throws `ERR_OPTIONS` with full replication */
export function majorityOf(peer: Pick<Peer, 'ring'>): Majority {
  if (isFullyReplicated(peer.ring()))
    throw new StoreError(
      'ERR_OPTIONS',
      "This needs a majority of the owners, but with replicas: 'all' each member decides alone. " +
        'Use a cluster of servers, with a number as replicas.'
    )
  // The store lowers this count where a key has fewer owners, and then asks them all.
  const count = Math.floor(peer.ring().replicas / 2) + 1
  return { read: { r: count, sloppy: false }, write: { w: count, sloppy: false } }
}

/**
 * One attempt to change the value of a key. If nobody else tries, it takes five requests: a read,
 * the write of the promise and a confirming read, then the write of the value and a confirming
 * read.
 */
export class Paxos<Value> {
  /** True once a value has been proposed. It may take effect, even if the attempt fails. */
  hasProposed = false
  readonly #dependencies: Omit<ProposerDependencies, 'peer'>
  readonly #store: StateStore
  /** The first phase of the first round, if `prepareEarly` has begun it. */
  #prepared: Promise<Reading | undefined> | undefined

  constructor(dependencies: Omit<ProposerDependencies, 'peer'>, store: StateStore) {
    this.#dependencies = dependencies
    this.#store = store
  }

  /**
   * Makes the requests that do not depend on the value, ahead of `propose`. For a key that is
   * probably new (`isNew`), it skips the first read, and assumes an empty state. That is safe: if
   * the key has a higher promise, the confirming read shows it, and only a round is lost.
   */
  prepareEarly(isNew: boolean): void {
    const blank = { state: empty, context: null }
    this.#prepared = this.#prepare(0, isNew ? blank : undefined).catch(() => undefined)
  }

  /**
   * Calls `change` in each round, and returns the result that has been agreed. A round that this
   * proposer has lost may still have stored its value, so `change` may be given its own result of
   * that round.
   */
  async propose<Next extends Value | undefined>(
    change: (value: Value | undefined, round: Round) => Next | Promise<Next>
  ): Promise<Next> {
    const { environment, signal } = this.#dependencies
    for (let round = 1; round <= agreeRoundsMax; round++) {
      if (round > 1) {
        await pause(environment, jitteredBackoffMs(environment, round - 1, backoff), signal)
        await this.#store.beforeRetry?.()
      }
      const prepared = await (this.#prepared ?? this.#prepare(round - 1))
      this.#prepared = undefined
      // Another proposer has outbid this round's promise, or the early preparation has failed.
      if (prepared === undefined) continue
      const { promised: ballot, accepted, value: old, lineage = [accepted] } = prepared.state
      const value = await change(old as Value | undefined, { ballot, lineage })
      this.hasProposed = true
      // The second phase of Paxos: the value is agreed if no higher promise has come meanwhile.
      const state = {
        promised: ballot,
        accepted: ballot,
        value,
        lineage: continued(lineage, ballot)
      }
      const confirmed = await this.#writeAndConfirm(state, prepared.context)
      if (confirmed !== undefined) return value
    }
    throw new StoreError(
      'ERR_CONFLICT',
      `Others have changed the key in each of ${agreeRoundsMax} rounds. Try again, or spread ` +
        'the work over more keys.'
    )
  }

  /**
   * The first phase of Paxos: writes a higher promise. Resolves to `undefined` if another proposer
   * has outbid it. `guess` takes the place of the first read.
   */
  async #prepare(roundsLost: number, guess?: Reading): Promise<Reading | undefined> {
    const { state, context } = guess ?? (await this.#store.read())
    const promised = this.#store.ballotAbove(state.promised, roundsLost)
    return this.#writeAndConfirm({ ...state, promised }, context)
  }

  /** Writes a state. Returns what a majority has then, unless that has a higher promise. */
  async #writeAndConfirm(state: State, context: Reading['context']): Promise<Reading | undefined> {
    await this.#store.write(state, context)
    const reading = await this.#store.read()
    return compare(reading.state.promised, state.promised) === 0 ? reading : undefined
  }
}

/** Paxos on a key whose value is the state, as JSON. */
export class Proposer<Value> extends Paxos<Value> {
  /**
   * An expiry also deletes the ballots, so `expiresAt` suits only a key that is not used after that
   * time.
   */
  constructor(dependencies: ProposerDependencies, key: KeyInput, expiresAt = Infinity) {
    const { peer, environment, signal } = dependencies
    super(dependencies, {
      read: async () => {
        const { values, context } = await peer.get(key, { ...majorityOf(peer).read, signal })
        mustHaveDurableOwners(peer, key)
        return { state: values.map(stateIn).reduce(merged, empty), context }
      },
      write: (state, context) => {
        let bytes = codec.encode(state)
        // The lineage is optional, so it is left out if the state would not fit with it.
        if (bytes.length > valueBytesMax) bytes = codec.encode({ ...state, lineage: undefined })
        return peer.put(key, context, bytes, { ...majorityOf(peer).write, expiresAt, signal })
      },
      ballotAbove: ([round]) => [
        round + 1,
        authorOf(peer, environment) + toHex(environment.randomBytes(6))
      ]
    })
  }
}

/**
 * Returns the random id with which all tie-breakers of this proposer begin, so that a lineage can
 * tell which ballots have the same author.
 */
export function authorOf(proposer: object, environment: Environment): string {
  const author = authors.get(proposer) ?? toHex(environment.randomBytes(authorBytes))
  authors.set(proposer, author)
  return author
}

/**
 * Throws if an owner of the key is not durable. A browser can evict a tab's storage, and the Paxos
 * promises that it holds would go with it.
 */
export function mustHaveDurableOwners(peer: Pick<Peer, 'place' | 'members'>, key: KeyInput): void {
  const { owners } = peer.place(key)
  const volatileOwner = peer
    .members()
    .find(({ peerId, durable }) => !durable && owners.includes(peerId))
  if (volatileOwner !== undefined)
    throw new StoreError(
      'ERR_NOT_DURABLE',
      `${volatileOwner.peerId} owns this key and is not durable, so two callers could both win. ` +
        'Give tabs and peers in memory a ticket as clients, or the weight 0.',
      { details: { owner: volatileOwner.peerId } }
    )
}

export function stateIn(bytes: Uint8Array): State {
  const state = Object(codec.decode(bytes)) as Partial<State>
  if (isBallot(state.promised) && isBallot(state.accepted)) return state as State
  throw new StoreError(
    'ERR_VALUE_MALFORMED',
    'This key has a value that agree did not write. Give agree keys of its own.'
  )
}

/**
 * Merges two siblings: the higher promise, and the value of the higher accepted ballot. Of two
 * states with the same accepted ballot, one that has a lineage is preferred.
 */
export function merged(a: State, b: State): State {
  const order = compare(b.accepted, a.accepted) || Number(a.lineage === undefined)
  const { accepted, value, lineage } = order > 0 ? b : a
  const { promised } = compare(b.promised, a.promised) > 0 ? b : a
  return { promised, accepted, value, lineage }
}
