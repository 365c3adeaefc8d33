/**
 * Lag detection for a change feed. A client follows a list at just one of the list's owners, so it
 * would not notice if that owner missed writes. While a list has watchers here (`live-pages.ts`),
 * this owner therefore compares it with the other owners. It asks all of them when the watching
 * begins, and after that one of them each minute, round-robin.
 *
 * Say that Ada and Ben are two owners, and Ada serves the watchers. She sends Ben the hash of her
 * copy of the list (`sum`). Ben finds that hash in his change log, with further changes after it,
 * so he is ahead. If Ada's hash is still the same a second later, she lags, and her watchers are
 * told to look for a better owner.
 *
 * Ada's question also makes Ben keep a change log of the list, so that he can serve the watchers if
 * she fails. It is Ada who asks, and not each watcher, because a client may not even be connected
 * to the other owners.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { Machine, Timer } from '../machine/io.ts'
import { spawn, type Task } from '../machine/task.ts'
import type { ClusterTime } from '../membership/cluster-time.ts'
import { FeedOwners, type FeedOwnersDependencies } from './feed-owners.ts'
import type { ListLog } from './list-logs.ts'

/**
 * `every` is how often another owner is asked, and `retry` how soon after a refusal. `lag` is how
 * long this owner may take to catch up with the other.
 */
const compareMs = { every: 60_000, retry: 5000, lag: 1000 } as const

export interface CoOwnersDependencies extends FeedOwnersDependencies {
  readonly time: ClusterTime
}

export class CoOwners extends Machine<CoOwnersDependencies> {
  readonly #log: ListLog
  readonly #owners: FeedOwners
  readonly #onLag: () => void
  /** The owners that have been asked, the least recently asked first. */
  readonly #asked = new Set<PeerId>()
  readonly #roundRobinTimer = new Timer(this.io, () => {
    const [next] = this.#asked
    this.#roundRobinTimer.after(compareMs.every)
    this.#askAgain(next)
  })
  #hasEnded = false

  /** `onLag` is called when this owner has turned out to lag. */
  constructor(dependencies: CoOwnersDependencies, log: ListLog, onLag: () => void) {
    super(dependencies)
    this.#log = log
    this.#owners = new FeedOwners(dependencies, log.prefix)
    this.#onLag = onLag
    this.#roundRobinTimer.after(compareMs.every)
    this.review()
  }

  /**
   * Compares with each other owner that is not in `#asked`: it is new, is back, or is due again.
   */
  review(): void {
    const others = this.#owners.inOrder().filter(peer => peer !== this.dependencies.routing.self)
    for (const peer of this.#asked) if (!others.includes(peer)) this.#asked.delete(peer)
    for (const peer of others) if (!this.#asked.has(peer)) spawn(this.#compare(peer))
  }

  end(): void {
    this.#hasEnded = true
    this.#roundRobinTimer.stop()
  }

  #askAgain(peer: PeerId | undefined): void {
    if (peer !== undefined) this.#asked.delete(peer)
    if (!this.#hasEnded) this.review()
  }

  *#compare(other: PeerId): Task {
    const log = this.#log
    const sum = log.tally?.sum ?? 0
    const cursor = [{ sum, atMs: this.dependencies.time.at(this.io.now) }]
    this.#asked.add(other)
    const answer = yield* this.#owners.ask(other, { task: 'compare', cursor, after: undefined })
    // An owner refuses while it is still receiving the list's partition, and needs its change log
    // right after that. So it is asked again soon.
    if (answer === undefined) this.io.at(this.nowMs + compareMs.retry, () => this.#askAgain(other))
    // The answer has a `state` only if the other owner's log knows this sum, and `isEnd` if the
    // list has not changed there since. So past this line the other owner is ahead. This owner lags
    // if its own sum is still the same a moment later.
    if (answer?.state === undefined || answer.isEnd) return
    yield* this.io.sleep(compareMs.lag)
    if (log.tally?.sum !== sum) return
    log.lag = { sum, behind: other, untilMs: this.nowMs + compareMs.every }
    this.#onLag()
  }
}
