/**
 * Tells whether a full replica has writes of its own that no other member has stored, and whether
 * it has some that no server has stored.
 *
 * One dirty bit answers each question for all writes. The bits are stored in the batch of each
 * write, so they are right after a crash too. A write is shared once another member acknowledges it.
 * Writes that nobody has acknowledged are shared once a Merkle comparison finds that a member lacks
 * nothing.
 */
import { none } from '../../core/containers/short-list.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { isFullyReplicated } from '../../core/ring/full-replication.ts'
import type { BatchOperation } from '../machine/effect.ts'
import { Machine, type Io } from '../machine/io.ts'
import { unsharedKey } from '../machine/storage-layout.ts'
import { spawn, type Task } from '../machine/task.ts'
import type { Comparisons } from '../partition/comparison.ts'
import type { KeyIndex } from '../partition/key-index.ts'
import type { Routing } from '../partition/routing.ts'

export interface UnsharedParts {
  readonly io: Io
  readonly routing: Routing
  readonly index: KeyIndex
  readonly comparisons: Comparisons
}

/** The own writes that no peer of some kind is known to have. */
class Backlog {
  /** Puts under way that no such peer has acknowledged yet, by message id. */
  readonly open = new Set<number>()
  /** Counts the puts that have ended without that acknowledgement. */
  missed: number
  /** That count when the last successful comparison began. */
  verified = 0

  constructor(wasDirty: boolean) {
    this.missed = Number(wasDirty)
  }

  get isDirty(): boolean {
    return this.open.size > 0 || this.verified < this.missed
  }
}

export class UnsharedWrites extends Machine<UnsharedParts> {
  readonly #ofMembers: Backlog
  readonly #ofServers: Backlog

  /** `row` is from {@link unsharedKey}: a byte for each bit. An empty row was damaged. */
  constructor(parts: UnsharedParts, row: Uint8Array = Uint8Array.of(0, 0)) {
    super(parts)
    this.#ofMembers = new Backlog(row[0] !== 0)
    this.#ofServers = new Backlog(row[1] !== 0)
  }

  get areAllShared(): boolean {
    return !this.#ofMembers.isDirty
  }

  get areAllOnServer(): boolean {
    return !this.#ofServers.isDirty
  }

  row(): BatchOperation {
    const value = Uint8Array.from(this.#both, ({ isDirty }) => Number(isDirty))
    return { type: 'put', key: unsharedKey, value }
  }

  /** This peer has minted a put of its own. Returns the rows for the batch of that put. */
  began(id: number): readonly BatchOperation[] {
    if (!isFullyReplicated(this.parts.routing.ring())) return none
    for (const backlog of this.#both) backlog.open.add(id)
    return [this.row()]
  }

  acknowledged(id: number, by: PeerId): void {
    if (!this.#ofServers.open.has(id)) return
    this.#storeIfClean(this.#backlogsOf(by).filter(backlog => backlog.open.delete(id)))
  }

  ended(id: number): void {
    if (!this.#ofServers.open.has(id)) return
    for (const backlog of this.#both) if (backlog.open.delete(id)) backlog.missed += 1
  }

  /** The two replicas are probably equal by now, as after one has caught up with the other. */
  verifyAt(peer: PeerId): void {
    const backlogs = this.#backlogsOf(peer).filter(({ missed, verified }) => verified < missed)
    if (backlogs.length > 0) spawn(this.#verify(peer, backlogs))
  }

  *#verify(peer: PeerId, backlogs: readonly Backlog[]): Task {
    const { routing, index, comparisons } = this.parts
    // A comparison covers the partitions that both peers own, and would find nothing without any.
    const areOwners = [routing.self, peer].every(each => routing.ring().isMember(each))
    if (!areOwners || !index.isComplete) return
    const compared = backlogs.map(backlog => ({ backlog, missed: backlog.missed }))
    const { status, lacking, later } = yield* comparisons.compare(peer, [{ depth: 0, prefix: 0 }])
    if (status !== 'ok' || lacking.length + later.size > 0) return
    for (const { backlog, missed } of compared)
      backlog.verified = Math.max(backlog.verified, missed)
    this.#storeIfClean(backlogs)
  }

  get #both(): readonly Backlog[] {
    return [this.#ofMembers, this.#ofServers]
  }

  #backlogsOf(peer: PeerId): readonly Backlog[] {
    return this.parts.routing.isDurable(peer) ? this.#both : [this.#ofMembers]
  }

  /** If this write fails, the next run only makes one needless comparison. */
  #storeIfClean(changed: readonly Backlog[]): void {
    if (changed.some(({ isDirty }) => !isDirty)) spawn(this.io.write([this.row()]))
  }
}
