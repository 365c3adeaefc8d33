/**
 * Tracks whether a full replica has finished its first download, and when it last had all that
 * another member had. Until that download ends, its lists are reported as incomplete.
 *
 * The difficulty is to know who must download from whom. Ada has founded the group, and Ben joins
 * it. Both may open the very same link, so their devices cannot always tell which of them is the
 * newcomer. So the rule is that the replica with fewer keys is the newcomer, and downloads from the
 * larger one:
 *
 * 1. A new replica's *origin*, the name of the data set that it holds, is its own replica id.
 * 2. A Merkle exchange begins with the sender's origin and number of keys (`SyncSource`).
 * 3. If the sender is larger and has another origin, this replica *awaits* that origin, and is
 *    `partial`. It tells others what it awaits, so those who copy from it wait too.
 * 4. After a finished exchange with that origin, it adopts the origin, and is `complete`.
 *
 * A replica that awaits nothing is `none` until its first exchange has finished, or until it is
 * told that it has nothing to download (`founded`). A *mailbox*, the group's data at a relay, can
 * be the source too. Replicas of one origin do not await each other, unless one is still empty. If
 * their exchange is cut short, they are merely stale.
 *
 * `earlierOrigin` is given to a storage that was written before there were origins, and has met
 * other members. Such a replica counts as complete, and never awaits another.
 *
 * A *newcomer* is a replica that was created to join a group which existed before it. A key that it
 * lacks may well exist, so the store reports such a key as unknown, and not as absent. The store
 * also decides when that ends (`store/peer/service/newcomer.ts`).
 */
import { none } from '../../core/containers/short-list.ts'
import type { PeerId, ReplicaId } from '../../core/identifiers.ts'
import { isFullyReplicated } from '../../core/ring/full-replication.ts'
import type { BatchOperation } from '../machine/effect.ts'
import { Machine, type Io } from '../machine/io.ts'
import { awaitedKey, syncedKey } from '../machine/storage-layout.ts'
import { spawn } from '../machine/task.ts'
import type { Membership } from '../membership/membership.ts'
import type { Routing } from '../partition/routing.ts'
import { hex, rowCodec, uint } from '../wire/fields.ts'
import type { MessageOf, SyncSource } from '../wire/messages.ts'
import { earlierOrigin, hasBeenWhole, syncedRow, type Synced } from './sync-rows.ts'

const awaitedRow = rowCodec('an unfinished download', { origin: hex(1, 8), keys: uint(2) })

/**
 * The shortest time between two writes of the last sync's time. Members who stay online together
 * finish an exchange every few seconds, which is not worth a commit each.
 */
const storeEveryMs = 60_000

export interface FirstSyncDependencies {
  readonly io: Io
  readonly routing: Routing
  readonly membership: Pick<Membership, 'view'>
  readonly index: { readonly keys: number }
  /** `interruptAll` makes the readers of this peer's list feeds ask again. */
  readonly livePages: { interruptAll(): void }
}

export interface FirstSyncRows {
  /** From {@link syncedKey}. */
  readonly synced: Uint8Array | undefined
  /** From {@link awaitedKey}. */
  readonly awaited: Uint8Array | undefined
}

export class FirstSync extends Machine<FirstSyncDependencies> {
  #origin: string
  /** The origin and size of the larger replica whose copies are still arriving, if any. */
  #awaited: Pick<SyncSource, 'origin' | 'keys'> | undefined
  /** The wall time of the last finished sync, or 0 if there was none. */
  #syncedAtMs: number
  #isFounder: boolean
  #isNewcomer: boolean
  #storedAtMs = Number.NEGATIVE_INFINITY
  #isStored: boolean
  /** Numbers the writes of the rows, so that only the latest one sets `#isStored`. */
  #writes = 0

  /** A new storage has no `rows`. Only for such a storage does `joinsGroup` count. */
  constructor(
    dependencies: FirstSyncDependencies,
    replica: ReplicaId,
    rows: FirstSyncRows | undefined,
    joinsGroup: boolean
  ) {
    super(dependencies)
    const synced = syncedRow.decode(rows?.synced)
    const hasMetOthers = rows !== undefined && dependencies.membership.view.size > 1
    this.#origin = synced?.origin ?? (hasMetOthers ? earlierOrigin : replica)
    this.#awaited = awaitedRow.decode(rows?.awaited)
    this.#syncedAtMs = synced?.atMs ?? 0
    this.#isFounder = synced?.isFounder ?? false
    this.#isNewcomer = rows === undefined ? joinsGroup : synced?.isNewcomer === true
    this.#isStored = synced !== undefined || !isFullyReplicated(dependencies.routing.ring())
  }

  get origin(): string {
    return this.#origin
  }

  get isPartial(): boolean {
    return this.#awaited !== undefined
  }

  get isNewcomer(): boolean {
    return this.#isNewcomer && this.#storesAllWith(this.dependencies.routing.self)
  }

