/**
 * Request pipelining for the outbox, so that a backlog of writes keeps its order without a round
 * trip for each write. `sender.ts` asks this class whether an entry may be sent early.
 *
 * Say that Ada, offline, awaits 100 writes one after the other, to two lists in turn. They must
 * arrive in that order, so each gets a higher *rank* than the one before (`send-order.ts`). A rank
 * is a sequence number that several entries may share. Without a pipeline, each rank waits for the
 * acknowledgements of the rank before it, which makes 100 round trips.
 *
 * With the pipeline, the writes leave without waiting, and all go to one coordinator. Each write
 * that is under way, a *flight*, names the flights that must be acknowledged before it, and the
 * coordinator holds it back until they are (`dynamo/protocol/requests/put-sequencer.ts`). Where no
 * such coordinator is found, each rank waits for the one before it.
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { outboxInFlightMax, turnsBeforeMax } from '../../../dynamo/core/limits.ts'
import type { Run } from '../../engine/driver/run.ts'
import type { OutboxEntry } from './entry.ts'
import type { SendOrder } from './send-order.ts'

/** One attempt to send an entry through the pipeline. */
export interface Flight {
  readonly entry: OutboxEntry
  /** The coordinator, which is the same for all flights under way. */
  readonly via: PeerId
  /** The number that identifies this flight to the coordinator. The wire calls it `turn`. */
  readonly turn: string
  /** The flights that must be acknowledged first. Empty for an entry of the lowest waiting rank. */
  after: readonly Flight[]
  /**
   * Resolves when this flight's put has been sent, or never will be. The flights behind this one
   * must not be sent before that.
   */
  readonly left: PromiseWithResolvers<void>
  /**
   * The rank of the flights that name this one in their `after`, or `Infinity` while none does. Say
   * that B of rank 2 names A of rank 1. Then C of rank 3 names only B, because waiting for B means
   * waiting for A too.
   */
  followedFrom: number
}

export class Pipeline {
  readonly #dependencies: Pick<Run, 'protocol' | 'random'>
  readonly #order: SendOrder
  readonly #flights = new Set<Flight>()
  /**
   * The most flights that may be under way at a time, like a congestion window. It grows by one
   * with each acknowledgement. It halves when a write fails, since all flights behind that write
   * were sent in vain.
   */
  #windowSize = outboxInFlightMax
  /** True from a failure until all flights have ended. */
  #isBroken = false
  #lastSequenceNumber: number | undefined

  constructor(dependencies: Pick<Run, 'protocol' | 'random'>, order: SendOrder) {
    this.#dependencies = dependencies
    this.#order = order
  }

  /**
   * The highest rank that the sender may consider. While the pipeline has room, it is the lowest
   * rank with an unsent entry, which the sender offers to {@link join}. Otherwise it is the lowest
   * rank that is not acknowledged yet.
   */
  get lastRank(): number {
    const isOpen = !this.#isBroken && this.#flights.size < this.#windowSize
    return isOpen ? this.#order.firstUnsentRank : this.#order.firstRank
  }

  /**
   * Puts an entry into the pipeline, and returns its flight. Returns `undefined` if the pipeline
   * cannot take the entry now, or is of no use because all waiting entries have the same rank.
   */
  join(entry: OutboxEntry): Flight | undefined {
    if (this.#isBroken || !this.#order.hasSeveralRanks) return undefined
    const { key, rank } = entry
    const coordinators = this.#dependencies.protocol.orderingCoordinators(key)
    const [first] = this.#flights
    const via = first?.via ?? this.#bestCoordinator(coordinators)
    if (via === undefined || !coordinators.includes(via)) return undefined
    const isAheadOfRank = rank > this.#order.firstRank
    // An entry that is sent ahead of its rank names the flights of lower ranks, except those that
    // it waits for indirectly (`followedFrom`). It is not taken if they are too many for one
    // message, or if there is none to wait behind.
    const after = isAheadOfRank
      ? [...this.#flights].filter(each => each.entry.rank < rank && each.followedFrom >= rank)
      : []
    if (after.length > turnsBeforeMax || (isAheadOfRank && after.length === 0)) return undefined
    for (const each of after) each.followedFrom = rank
    const left = Promise.withResolvers<void>()
    const flight = {
      entry,
      via,
      turn: this.#nextSequenceNumber(),
      after,
      left,
      followedFrom: Infinity
    }
    this.#flights.add(flight)
    this.#order.sent(entry)
    return flight
  }

  /**
   * Ends a flight. The sender must call this before it marks the entry as acknowledged or failed.
   */
  ended(flight: Flight, isAcknowledged: boolean): void {
    if (!this.#flights.delete(flight)) return
    flight.left.resolve()
    // Otherwise each flight would keep all those before it in memory.
    flight.after = []
    if (isAcknowledged) this.#windowSize = Math.min(this.#windowSize + 1, outboxInFlightMax)
    else {
      if (!this.#isBroken) this.#windowSize = Math.ceil(this.#windowSize / 2)
      this.#isBroken = true
      this.#order.unsent(flight.entry)
    }
    if (this.#flights.size === 0) this.#isBroken = false
  }

  /**
   * Chooses the peer among `coordinators` that can also coordinate most of the other waiting keys.
   */
  #bestCoordinator(coordinators: readonly PeerId[]): PeerId | undefined {
    const others = this.#order
      .someKeys()
      .flatMap(key => this.#dependencies.protocol.orderingCoordinators(key))
    const listsOf = (peer: PeerId): number => others.filter(other => other === peer).length
    return coordinators.toSorted((a, b) => listsOf(b) - listsOf(a))[0]
  }

  /**
   * Returns the `turn` of a new flight. The numbers begin at random, because a coordinator may
   * still remember those that this device used before a restart.
   */
  #nextSequenceNumber(): string {
    this.#lastSequenceNumber ??= Number.parseInt(toHex(this.#dependencies.random.bytes(6)), 16)
    return (++this.#lastSequenceNumber).toString(16).padStart(16, '0')
  }
}
