/**
 * Divides the job queue among the back ends, for `worker.ts`. A *strand* is a FIFO partition of the
 * queue (`stored.ts`), and a *shard* is a set of strands. The back ends find each other in a
 * presence room, a live list of who is there, which one peer (its *host*) keeps in memory. Each
 * computes the owner of every shard by rendezvous hashing over its *view*, which is the set of back
 * ends that it knows.
 *
 * Rebalancing must keep each strand in order. Say that back end A is calling a hook for Ada's first
 * change of an entry, when back end B starts and gets that shard. B must not call the hook for her
 * second change until A is done. So each back end publishes its view, and the shards that it has
 * lost but still works on (`busy`). Nobody begins new work until all views are equal, and B leaves
 * the shard alone while A lists it as busy.
 */
import { reservedKeys } from '../keys/reserved-keys.ts'
import { BackEndGroup } from '../actions/back-end-group.ts'
import type { ProposerDependencies } from '../agree/paxos.ts'
import { digestOf, shardOf } from './stored.ts'

interface ShardState {
  /**
   * The digest of this back end's view: the ids of the back ends among which it divides the shards.
   */
  readonly view: string
  /** The shards that it has lost but still works on, separated by commas. */
  readonly busy: string
}

type BackEndState = Partial<ShardState> & { readonly isStopping: boolean }

/** A back end that has not heard from the room's host for this long works as if it were alone. */
const unheardMsMax = 8000
const recheckMs = 250

export class Shards {
  readonly group: BackEndGroup<ShardState>
  readonly #dependencies: ProposerDependencies
  readonly #running: () => readonly string[]
  readonly #onChange: () => void
  readonly #ownerCache = new Map<string, string | undefined>()
  /**
   * The other back ends. A presence room is empty just after it has moved to another host, although
   * they all still run. So one that vanishes from the room stays here for a grace period.
   */
  readonly #others = new Map<string, BackEndState>()
  /** This back end's view: the ids of all back ends that are not stopping, and so get shards. */
  #members: readonly string[] = []
  #published: ShardState = { view: '', busy: '' }
  #areViewsEqual = false
  #unheardSinceMs: number | undefined
  #cancelRecheck: (() => void) | undefined

  /** `running` gives the strands that run here. */
  constructor(
    dependencies: ProposerDependencies,
    running: () => readonly string[],
    onChange: () => void
  ) {
    this.#dependencies = dependencies
    this.#running = running
    this.#onChange = onChange
    this.group = new BackEndGroup(
      dependencies,
      () => queueMicrotask(() => this.#rebalance()),
      reservedKeys.jobs
    )
    dependencies.signal.addEventListener('abort', () => this.#cancelRecheck?.())
    queueMicrotask(() => this.#rebalance())
  }

  /**
   * True if this back end may begin work on the strand: all views agree, it owns the strand's
   * shard, and no earlier owner still works on that shard.
   */
  isMine(strand: string): boolean {
    const shard = shardOf(strand)
    if (!this.#areViewsEqual || this.#ownerOf(shard) !== this.group.id) return false
    return ![...this.#others.values()].some(({ busy }) => busy?.includes(shard))
  }

  /** Call when work on a strand has ended, which may release a lost shard to its new owner. */
  runEnded(): void {
    if (this.#published.busy !== '') this.#publish()
  }

  /** Computes this back end's view from the room, publishes it, and checks whether all agree. */
  #rebalance(): void {
    const { environment, signal } = this.#dependencies
    if (signal.aborted) return
    const { group } = this
    const present = new Map(group.backEnds.map(state => [state.id, state]))
    this.#updateMembers(present)
    this.#publish()

    const awaitsHost = this.#awaitsHost(present.has(group.id))
    this.#areViewsEqual =
      !awaitsHost && [...this.#others.values()].every(({ view }) => view === this.#published.view)

    // No event tells when a grace period or the wait for the host is over, so a timer checks.
    this.#cancelRecheck?.()
    const isAnyInGracePeriod = [...this.#others.keys()].some(id => !present.has(id))
    if (awaitsHost || isAnyInGracePeriod)
      this.#cancelRecheck = environment.schedule(recheckMs, () => this.#rebalance())
    this.#onChange()
  }

  /** Updates `#others` and `#members` from the back ends that are in the room now. */
  #updateMembers(present: ReadonlyMap<string, BackEndState>): void {
    const { group } = this
    for (const [id, state] of present) if (id !== group.id) this.#others.set(id, state)
    // A back end that has announced its stop gets no grace period.
    for (const [id, { isStopping }] of this.#others)
      if (!present.has(id) && (isStopping || group.goneInMs(id) === 0)) this.#others.delete(id)
    this.#members = [...this.#others, [group.id, present.get(group.id)] as const]
      .filter(([, state]) => state?.isStopping !== true)
      .map(([id]) => id)
      .sort()
    this.#ownerCache.clear()
  }

  /**
   * True while this back end still waits to hear from the room's host. It has heard from the host
   * once the room lists it.
   */
  #awaitsHost(isListed: boolean): boolean {
    const nowMs = this.#dependencies.environment.monotonicMs()
    if (isListed) this.#unheardSinceMs = undefined
    else this.#unheardSinceMs ??= nowMs
    return this.#unheardSinceMs !== undefined && nowMs - this.#unheardSinceMs < unheardMsMax
  }

  #publish(): void {
    const shards = [...new Set(this.#running().map(shardOf))]
    const busy = shards.filter(shard => this.#ownerOf(shard) !== this.group.id).join()
    const view = digestOf(this.#members)
    if (view === this.#published.view && busy === this.#published.busy) return
    this.#published = { view, busy }
    this.group.publish(this.#published)
  }

  /** Rendezvous hashing, so a back end that comes or goes moves only its own share. */
  #ownerOf(shard: string): string | undefined {
    if (!this.#ownerCache.has(shard)) {
      // Each text is `HASH ID`, so the sort puts the member with the lowest hash first.
      const [first] = this.#members.map(id => `${digestOf(id, shard)} ${id}`).sort()
      this.#ownerCache.set(shard, first?.split(' ')[1])
    }
    return this.#ownerCache.get(shard)
  }
}
