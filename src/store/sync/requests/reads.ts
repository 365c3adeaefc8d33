/**
 * Reads a key from its owners, or from this peer's local copy while they are unreachable.
 *
 * A key counts as absent only if its owners have said so, now or in a cached answer. If this peer
 * has no copy and no such answer, the key is *unknown*, which is an error and never an empty
 * result: an application must not show an empty list because the network is slow.
 *
 * The *local view* is all that this peer has of a key: its replica, its cache and its own unsent
 * writes (`../local/local-view.ts`). A result from there has `from: 'kept'`.
 *
 * Besides the owners' answer, a read merges in up to one local copy that the owners may lack: a
 * *hinted* copy, which this peer has yet to hand off, or a *last copy* in its cache, whose owners
 * are gone. An `r` that the caller has named is *explicit*. It must be met, so such a read never
 * falls back to the local view.
 *
 * A default R shrinks to the number of *counted owners*: the owners that are worth waiting for. A
 * closed tab, for example, stays in the ring for minutes, but does not count while a server is
 * reachable (`counted-peers.ts`).
 */
import {
  emptyRecord,
  mergeRecords,
  type WholeRecord
} from '../../../dynamo/core/versions/record.ts'
import type { GetOutcome, QuorumOutcome } from '../../../dynamo/protocol/machine/effect.ts'
import { aborted } from '../../engine/driver/calls.ts'
import { mustBeMet, type CheckedRequestOptions } from '../../engine/input/options.ts'
import type { Answer, LocalView } from '../local/local-view.ts'
import type { Run } from '../../engine/driver/run.ts'
import { hasAll } from '../../../dynamo/protocol/requests/quorum-read.ts'
import { hasValue } from '../local/stored-view.ts'
import { reportContestedMove } from './departures.ts'
import { PagedGets } from './paged-gets.ts'

type ReadDependencies = Pick<
  Run,
  'protocol' | 'calls' | 'clock' | 'metrics' | 'connectivity' | 'tickets' | 'options' | 'events'
>

/**
 * The result of a read, with its source. Any status but `ok` means that the key's state is unknown.
 */
export interface Reading extends GetOutcome {
  readonly from: 'owners' | 'kept'
  /**
   * The owners' answer, or the cached copy of an earlier one. `record` is what callers see, with
   * own writes on top.
   */
  readonly confirmed: WholeRecord
}

/**
 * Hands a cached copy to the owners. Resolves to what is left of it, without the writes that they
 * know to be deleted.
 */
export type RestoreCopy = (key: Uint8Array, cached: WholeRecord) => Promise<WholeRecord>

export class Reads {
  readonly #dependencies: ReadDependencies
  readonly #view: LocalView
  readonly #gets: PagedGets
  readonly #restore: RestoreCopy | undefined

  /** A client has no replica, and so no `restore`. */
  constructor(dependencies: ReadDependencies, view: LocalView, restore?: RestoreCopy) {
    this.#restore = restore
    this.#view = view
    this.#gets = new PagedGets(dependencies)
    this.#dependencies = dependencies
  }

  /** `known` holds confirmed values that the caller has already; they are not transferred again. */
  read(key: Uint8Array, asked: CheckedRequestOptions, known?: WholeRecord): Promise<Reading> {
    return this.#read(key, asked, request => this.#gets.alone(key, request, known))
  }

  /** The read before a write. It may share a page with those of other edits (`paged-gets.ts`). */
  readForEdit(key: Uint8Array, asked: CheckedRequestOptions): Promise<Reading> {
    return this.#read(key, asked, request => this.#gets.together(key, request))
  }

