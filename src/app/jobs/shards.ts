/**
 * Shards the lanes by rendezvous hashing, among the back ends in one presence channel.
 *
 * Suppose that a new back end comes while the old one calls a hook for the boiler. The new one must
 * not overtake that call. So each back end shows which others it sees, and the shards that it has
 * lost but still works on. Nobody begins until all see the same back ends.
 */
import { reservedKeys } from '../keys/reserved-keys.ts'
import { BackEndGroup } from '../actions/back-end-group.ts'
import type { ProposerDependencies } from '../agree/paxos.ts'
import { digestOf, shardOf } from './stored.ts'

interface ShardState {
  /** The digest of the back ends among which it divides the shards. */
  readonly view: string
  readonly busy: string
}

/** A back end that has not heard from the room's host for this long works as if it were alone. */
const unheardMsMax = 8000
const lookMs = 250

export class Shards {
  readonly group: BackEndGroup<ShardState>
  readonly #dependencies: ProposerDependencies
  readonly #running: () => readonly string[]
  readonly #onChange: () => void
  readonly #owners = new Map<string, string | undefined>()
  /** Each stays for a moment after it has left, because a room that moves is empty at first. */
  readonly #others = new Map<string, Partial<ShardState> & { readonly isStopping: boolean }>()
  #members: readonly string[] = []
  #shown: ShardState = { view: '', busy: '' }
  #isAgreed = false
  #unheardSinceMs: number | undefined
  #cancelLook: (() => void) | undefined

  /** `running` gives the lanes that run here. */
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
    dependencies.signal.addEventListener('abort', () => this.#cancelLook?.())
    queueMicrotask(() => this.#rebalance())
  }

  isMine(lane: string): boolean {
    const shard = shardOf(lane)
    if (!this.#isAgreed || this.#ownerOf(shard) !== this.group.id) return false
    return ![...this.#others.values()].some(({ busy }) => busy?.includes(shard))
  }

  runEnded(): void {
    if (this.#shown.busy !== '') this.#show()
  }

  #rebalance(): void {
    const { environment, signal } = this.#dependencies
    if (signal.aborted) return
    const { group } = this
    const present = new Map(group.backEnds.map(shown => [shown.id, shown]))
    for (const [id, shown] of present) if (id !== group.id) this.#others.set(id, shown)
    for (const [id, { isStopping }] of this.#others)
      if (!present.has(id) && (isStopping || group.goneInMs(id) === 0)) this.#others.delete(id)
    const own = present.get(group.id)
    this.#members = [...this.#others, [group.id, own] as const]
      .flatMap(([id, shown]) => (shown?.isStopping === true ? [] : [id]))
      .sort()
    this.#owners.clear()
    this.#show()
    const nowMs = environment.monotonicMs()
    this.#unheardSinceMs = own === undefined ? (this.#unheardSinceMs ?? nowMs) : undefined
    const isWaiting = nowMs - (this.#unheardSinceMs ?? -Infinity) < unheardMsMax
    this.#isAgreed =
      !isWaiting && [...this.#others.values()].every(({ view }) => view === this.#shown.view)
    this.#cancelLook?.()
    if (isWaiting || [...this.#others.keys()].some(id => !present.has(id)))
      this.#cancelLook = environment.schedule(lookMs, () => this.#rebalance())
    this.#onChange()
  }

  #show(): void {
    const shards = [...new Set(this.#running().map(shardOf))]
    const busy = shards.filter(shard => this.#ownerOf(shard) !== this.group.id).join()
    const view = digestOf(this.#members)
    if (view !== this.#shown.view || busy !== this.#shown.busy)
      this.group.show((this.#shown = { view, busy }))
  }

  /** Rendezvous hashing, so a back end that comes or goes moves only its own share. */
  #ownerOf(shard: string): string | undefined {
    if (!this.#owners.has(shard)) {
      const [first] = this.#members.map(id => `${digestOf(id, shard)} ${id}`).sort()
      this.#owners.set(shard, first?.split(' ')[1])
    }
    return this.#owners.get(shard)
  }
}
