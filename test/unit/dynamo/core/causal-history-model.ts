/**
 * The naive model of versions, and a system of real replicas that is driven beside it.
 *
 * The model keeps what no real system could: for every write event, the whole set of events that
 * its writer had seen. A replica is the set of events that it knows, merging is union, and a read
 * must show the events that no other known event has seen.
 */
import * as fc from 'fast-check'
import {
  type CausalContext,
  emptyContext,
  stampOf
} from '../../../../src/dynamo/core/versions/causal-context.ts'
import type { ReplicaId, RequestId } from '../../../../src/dynamo/core/identifiers.ts'
import { actorOf } from '../../../../src/dynamo/core/actor-names.ts'
import { contextActorsMax } from '../../../../src/dynamo/core/limits.ts'
import type { Dot } from '../../../../src/dynamo/core/versions/dot.ts'
import {
  emptyRecord,
  maximalSiblings,
  mergeWithin,
  type StoredRecord
} from '../../../../src/dynamo/core/versions/record.ts'
import { deltaOf, afterPut } from '../../../../src/dynamo/core/versions/puts.ts'
import { mayFollow } from '../../../../src/dynamo/core/versions/coordinated-puts.ts'

/** A write event: its place in the order in which the test made them. */
export type Event = number
export type History = ReadonlySet<Event>

/** True causal histories, and nothing clever. */
export class CausalHistories {
  readonly #seenBy: History[] = []
  readonly #requests: number[] = []
  readonly #named: ReadonlySet<number>[] = []

  /** A write by someone who had seen `seen`. */
  write(seen: History, request: number, named: ReadonlySet<number>): Event {
    this.#requests.push(request)
    this.#named.push(named)
    return this.#seenBy.push(seen) - 1
  }

