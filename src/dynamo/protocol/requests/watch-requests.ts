/**
 * A *watch* reports the changes of a key or a list to a caller. This is the watching peer's side,
 * and `watch-server.ts` is the owner's. A watcher that owns the key itself gets all writes anyway.
 * Any other watcher long-polls one owner, and turns to the next if that one goes away or no longer
 * owns the key.
 *
 * For that, the watcher holds a *lease* at the owner, a subscription that ends unless it is
 * renewed. Each renewal is a `fetch` with the version that the owner told last. The owner answers
 * as soon as its version differs from that one. The watcher then reports a change, so that its
 * caller reads again, and renews the lease. An idle key costs one renewal every 40 seconds.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { watchMsMax } from '../../core/limits.ts'
import { Machine, Timer } from '../machine/io.ts'
import { firstReachable } from '../partition/routing.ts'
import { fetchOf, type MessageOf } from '../wire/messages.ts'
import type { RequestDependencies } from './quorum-request.ts'
import { watchedPartition, watchName, watchNamesOf, type Watched } from './watched.ts'

/**
 * The time until the lease is renewed, by what happened last. After a change it is short, and
 * limits a hot key to ten reads a second.
 */
const renewMs = {
  idle: watchMsMax / 3,
  unanswered: 5000,
  refused: 10_000,
  failed: 1000,
  changed: 100
} as const

export class WatchRequests extends Machine<RequestDependencies> {
  readonly leases: Map<string, Lease> = new Map()

  /** Starts a watch. From now on, the event `watched-changed` reports its changes. */
  follow(watched: Watched): void {
    if (!this.leases.has(watchName(watched)))
      this.leases.set(watchName(watched), new Lease(this.dependencies, watched))
  }

  unfollow(watched: Watched): void {
    this.leases.get(watchName(watched))?.end()
    this.leases.delete(watchName(watched))
  }

  /** False while changes of the key may go unreported, so that the watcher has to poll. */
  isFollowed(watched: Watched): boolean {
    return this.leases.get(watchName(watched))?.isLive === true
  }

  /** The owner whose changes are reported. */
  ownerOf(watched: Watched): PeerId | undefined {
    return this.leases.get(watchName(watched))?.owner
  }

  /**
   * Call when this peer's own copy of a key has changed, or when storing a write of it has failed.
   * The other owners may have stored the write that has failed here, so the watcher reads again in
   * both cases.
   */
  changed(key: Uint8Array): void {
    if (this.leases.size > 0)
      for (const name of watchNamesOf(key))
        if (this.leases.has(name)) this.io.report({ type: 'watched-changed', name })
  }
}

class Lease extends Machine<RequestDependencies> {
  readonly replyType = 'fetched'
  readonly #watched: Watched
  readonly #partition: number
  readonly #renewal = new Timer(this.io, () => this.#renew())
  /** Owners that said they reach no other owner. They may miss writes, so they come last. */
  readonly #cutOff = new Set<PeerId>()
  /** The other peer at which the lease is held, if any. */
  #remoteOwner: PeerId | undefined
  #id = 0
  /** The version that the owner told last; 0 for none. */
  #version = 0
  #isRefused = false

  constructor(dependencies: RequestDependencies, watched: Watched) {
    super(dependencies)
    this.#watched = watched
    this.#partition = watchedPartition(dependencies.routing.ring(), watched)
    this.#renew()
  }

  /**
   * True if every change is reported. Either this peer owns the key, or another owner has answered
   * the lease, and has not refused it. That owner must not be joining, because a joining owner may
   * not get all writes yet.
   */
  get isLive(): boolean {
    const hasAllWrites =
      this.#remoteOwner !== undefined && !this.dependencies.routing.isJoining(this.#remoteOwner)
    return (hasAllWrites && this.#version !== 0 && !this.#isRefused) || this.#isSelfOwner
  }

  get owner(): PeerId | undefined {
    return this.#isSelfOwner ? this.dependencies.routing.self : this.#remoteOwner
  }

  replied(from: PeerId, { status, version, hasGaps }: MessageOf<'fetched'>): void {
    if (from !== this.#remoteOwner) return
    this.#isRefused = status !== 'ok'
    this.#renewal.after(this.#isRefused ? renewMs.refused : renewMs.changed)
    if (this.#isRefused) return
    // In the reply to a watch, `hasGaps` means that the owner reaches no other owner.
    if (hasGaps) this.#cutOff.add(from)
    else this.#cutOff.delete(from)
    this.#version = version
    this.io.report({ type: 'watched-changed', name: watchName(this.#watched) })
  }

  /**
   * Is called when a renewal could not be sent, and also when the connection closes. In both cases
   * the owner may no longer have the lease, so it is soon taken anew.
   */
  unsent(to: PeerId): void {
    if (to !== this.#remoteOwner) return
    this.#version = 0
    this.#renewal.after(renewMs.failed)
  }

  reachable(): void {
    if (this.#remoteOwner === undefined && !this.#isSelfOwner) this.#renew()
  }

  unreachable(peer: PeerId): void {
    if (peer === this.#remoteOwner) this.#renew()
  }

  ringChanged(): void {
    const ring = this.dependencies.routing.ring()
    const stillOwns = (peer: PeerId): boolean => ring.isOwner(peer, this.#partition)
    for (const peer of this.#cutOff) if (!stillOwns(peer)) this.#cutOff.delete(peer)
    if (this.#remoteOwner === undefined || !stillOwns(this.#remoteOwner)) this.#renew()
  }

  end(): void {
    this.#renewal.stop()
    this.dependencies.rpc.forget(this.#id)
  }

  /**
   * True if this peer owns the key itself, and so needs no lease. A joining owner may not get all
   * writes yet, and does not count.
   */
  get #isSelfOwner(): boolean {
    const { routing } = this.dependencies
    return !routing.isJoining(routing.self) && routing.ring().isOwner(routing.self, this.#partition)
  }

  /** Prefers an owner that is neither joining nor cut off, then a joining owner, then the rest. */
  #bestOtherOwner(): PeerId | undefined {
    const { routing } = this.dependencies
    const rank = (peer: PeerId): number =>
      2 * Number(this.#cutOff.has(peer)) + Number(routing.isJoining(peer))
    const except = new Set([routing.self])
    // `true` asks for owners only, without fallbacks.
    const reachableOwners = firstReachable(routing, this.#partition, Infinity, true, except)
    return reachableOwners.toSorted((a, b) => rank(a) - rank(b))[0]
  }

  #renew(): void {
    const { rpc } = this.dependencies
    const owner = this.#isSelfOwner ? undefined : this.#bestOtherOwner()
    if (owner !== this.#remoteOwner) {
      rpc.forget(this.#id)
      this.#id = rpc.expect<'fetched'>(this)
      this.#remoteOwner = owner
      this.#version = 0
    }
    this.#isRefused = false
    if (owner === undefined)
      return this.#renewal.after(this.#isSelfOwner ? renewMs.idle : renewMs.failed)
    this.#renewal.after(this.#version === 0 ? renewMs.unanswered : renewMs.idle)
    this.io.send(owner, {
      ...fetchOf(this.#id, this.#watched.key),
      ...this.#watched,
      version: this.#version,
      waitMs: watchMsMax
    })
  }
}
