/**
 * The owner's side of a watch, by long polling (`watch-requests.ts` is the watcher's). A watcher's
 * `fetch` takes or renews a lease, and names the last version that the watcher knows. The lease
 * gets a new version with each change of the watched key or list. While the lease's version differs
 * from the one that the watcher has named, the owner sends a notification, which has no data, and
 * the watcher reads again. A new lease has a new version, so a watcher whose lease was lost reads
 * again too.
 */
import { Counts } from '../../core/containers/counts.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { watchersMax } from '../../core/limits.ts'
import type { Rights } from '../access/rights.ts'
import { Machine, Timer } from '../machine/io.ts'
import type { Routing } from '../partition/routing.ts'
import type { MessageOf } from '../wire/messages.ts'
import { refusalOf } from '../wire/refusals.ts'
import { watchedPartition, watchName, watchNamesOf } from './watched.ts'

/**
 * First pause before a notification is repeated. It doubles, until the watcher renews its lease.
 */
const repeatMs = 1000

interface Watcher {
  readonly from: PeerId
  readonly partition: number
  readonly timer: Timer
  /** The id of the watcher's latest `fetch`. A notification is sent as a reply to it. */
  id: number
  untilMs: number
  version: number
  /** Notifications since the last renewal. */
  notifications: number
}

export class WatchServer extends Machine<{ readonly routing: Routing; readonly rights: Rights }> {
  readonly #watchers = new Map<string, Map<PeerId, Watcher>>()
  readonly #leasesByPeer = new Counts<PeerId>()
  #count = 0

  renew(from: PeerId, fetch: MessageOf<'fetch'>): void {
    const { routing } = this.dependencies
    const partition = watchedPartition(routing.ring(), fetch)
    if (!routing.ring().isOwner(routing.self, partition))
      return this.io.send(from, refusalOf(fetch, 'not-owner'))
    const watcher =
      this.#watchers.get(watchName(fetch))?.get(from) ??
      this.#add(watchName(fetch), from, partition)
    if (watcher === undefined) return this.io.send(from, refusalOf(fetch, 'overloaded'))
    watcher.id = fetch.id
    watcher.untilMs = this.nowMs + fetch.waitMs
    watcher.notifications = 0
    if (fetch.version === watcher.version) watcher.timer.at(watcher.untilMs)
    else this.#notify(watcher)
  }

  /**
   * Call when a key has changed. A watcher that was notified already learns of this change when it
   * renews.
   */
  changed(key: Uint8Array): void {
    if (this.#count === 0) return
    for (const name of watchNamesOf(key))
      for (const watcher of this.#watchers.get(name)?.values() ?? []) {
        watcher.version = this.io.nextId()
        // A watcher that may no longer read the key is not told, and its lease counts as expired.
        if (!this.dependencies.rights.mayRead(watcher.from, key)) watcher.untilMs = 0
        else if (watcher.notifications === 0) this.#notify(watcher)
      }
  }

  /**
   * Notifies the watchers of each partition for which `peer` was the last other owner in reach.
   * They can then look for an owner that still gets the writes.
   */
  unreachable(peer: PeerId): void {
    const ring = this.dependencies.routing.ring()
    for (const watchers of this.#watchers.values())
      for (const watcher of watchers.values())
        if (ring.isOwner(peer, watcher.partition) && this.#isCutOff(watcher)) this.#notify(watcher)
  }

  /** True if this peer reaches no other owner of the watched partition, and so may miss writes. */
  #isCutOff({ partition }: Watcher): boolean {
    const { routing } = this.dependencies
    return routing
      .ring()
      .owners(partition)
      .every(owner => owner === routing.self || !routing.isReachable(owner))
  }

  #add(name: string, from: PeerId, partition: number): Watcher | undefined {
    if (
      this.#count >= watchersMax ||
      (this.#leasesByPeer.get(from) ?? 0) >= this.dependencies.rights.leasesMax(from)
    )
      return undefined
    const watchers = this.#watchers.get(name) ?? new Map<PeerId, Watcher>()
    // One timer serves both purposes: it repeats a notification, or it ends the expired lease.
    const timer = new Timer(this.io, () => {
      if (this.nowMs < watcher.untilMs) return this.#notify(watcher)
      this.#count -= 1
      this.#leasesByPeer.add(from, -1)
      watchers.delete(from)
      if (watchers.size === 0) this.#watchers.delete(name)
    })
    const watcher: Watcher = {
      from,
      partition,
      timer,
      id: 0,
      untilMs: 0,
      version: this.io.nextId(),
      notifications: 0
    }
    this.#watchers.set(name, watchers.set(from, watcher))
    this.#count += 1
    this.#leasesByPeer.add(from, 1)
    return watcher
  }

  #notify(watcher: Watcher): void {
    const { from, id, version, untilMs } = watcher
    this.io.send(from, {
      type: 'fetched',
      id,
      status: 'ok',
      record: undefined,
      // In a notification, `hasGaps` tells the watcher that this owner may be missing writes.
      hasGaps: this.#isCutOff(watcher),
      version
    })
    watcher.timer.at(Math.min(this.nowMs + repeatMs * 2 ** watcher.notifications++, untilMs))
  }
}
