/**
 * Anti-entropy on demand: each durable owner of some partitions compares them with each other
 * owner, and sends what that one lacks.
 *
 * The partitions are taken in batches. For each pair of owners, this peer asks one (the *donor*) to
 * send its copies to the other (the *recipient*).
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import type { Peer } from '../../api/peer.ts'
import type { Run } from '../../engine/driver/run.ts'
import { inspect, pauseBeforeRetry } from './inspect.ts'
import { runOf } from '../service/direct-link.ts'

const batchPartitions = 32
/**
 * The repair of one pair of owners is given up after `stalled` replies in a row without progress,
 * or after `all` replies for one batch.
 */
const repliesMax = { stalled: 12, all: 10_000 } as const

/** Partition numbers, both included. */
export interface PartitionRange {
  readonly first: number
  readonly last: number
}

export interface RepairProgress {
  readonly partitions: number
  /** Partitions that were worked through, the incomplete ones included. */
  readonly compared: number
  /** Copies that were sent because an owner lacked them or held another version. */
  readonly copies: number
  /** Partitions whose durable owners could not all be compared and brought up to date. */
  readonly incomplete: number
  /** Owners that did not answer or did not store their copies, tabs included. */
  readonly unfinished: readonly string[]
}

/**
 * Yields the progress; the last item is the result. Throws `ERR_OPTIONS` for a range outside the
 * ring, and `ERR_ABORTED`.
 */
export async function* repairRange(
  peer: Peer,
  { first, last }: PartitionRange,
  signal: AbortSignal
): AsyncIterable<RepairProgress> {
  const dependencies = runOf(peer)
  const { partitions } = dependencies.ringPeer.ring()
  const isInRing = (partition: number): boolean =>
    Number.isInteger(partition) && partition >= 0 && partition < partitions
  if (!isInRing(first) || !isInRing(last) || last < first)
    throw new StoreError(
      'ERR_OPTIONS',
      `The ring has the partitions 0..${partitions - 1}, and ${first}..${last} is no range of them.`
    )
  const repair = new RangeRepair(dependencies, last - first + 1, signal)
  yield repair.progress()
  for (let from = first; from <= last; from += batchPartitions)
    yield* repair.batch(
      Array.from({ length: Math.min(batchPartitions, last - from + 1) }, (_, index) => from + index)
    )
}

class RangeRepair {
  readonly #dependencies: Run
  readonly #signal: AbortSignal
  readonly #counts: Record<'partitions' | 'compared' | 'copies' | 'incomplete', number>
  /** The owners that have failed. They are not tried again, so each costs only one wait. */
  readonly #unfinished = new Set<PeerId>()

  constructor(dependencies: Run, partitions: number, signal: AbortSignal) {
    this.#dependencies = dependencies
    this.#signal = signal
    this.#counts = { partitions, compared: 0, copies: 0, incomplete: 0 }
  }

  progress(): RepairProgress {
    return { ...this.#counts, unfinished: [...this.#unfinished] }
  }

  async *batch(partitions: readonly number[]): AsyncIterable<RepairProgress> {
    const { ringPeer } = this.#dependencies
    const ring = ringPeer.ring()
    const donors = (partition: number): readonly PeerId[] =>
      ring.owners(partition).filter(owner => ringPeer.isDurable(owner))
    const owners = new Set(partitions.flatMap(partition => ring.owners(partition)))
    for (const owner of owners)
      if (ringPeer.opinion(owner) === 'suspect') this.#unfinished.add(owner)
    for (const donor of new Set(partitions.flatMap(donors)))
      for (const recipient of owners) {
        const shared = partitions.filter(
          each => recipient !== donor && ring.isOwner(donor, each) && ring.isOwner(recipient, each)
        )
        yield* this.#repairPair(donor, recipient, shared)
      }
    const isIncomplete = (partition: number): boolean =>
      donors(partition).length === 0 || donors(partition).some(donor => this.#unfinished.has(donor))
    this.#counts.compared += partitions.length
    this.#counts.incomplete += partitions.filter(isIncomplete).length
    yield this.progress()
  }

  /**
   * Asks the donor to repair the recipient, until no partition is left. In each reply, `later`
   * lists the partitions that are not finished and must be asked about again, and `hints` counts
   * what the donor has yet to deliver to the recipient. A reply is *stalled* if the donor has sent
   * no copy, and neither `later` nor `hints` has shrunk.
   */
  async *#repairPair(
    donor: PeerId,
    recipient: PeerId,
    shared: readonly number[]
  ): AsyncIterable<RepairProgress> {
    let partitions = shared
    let hints = 0
    let stalled = 0
    const hasEitherFailed = (): boolean =>
      this.#unfinished.has(donor) || this.#unfinished.has(recipient)
    for (let replies = 0; partitions.length > 0 && !hasEitherFailed(); replies++) {
      if (stalled >= repliesMax.stalled || replies >= repliesMax.all)
        return void this.#unfinished.add(recipient)
      if (stalled > 0) await pauseBeforeRetry(this.#dependencies, this.#signal)
      const reply = await inspect(
        this.#dependencies,
        donor,
        { task: 'repair', owners: [recipient], partitions },
        this.#signal
      )
      if (reply === undefined) return void this.#unfinished.add(donor)
      const later = partitions.filter(partition => reply.later.includes(partition))
      const hasProgress =
        reply.copies > 0 || reply.hints < hints || later.length < partitions.length
      stalled = hasProgress ? 0 : stalled + 1
      partitions = later
      hints = reply.hints
      this.#counts.copies += reply.copies
      if (reply.copies > 0) yield this.progress()
    }
  }
}
