/**
 * The watcher's side of a watch: it holds a lease at one owner, which replies when its copy changes. An idle key costs one renewal every
 * 40 seconds. An owner that goes away or loses the key is replaced by the next. An owner needs no lease, because it gets the writes.
 */
import { toMapKey } from '../../core/bytes.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { watchMsMax } from '../../core/limits.ts'
import { Machine, Timer } from '../machine/io.ts'
import { firstReachable, partitionOfKey } from '../partition/routing.ts'
import type { MessageOf } from '../wire/messages.ts'
import type { RequestParts } from './quorum-request.ts'
import { hashOfCopy } from './watch-server.ts'

/** Time until the lease is renewed. After a change it is short, and limits a hot key to ten reads a second. */
const renewMs = { idle: watchMsMax / 3, unanswered: 5000, refused: 10_000, failed: 1000, changed: 100 } as const

export class WatchRequests extends Machine<RequestParts> {
  readonly leases: Map<string, Lease> = new Map()

  /** From now on, the event `key-news` reports changes of the key. */
  follow(key: Uint8Array): void {
    if (!this.leases.has(toMapKey(key))) this.leases.set(toMapKey(key), new Lease(this.parts, key))
  }

  unfollow(key: Uint8Array): void {
    this.leases.get(toMapKey(key))?.end()
    this.leases.delete(toMapKey(key))
  }

  /** False while changes of the key may go unreported, so that the watcher has to poll. */
  isFollowed(key: Uint8Array): boolean {
    return this.leases.get(toMapKey(key))?.isLive === true
  }

  /** The copy here changed, or a write of it failed. Either way the owners have news. */
  changed(key: Uint8Array): void {
    if (this.leases.size > 0 && this.leases.has(toMapKey(key))) this.io.report({ type: 'key-news', key })
  }
}

class Lease extends Machine<RequestParts> {
  readonly replyType = 'fetched'
  readonly #key: Uint8Array
  readonly #partition: number
  readonly #renewal = new Timer(this.io, () => this.#renew())
  #owner: PeerId | undefined
  #id = 0
  /** Hash of the owner's copy, as it said last. */
  #known: Uint8Array | undefined
  #isRefused = false

  constructor(parts: RequestParts, key: Uint8Array) {
    super(parts)
    this.#key = key
    this.#partition = partitionOfKey(parts.routing.ring(), key)
    this.#renew()
  }

  get isLive(): boolean {
    return (this.#known !== undefined && !this.#isRefused) || this.#isOwner
  }

  replied(from: PeerId, { status, record }: MessageOf<'fetched'>): void {
    if (from !== this.#owner) return
    this.#isRefused = status !== 'ok'
    this.#renewal.after(this.#isRefused ? renewMs.refused : renewMs.changed)
    if (this.#isRefused) return
    this.#known = hashOfCopy(record)
    this.io.report({ type: 'key-news', key: this.#key })
  }

  /** Also called when a connection closes: the owner may have lost the lease. */
  unsent(to: PeerId): void {
    if (to !== this.#owner) return
    this.#known = undefined
    this.#renewal.after(renewMs.failed)
  }

  reachable(): void {
    if (this.#owner === undefined && !this.#isOwner) this.#renew()
  }

  unreachable(peer: PeerId): void {
    if (peer === this.#owner) this.#renew()
  }

  ringChanged(): void {
    if (this.#owner === undefined || !this.parts.routing.ring().isOwner(this.#owner, this.#partition)) this.#renew()
  }

  end(): void {
    this.#renewal.stop()
    this.parts.rpc.forget(this.#id)
  }

  /** A joining owner may not get all writes yet. */
  get #isOwner(): boolean {
    const { routing } = this.parts
    return !routing.isJoining(routing.self) && routing.ring().isOwner(routing.self, this.#partition)
  }

  #renew(): void {
    const { routing, rpc } = this.parts
    const [owner] = this.#isOwner ? [] : firstReachable(routing, this.#partition, 1, true, new Set([routing.self]))
    if (owner !== this.#owner) {
      rpc.forget(this.#id)
      this.#id = rpc.expect<'fetched'>(this)
      this.#owner = owner
      this.#known = undefined
    }
    this.#isRefused = false
    if (owner === undefined) return this.#renewal.after(this.#isOwner ? renewMs.idle : renewMs.failed)
    this.#renewal.after(this.#known === undefined ? renewMs.unanswered : renewMs.idle)
    this.io.send(owner, { type: 'fetch', id: this.#id, key: this.#key, from: undefined, known: this.#known, waitMs: watchMsMax })
  }
}
