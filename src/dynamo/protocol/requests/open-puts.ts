/**
 * All puts that this peer coordinates. Each joins a `PutCoordinator`, unless it is a retry of a put
 * that is under way here, or was acknowledged lately. An overloaded server refuses the put.
 */
import { toMapKey } from '../../core/bytes/bytes.ts'
import { InFlightMap } from '../../core/containers/in-flight-map.ts'
import { RecentMap } from '../../core/containers/recent-map.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { rememberedRequestsMax } from '../../core/limits.ts'
import type { Gaps } from '../handoff/gaps.ts'
import { Machine } from '../machine/io.ts'
import { partitionOfKey } from '../partition/routing.ts'
import type { ReplicaOperations } from '../replica/replica-operation.ts'
import { nothingWritten, type PutAnswer, type PutCall } from '../wire/messages.ts'
import { unchecked, WriteCommit, type LocalCommit, type PutCheck } from './local-commit.ts'
import {
  CoordinatedPut,
  PutCoordinator,
  type PutCoordinatorDependencies
} from './put-coordinator.ts'
import { quorumIn } from './quorum-request.ts'

export interface OpenPutsDependencies extends PutCoordinatorDependencies {
  readonly operations: ReplicaOperations
  readonly gaps: Pick<Gaps, 'isComplete'>
  /**
   * This very object. The dependencies are passed on to each `PutCoordinator`, which calls back
   * through this field to have its answer remembered, and to say that it has ended.
   */
  readonly coordinator: OpenPuts
}

export class OpenPuts extends Machine<OpenPutsDependencies> {
  /** The pages of puts under way, by message id. */
  readonly open: InFlightMap<number, PutCoordinator> = new InFlightMap()
  /** Answers of acknowledged puts, by request and key. */
  readonly remembered: RecentMap<string, PutAnswer> = new RecentMap(rememberedRequestsMax)
  /** Cluster time of the latest put. */
  lastMs = 0
  /**
   * True after this peer's disk has refused a write. Normally the coordinator sends a write to the
   * other owners while it stores it. While this flag is set, it stores the write first. If the disk
   * refuses again, no other peer has got the write, so the caller can safely go to another
   * coordinator.
   */
  hasDiskFailed = false
  /** The puts under way by their *name*, which is the request id followed by the key. */
  readonly #byName = new InFlightMap<string, CoordinatedPut>()
  /** During {@link together}, the pages that further puts may join. */
  #gathering: PutCoordinator[] | undefined

  /** The number of puts under way. */
  get size(): number {
    return [...this.open.values()].reduce((sum, { size }) => sum + size, 0)
  }

  /**
   * The cluster time at which the oldest open put began, or the present time if none is open. Each
   * put that began earlier has reached its owners, or has left hints for them.
   */
  get openSinceMs(): number {
    return this.open.oldest?.startedClusterMs ?? this.dependencies.time.at(this.io.now)
  }

  /** True when the oldest put has spent half of its time waiting for the disk here. */
  get isStalled(): boolean {
    const oldest = this.open.oldest
    return (
      oldest?.isBeingWritten === true && this.nowMs > (oldest.startedMs + oldest.deadlineMs) / 2
    )
  }

  /** The puts that `begin` starts share their pages. One that has to wait first gets its own. */
  together(begin: () => void): void {
    const outer = this.#gathering
    const pages: PutCoordinator[] = (this.#gathering = [])
    try {
      begin()
    } finally {
      this.#gathering = outer
      for (const page of pages) page.close()
    }
  }

  /**
   * Coordinates a put of a caller at `from`. A retry gets the answer of the first attempt, unless
   * their quorums do not match: the first attempt has ended with fewer acknowledgements than the
   * retry needs, or is still under way with a different quorum. The retry then gets a
   * `PutCoordinator` of its own, which finds the write's existing dot, and collects
   * acknowledgements for it.
   */
  start(
    from: PeerId,
    put: PutCall,
    done: (answer: PutAnswer) => void,
    check: PutCheck = unchecked
  ): void {
    const ring = this.dependencies.routing.ring()
    const partition = partitionOfKey(ring, put.key)
    // Callers may use one request id for several keys.
    const name = put.request + toMapKey(put.key)
    const remembered = this.remembered.get(name)
    const underway = this.#byName.get(name)
    // How many acknowledgements this retry needs, if the key had `n` owners at the earlier attempt.
    // W is capped by the number of owners, which may have changed since, and the larger of the two
    // capped values counts. With W=2, a write that a lone owner has acknowledged needs a second
    // acknowledgement once another owner has joined. A write that began with two owners still needs
    // two after one has left.
    const quorumFor = (n: number): number =>
      Math.max(quorumIn(ring, partition, put.w), Math.min(put.w, n))
    // The `wallTime` 0 tells the caller that this answer repeats an earlier write.
    const repeated = (answer: PutAnswer): void => done({ ...answer, wallTime: 0 })
    if (remembered !== undefined && remembered.acknowledged.length >= quorumFor(remembered.n))
      return repeated(remembered)
    if (
      underway?.isSettled === false &&
      underway.page.tally.needed === quorumFor(underway.page.firstOwners.length)
    )
      return void underway.callers.push(repeated)
    if (put.isConditional === true && !this.dependencies.gaps.isComplete(partition))
      return done({ ...nothingWritten, status: 'outdated' })
    // A retry of a write that still waits for the disk adds nothing to the backlog.
    if (underway === undefined && !this.dependencies.shedding.takes('put', put.timeoutMs))
      return done({ ...nothingWritten, status: 'overloaded' })
    // `fallbacks` is a token bucket. A coordinator with a backlog spends a token each time that it
    // replaces a slow owner by a fallback. Each put adds a fraction of a token, so that these extra
    // writes stay a small share of the load.
    this.dependencies.fallbacks.earn()
    const commit = new WriteCommit(this.dependencies, put.request, check)
    const gathering = this.#gathering
    let page = gathering?.find(each => each.takes(from, put, partition))
    if (page === undefined) {
      page = this.#newPage(from, put, partition)
      gathering?.push(page)
    }
    const coordinated = new CoordinatedPut(page, put.key, name)
    coordinated.callers.push(done)
    this.lastMs = page.startedClusterMs
    this.#byName.set(name, coordinated)
    page.add(coordinated, put, commit)
    if (gathering === undefined) page.close()
  }

  #newPage(from: PeerId, first: PutCall, partition: number): PutCoordinator {
    const page = new PutCoordinator(this.dependencies, from, first, partition)
    this.open.set(page.id, page)
    return page
  }

  /**
   * Coordinates a *companion*: a record that the application adds to another write, such as its
   * history entry. The companion is stored here in that write's commit, so a crash leaves both or
   * neither (`local-commit.ts`). It has its own key, and so needs its own put to reach its owners.
   * No caller retries a companion, so it has no name.
   */
  startCompanion(put: PutCall, commit: LocalCommit, onStored: (() => void) | undefined): void {
    const { routing } = this.dependencies
    const partition = partitionOfKey(routing.ring(), put.key)
    const page = this.#newPage(routing.self, put, partition)
    const coordinated = new CoordinatedPut(page, put.key, '')
    if (onStored !== undefined)
      coordinated.callers.push(({ status }) => (status === 'ok' ? onStored() : undefined))
    page.add(coordinated, put, commit)
    page.close()
  }

  putEnded(put: CoordinatedPut): void {
    if (this.#byName.get(put.name) === put) this.#byName.delete(put.name)
  }

  pageEnded({ id }: PutCoordinator): void {
    this.open.delete(id)
  }
}