  async #read(
    key: Uint8Array,
    asked: CheckedRequestOptions,
    ask: (request: CheckedRequestOptions) => Promise<GetOutcome>
  ): Promise<Reading> {
    this.#dependencies.tickets?.mustGrant('read', key)
    const isQuorumExplicit = mustBeMet(asked, 'r')
    const r = isQuorumExplicit ? asked.r : this.quorum(key, asked.r)
    const request = r === asked.r ? asked : { ...asked, r }
    if (request.signal?.aborted === true) throw aborted(undefined, request.signal)
    // A newcomer's replica would answer as an owner, and call a key absent that has yet to arrive.
    const isUnknownToNewcomer =
      this.#dependencies.protocol.isNewcomer && (await this.#view.find(key)) === undefined
    if (isUnknownToNewcomer || !(await this.canAsk(key, request.r, isQuorumExplicit))) {
      const unasked = this.#unasked(key, request.r)
      const local = isQuorumExplicit ? undefined : await this.#fromLocalView(key, unasked)
      if (local !== undefined || this.#isWaitingPointless)
        return local ?? { ...unasked, from: 'kept', confirmed: emptyRecord }
    }
    // Read the hinted copy first: it may be handed off and dropped here during the read, after the
    // owner has replied without it.
    const hinted = this.#dependencies.protocol.hasHint(key) ? await this.hintedCopy(key) : undefined
    const outcome = this.withQuorumChecked(key, asked, await ask(request))
    const hintedCopy = this.mayLack(key, outcome)
      ? await this.lastCopy(key, outcome.record, hinted)
      : hinted
    const reading = this.answered(
      key,
      outcome,
      { record: outcome.record, hintedCopy, isHere: outcome.isHere },
      isQuorumExplicit
    )
    if (outcome.status === 'ok' || outcome.status === 'too-large' || isQuorumExplicit)
      return reading
    // If some values of a large key did not arrive, ignore the partial remote result.
    const partial = outcome.status === 'unfinished' ? this.#unasked(key, request.r) : outcome
    return (await this.#fromLocalView(key, partial)) ?? reading
  }

  /**
   * The copy that this peer has yet to hand to an owner, if any. It must be read before the owners
   * are asked. A peer that is recovering from a long absence (`isClosed`) leaves it out, because it
   * has yet to learn whether that write was deleted meanwhile.
   */
  async hintedCopy(key: Uint8Array): Promise<WholeRecord | undefined> {
    const { protocol } = this.#dependencies
    return protocol.hasHint(key) && !protocol.isClosed ? this.#view.stored.replica(key) : undefined
  }

  /** True if the owners have answered, and the cache here may still have the last copy of a write. */
  mayLack(key: Uint8Array, { status }: Pick<GetOutcome, 'status'>): boolean {
    return (
      status === 'ok' &&
      this.#dependencies.protocol.mayHaveLastCopy(key) &&
      (this.#view.cache.mayHave(key) || this.#view.watchesOf(key).length > 0)
    )
  }

  /**
   * Returns the local copy to merge into the owners' answer. That is the cached copy, if it has
   * writes that the answer lacks, and otherwise the `hinted` copy.
   *
   * Say that Ada has read a key whose owners were all tabs, and those tabs have since closed for
   * good. The new owners have never received the key, and her cache has its last copy. So that copy
   * also goes to the new owners, as in a read repair.
   *
   * Returning the cached copy alone does not leave out the hinted writes, because `#view.find`
   * merges the cache with this peer's replica, where hinted writes are stored. A hinted write can
   * still be missing from this one result, if it was handed off during the read, or if `find`
   * answers from a watch that lacks it. The write is not lost: the replica keeps it until an owner
   * has it.
   */
  async lastCopy(
    key: Uint8Array,
    answer: WholeRecord,
    hinted: WholeRecord | undefined
  ): Promise<WholeRecord | undefined> {
    const cached = (await this.#view.find(key))?.confirmed
    if (cached === undefined || hasAll(answer, cached)) return hinted
    // The cached copy may be a delete. If the owners have no value either, there is nothing to hand
    // over. The delete matters only if another member has meanwhile given them its own last copy,
    // with the deleted value.
    if (!hasValue(cached) && !hasValue(answer)) return hinted
    return this.#restore?.(key, cached) ?? cached
  }

  /**
   * Gives the owners' answer to the local view, and returns what the caller sees. That is no older
   * than what a watch shows, unless the caller has named an `r`: then it wants the answer of
   * exactly that quorum.
   */
  answered(
    key: Uint8Array,
    outcome: GetOutcome,
    received: Answer,
    isQuorumExplicit: boolean,
    from: Reading['from'] = this.sourceOf(key)
  ): Reading {
    // During the read, the peer may have learned that it was away for long. Its hinted copy may
    // then have been deleted meanwhile, and is left out (see `hintedCopy`).
    const answer =
      received.hintedCopy !== undefined && this.#dependencies.protocol.isClosed
        ? { ...received, hintedCopy: undefined }
        : received
    const confirmed =
      answer.hintedCopy === undefined
        ? answer.record
        : mergeRecords(answer.record, answer.hintedCopy)
    const withWatched =
      outcome.status === 'ok' && from === 'owners' ? this.#view.applyAnswer(key, answer) : confirmed
    reportContestedMove(this.#dependencies, key, withWatched)
    return {
      from,
      ...outcome,
      confirmed,
      record: this.#view.stored.shown(key, isQuorumExplicit ? confirmed : withWatched)
    }
  }

  /**
   * False if no owner can be queried: this peer has met nobody, or has no connection and none is
   * about to open.
   */
  async canAsk(key: Uint8Array, r: number, isQuorumExplicit: boolean): Promise<boolean> {
    const { connectivity } = this.#dependencies
    if (this.#dependencies.protocol.hasMetNobody) return false
    if (isQuorumExplicit || this.#isOwnedAlone(key, r)) return true
    // A peer is connected, disconnected, or for a limited time *connecting*, when both flags are
    // false. `decided()` waits until the peer has a connection or that time is up.
    if (!connectivity.isConnected) await connectivity.decided()
    return !connectivity.isDisconnected
  }

  /** R for a read without an explicit `r`. */
  quorum(key: Uint8Array, r: number): number {
    return Math.max(Math.min(r, this.#dependencies.protocol.countedOwners(key).length), 1)
  }

  /**
   * Turns a success into a missed quorum if it rests on a browser's replica alone (`isUnproven`).
   * `quorum` may have shrunk R to 1, so that this browser's own reply was enough. But a browser
   * misses writes while it is closed, and could report an existing key as absent. The answer stands
   * only if R was 1 before it shrank.
   */
  withQuorumChecked<Outcome extends QuorumOutcome | GetOutcome>(
    key: Uint8Array,
    { r }: CheckedRequestOptions,
    outcome: Outcome
  ): Outcome {
    const isAlone =
      r > 1 &&
      outcome.status === 'ok' &&
      this.#dependencies.protocol.isUnproven(key, outcome.replied)
    return isAlone ? { ...outcome, status: 'quorum' } : outcome
  }

  /** The source to report. An owner that is cut off from the other owners may be stale. */
  sourceOf(key: Uint8Array): Reading['from'] {
    return !this.#dependencies.connectivity.isConnected &&
      this.#dependencies.protocol.countedOwners(key).length > 1
      ? 'kept'
      : 'owners'
  }

  /**
   * Answers from the local view. `outcome` is a read that has missed its quorum, and what its few
   * replies have brought is merged in. Resolves to `undefined` if the key is unknown.
   */
  async #fromLocalView(key: Uint8Array, outcome: GetOutcome): Promise<Reading | undefined> {
    await this.#view.applyPartialAnswer(key, outcome.record)
    const found = await this.#view.find(key)
    if (found === undefined && outcome.record.siblings.length === 0) return undefined
    this.#dependencies.metrics.count('get.kept')
    // The order of the arguments matters: if both records have the same versions, the merge returns
    // the first. The owners' record lists the earlier writes that each value has superseded. The
    // view's record may lack those lists, if it came from a watch's change feed.
    const confirmed = mergeRecords(outcome.record, found?.confirmed ?? emptyRecord)
    return {
      ...outcome,
      status: 'ok',
      from: 'kept',
      confirmed,
      record: this.#view.stored.shown(key, confirmed)
    }
  }

  /**
   * A device that knows that it is offline does not keep its user waiting for a connection.
   * `isOffline` says more than `isDisconnected`: the network is gone, or no dial is promising.
   */
  get #isWaitingPointless(): boolean {
    const { protocol, connectivity, options } = this.#dependencies
    return (
      protocol.hasMetNobody || protocol.isNewcomer || (!options.durable && connectivity.isOffline)
    )
  }

  /** True when this peer alone meets the read quorum. */
  #isOwnedAlone(key: Uint8Array, r: number): boolean {
    const owners = this.#dependencies.protocol.countedOwners(key)
    return Math.min(r, owners.length) <= 1 && owners.includes(this.#dependencies.protocol.peerId)
  }

  /** The outcome of a read that was sent to no peer. */
  #unasked(key: Uint8Array, r: number): GetOutcome {
    const n = this.#dependencies.protocol.owners(key).length
    return {
      kind: 'get',
      status: 'quorum',
      record: emptyRecord,
      replied: [],
      r: Math.min(r, Math.max(n, 1)),
      n
    }
  }
}