  get state(): 'none' | 'partial' | 'complete' {
    if (this.isPartial) return 'partial'
    return hasBeenWhole(this.#synced) ? 'complete' : 'none'
  }

  /** When this peer last had all that another member had, by this device's wall clock. */
  get syncedAtMs(): number | undefined {
    return this.#syncedAtMs === 0 ? undefined : this.#syncedAtMs
  }

  /** The origin and size that this peer announces in an exchange, if it is a full replica. */
  get told(): SyncSource | undefined {
    if (!this.#storesAllWith(this.dependencies.routing.self)) return undefined
    return { origin: this.#origin, keys: this.#announcedKeys, awaited: this.#awaited?.origin }
  }

  /**
   * The rows with this class's state, if they are not durable yet. They are added to each batch
   * that stores received copies. Otherwise a crash could leave half a download on the disk, without
   * the row that says that it is unfinished.
   */
  get unstoredRows(): readonly BatchOperation[] {
    return this.#isStored ? none : this.rows()
  }

  start(): void {
    if (!this.#isStored) this.#store()
  }

  /**
   * Call when the app says that this device has created the group, so there is nothing to download.
   */
  founded(): void {
    this.arrived()
    if (this.state !== 'none' || this.told === undefined) return
    this.#isFounder = true
    this.#store()
  }

  /** Call when a newcomer has the group's data, or has learned that there is none. */
  arrived(): void {
    if (!this.#isNewcomer) return
    this.#isNewcomer = false
    this.#store()
  }

  rows(): readonly BatchOperation[] {
    const synced = { ...this.#synced, isNewcomer: this.#isNewcomer }
    return [
      { type: 'put', key: syncedKey, value: syncedRow.encode(synced) },
      this.#awaited === undefined
        ? { type: 'delete', key: awaitedKey }
        : { type: 'put', key: awaitedKey, value: awaitedRow.encode(this.#awaited) }
    ]
  }

  /** Call when a member compares its copies with those here. It will send what is missing. */
  offered(from: PeerId, { source }: MessageOf<'compare'>): void {
    if (source !== undefined && this.#storesAllWith(from)) this.awaitIfLarger(source)
  }

  /**
   * Call when a member hands copies over. That can happen without a Merkle exchange, and so without
   * `offered`, if the member delivers hints.
   */
  receiving(from: PeerId, source: SyncSource): void {
    if (this.#storesAllWith(from)) this.awaitIfLarger(source)
  }

  /**
   * Call when this peer has all that the member had. `source` is `undefined` unless the member is a
   * full replica.
   */
  received(from: PeerId, source: SyncSource | undefined): void {
    if (source !== undefined && this.#storesAllWith(from)) this.receivedAll(source)
  }

  /**
   * Call when this peer has all that a member or a mailbox had. That counts as a finished sync,
   * unless this peer is still waiting for more than this source could give.
   */
  receivedAll(source: SyncSource): void {
    // A source that is still downloading has given only a part of the data. So this peer may have
    // to await the same origin as that source does.
    if (source.awaited !== undefined) this.awaitIfLarger(source)
    const takesOrigin = this.#takesOriginOf(source)
    if (this.isPartial && !takesOrigin) return
    this.#syncedAtMs = Math.max(Math.floor(this.io.now.wallMs), 1)
    if (takesOrigin) {
      this.#origin = source.origin
      this.#setAwaited(undefined)
    } else if (!this.#isStored || this.nowMs - this.#storedAtMs >= storeEveryMs) this.#store()
  }

  get #synced(): Synced {
    return { origin: this.#origin, atMs: this.#syncedAtMs, isFounder: this.#isFounder }
  }

  /**
   * The size that this replica tells others. During a download it is that of the awaited replica.
   */
  get #announcedKeys(): number {
    return this.#awaited?.keys ?? this.dependencies.index.keys
  }

  /** True if a finished exchange with this source makes its origin this replica's own. */
  #takesOriginOf({ origin, keys, awaited }: SyncSource): boolean {
    const isAsLarge = awaited === undefined && keys >= this.#announcedKeys
    // If two replicas have equally many keys, neither has awaited the other. Both then settle on
    // the origin that sorts first.
    if (this.#awaited === undefined) return isAsLarge && origin < this.#origin
    // A source that is still downloading is incomplete, so its origin is not taken. The exception
    // is a source that awaits this very replica. That happens if both have grown while their sizes
    // were on the way, so that each took the other for the larger. Neither would ever finish
    // otherwise.
    if (awaited !== undefined && awaited !== this.#origin) return false
    // The download is over if the source has the awaited origin. It is also over if the source
    // counts as complete (`earlierOrigin`), or has at least as many keys as the awaited replica.
    return origin === this.#awaited.origin || origin === earlierOrigin || isAsLarge
  }

  /**
   * Call before copies of this source arrive. If the source is larger and has another origin, this
   * peer awaits it.
   */
  awaitIfLarger(source: SyncSource): void {
    const origin = source.awaited ?? source.origin
    // An empty replica awaits even its own origin. Ben may have adopted Ada's origin before she had
    // written anything, and so has downloaded nothing yet.
    const isOwn = origin === this.#origin && this.#announcedKeys > 0
    const isKnown = isOwn || origin === this.#awaited?.origin
    if (!isKnown && this.#origin !== earlierOrigin && source.keys > this.#announcedKeys)
      this.#setAwaited({ origin, keys: source.keys })
  }

  #setAwaited(awaited: Pick<SyncSource, 'origin' | 'keys'> | undefined): void {
    const wasPartial = this.isPartial
    this.#awaited = awaited
    this.#store()
    // A watcher learns whether its list is whole only from an answer, so all are made to ask again.
    if (wasPartial !== this.isPartial) this.dependencies.livePages.interruptAll()
  }

  #store(): void {
    const write = ++this.#writes
    this.#isStored = false
    if (this.#syncedAtMs > 0) this.#storedAtMs = this.nowMs
    spawn(this.io.write(this.rows()), isDurable => {
      if (write === this.#writes) this.#isStored = isDurable
    })
  }

  /**
   * True if this peer and `peer` are both full replicas. The serving ring decides, and not the next
   * ring, so that a member who is leaving still counts.
   */
  #storesAllWith(peer: PeerId): boolean {
    const { routing } = this.dependencies
    const { serving } = routing.rings()
    return isFullyReplicated(serving) && serving.isMember(peer) && serving.isMember(routing.self)
  }
}