  /** The events of `known` that no other event of `known` has seen. */
  maximal(known: History): Set<Event> {
    const maximal = new Set(known)
    for (const event of known)
      for (const seen of this.#seenBy[event] as History) maximal.delete(seen)
    return maximal
  }

  requestOf(event: Event): number {
    return this.#requests[event] as number
  }

  /** The requests of `events` and of all the events that they superseded. */
  before(events: Iterable<Event>, held: History): Set<number> {
    const before = new Set<number>()
    const waiting = [...events]
    for (const event of waiting) {
      for (const request of [
        this.requestOf(event),
        ...(this.#named[event] as ReadonlySet<number>)
      ]) {
        if (!before.has(request))
          waiting.push(...[...held].filter(other => this.requestOf(other) === request))
        before.add(request)
      }
    }
    return before
  }

  /** Other events in `held` that are retries of the writes in `seen` or of their ancestors. */
  repetitions(held: History, seen: History): readonly Event[] {
    const requests = this.before(
      [...held].filter(event => seen.has(event)),
      held
    )
    return [...held].filter(event => !seen.has(event) && requests.has(this.requestOf(event)))
  }

  /** The requests of `events`, without those that another of them has superseded. */
  shown(events: readonly Event[]): Set<number> {
    const requests = new Set(events.map(event => this.requestOf(event)))
    for (const event of events)
      for (const request of this.#named[event] as ReadonlySet<number>)
        if (request !== this.requestOf(event)) requests.delete(request)
    return requests
  }
}

/** One step of a history. Numbers are taken modulo what there is. */
export type Operation =
  | { readonly type: 'get'; readonly replica: number }
  | {
      readonly type: 'put'
      readonly replica: number
      readonly context: number
      readonly isDelete: boolean
    }
  | { readonly type: 'retry'; readonly replica: number; readonly request: number }
  | { readonly type: 'deliver'; readonly write: number; readonly into: number }
  | { readonly type: 'merge'; readonly from: number; readonly into: number }
  | { readonly type: 'lose'; readonly replica: number }

const index = fc.nat({ max: 99 })

/**
 * Any interleaving of reads, writes with any context read before (0: none), retries, single writes
 * that arrive late or twice, merges and lost copies.
 */
export const operations: fc.Arbitrary<readonly Operation[]> = fc.array(
  fc.oneof(
    { weight: 2, arbitrary: fc.record({ type: fc.constant('get' as const), replica: index }) },
    {
      weight: 6,
      arbitrary: fc.record({
        type: fc.constant('put' as const),
        replica: index,
        context: index,
        isDelete: fc.boolean()
      })
    },
    {
      weight: 1,
      arbitrary: fc.record({ type: fc.constant('retry' as const), replica: index, request: index })
    },
    {
      weight: 3,
      arbitrary: fc.record({ type: fc.constant('deliver' as const), write: index, into: index })
    },
    {
      weight: 4,
      arbitrary: fc.record({ type: fc.constant('merge' as const), from: index, into: index })
    },
    { weight: 1, arbitrary: fc.record({ type: fc.constant('lose' as const), replica: index }) }
  ),
  { maxLength: 50, size: 'max' }
)

/** A replica's copy of the one key of the test, and beside it what the model says. */
interface Copy {
  record: StoredRecord
  known: History
  /**
   * Retries of writes that a later writer saw under another dot, here or at a replica that this one
   * learnt from.
   */
  retired: History
  epoch: number
  minted: number
}

/** What a coordinator sends to the other replicas: one write, with what its writer had seen. */
type Delta = Pick<Copy, 'record' | 'known' | 'retired'>

interface ReadContext {
  readonly real: CausalContext
  readonly seen: History
}

interface Request {
  readonly context: ReadContext
  readonly isDelete: boolean
}

export interface SystemOptions {
  /** @default 3 */
  readonly replicas?: number
  /** Plants a bug: after losing its copy, the same actor counts from one again. @default false */
  readonly reusesEpochs?: boolean
  /**
   * Actors that a context remembers besides those of current siblings.
   * @default contextActorsMax
   */
  readonly actorsMax?: number
}

/** Real records on several replicas, each step done in the model too. */
export class ReplicatedKey {
  readonly histories: CausalHistories = new CausalHistories()
  readonly copies: Copy[]
  readonly #contexts: ReadContext[] = [{ real: emptyContext, seen: new Set() }]
  readonly #requests: Request[] = []
  readonly #deltas: Delta[] = []
  readonly #reusesEpochs: boolean
  readonly #actorsMax: number

  constructor({
    replicas = 3,
    reusesEpochs = false,
    actorsMax = contextActorsMax
  }: SystemOptions = {}) {
    this.copies = Array.from({ length: replicas }, () => ({
      record: emptyRecord,
      known: new Set(),
      retired: new Set(),
      epoch: 1,
      minted: 0
    }))
    this.#reusesEpochs = reusesEpochs
    this.#actorsMax = actorsMax
  }

  /** Performs one step and returns the number of the replica that it touched. */
  perform(operation: Operation): number {
    if (operation.type === 'merge') return this.merge(operation.from, operation.into)
    if (operation.type === 'deliver') return this.deliver(operation.write, operation.into)
    if (operation.type === 'lose') return this.lose(operation.replica)
    if (operation.type === 'retry') return this.retry(operation.request, operation.replica)
    if (operation.type === 'get') this.get(operation.replica)
    else this.put(operation.replica, operation.context, operation.isDelete)
    return this.#number(operation.replica)
  }

  /** Reads a replica; returns the number of the context. */
  get(replica: number): number {
    const { record, known, retired } = this.#copy(replica)
    return this.#contexts.push({ real: record.context, seen: new Set([...known, ...retired]) }) - 1
  }

  /**
   * Writes with a context by its number; returns the number of the context that the writer gets
   * back.
   */
  put(replica: number, context: number, isDelete = false): number {
    const read = this.#contexts[context % this.#contexts.length] as ReadContext
    return this.#coordinate(replica, this.#requests.push({ context: read, isDelete }) - 1)
  }

  retry(request: number, replica: number): number {
    if (this.#requests.length > 0) this.#coordinate(replica, request % this.#requests.length)
    return this.#number(replica)
  }

  merge(from: number, into: number): number {
    this.#learn(this.#copy(into), this.#copy(from))
    return this.#number(into)
  }

  /** Lets a write arrive at a replica on its own. */
  deliver(write: number, into: number): number {
    const delta = this.#deltas[write % this.#deltas.length]
    if (delta !== undefined) this.#learn(this.#copy(into), delta)
    return this.#number(into)
  }

  /** Silently drops a replica's copy. Its next copy has a new actor. */
  lose(replica: number): number {
    const copy = this.#copy(replica)
    copy.record = emptyRecord
    copy.known = new Set()
    copy.retired = new Set()
    copy.minted = 0
    if (!this.#reusesEpochs) copy.epoch++
    return this.#number(replica)
  }

  /** The events that the real record of a replica holds, in order. */
  held(replica: number): readonly Event[] {
    return this.#copy(replica)
      .record.siblings.map(({ wallTime }) => wallTime)
      .sort((a, b) => a - b)
  }

  /** The events that the replica should hold by the model, in order. */
  expected(replica: number): readonly Event[] {
    return [...this.#current(this.#copy(replica))].sort((a, b) => a - b)
  }

  /** The writes that the real record shows, each once, in order. */
  shown(replica: number): readonly number[] {
    return maximalSiblings(this.#copy(replica).record)
      .map(({ wallTime }) => this.histories.requestOf(wallTime))
      .sort((a, b) => a - b)
  }

  /** The writes that should be shown by the model, in order. */
  expectedShown(replica: number): readonly number[] {
    return [...this.histories.shown(this.expected(replica))].sort((a, b) => a - b)
  }

  /** Lets every replica learn from every other. */
  converge(): void {
    for (let from = 0; from < this.copies.length; from++) this.merge(from, 0)
    for (let into = 1; into < this.copies.length; into++) this.merge(0, into)
  }

  #coordinate(replica: number, request: number): number {
    const { context, isDelete } = this.#requests[request] as Request
    const copy = this.#copy(replica)
    // The replica holds the expected events, plus any that came back because actors were forgotten.
    // The writer has seen those too.
    const held = new Set(this.held(replica))
    const retired = new Set(this.histories.repetitions(held, context.seen))
    const dropped = [...retired, ...[...held].filter(other => context.seen.has(other))]
    const event = this.histories.write(
      context.seen,
      request,
      this.histories.before(dropped, new Set())
    )
    const dot = this.#nextDot(copy, this.#number(replica), context.real)
    const value = isDelete ? undefined : Uint8Array.of(event)
    const record = deltaOf(
      copy.record,
      { context: context.real, writes: [] },
      { dot, request: requestId(request), wallTime: event, clusterMs: 1, value }
    )
    const known = new Set([...context.seen, event])
    this.#learn(copy, { record, known, retired })
    this.#deltas.push({ record, known, retired })
    return (
      this.#contexts.push({
        real: afterPut(context.real, dot, stampOf(copy.record.context, dot.actor), this.#actorsMax),
        seen: known
      }) - 1
    )
  }

  #nextDot(copy: Copy, replica: number, seen: CausalContext): Dot {
    const next = (): Dot => ({
      // No replica has the id 0.
      actor: actorOf(`${replica + 1}`.padStart(16, '0') as ReplicaId, copy.epoch),
      counter: copy.minted
    })
    copy.minted++
    if (this.#reusesEpochs || mayFollow(next(), copy.record.context, seen)) return next()
    copy.epoch++
    copy.minted = 1
    return next()
  }

  #learn(copy: Copy, { record, known, retired }: Delta): void {
    copy.record = mergeWithin(copy.record, record, this.#actorsMax)
    copy.known = new Set([...copy.known, ...known])
    copy.retired = new Set([...copy.retired, ...retired])
  }

  #current(copy: Copy): Set<Event> {
    return new Set(
      [...this.histories.maximal(copy.known)].filter(event => !copy.retired.has(event))
    )
  }

  #number(replica: number): number {
    return replica % this.copies.length
  }

  #copy(replica: number): Copy {
    return this.copies[this.#number(replica)] as Copy
  }
}

/** Request id of a number. */
export function requestId(number: number): RequestId {
  return number.toString(16).padStart(32, '0') as RequestId
}
