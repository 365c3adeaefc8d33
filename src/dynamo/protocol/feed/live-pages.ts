/**
 * The push side of a change feed. It sends batches of a list's changes (*pages*) to the watchers
 * that have caught up. A page is made from memory, and compressed once for all watchers.
 *
 * Each change gives the list a new *version*, which means something only to this run of this owner.
 * A page says which versions it spans, so a watcher sees whether it has missed one. A watcher that
 * cannot be sent a page loses its lease and is told to ask again: it then catches up from the
 * list's change log on the disk (`list-logs.ts`), and nothing is queued for it. The log's *tally*
 * is the list's running hashes and counts. Each page carries those hashes, to name the state of the
 * list that it leads to.
 *
 * A watcher's *lease* is its subscription. It ends after a time, or after a number of bytes, unless
 * the watcher renews it.
 */
import { toMapKey } from '../../core/bytes/bytes.ts'
import { FairShare } from '../../core/fair-share.ts'
import type { PeerId } from '../../core/identifiers.ts'
import {
  feedItemsMax,
  feedLeaseBytes,
  feedPageBytes,
  watchersMax,
  watchMsMax
} from '../../core/limits.ts'
import { isWhole } from '../../core/versions/record-values.ts'
import type { StoredRecord } from '../../core/versions/record.ts'
import type { Rights } from '../access/rights.ts'
import { Machine, Timer } from '../machine/io.ts'
import type { KeyCopy, MessageOf } from '../wire/messages.ts'
import { CoOwners, type CoOwnersDependencies } from './co-owners.ts'
import type { ListLog } from './list-logs.ts'
import { bytesOfItem } from './page-items.ts'
import { noItems, packItemsAt } from './page-packer.ts'
import { mayLag, servesFeed, type ReadinessDependencies } from './readiness.ts'

/** The time between two pages of a list that keeps changing. A screen needs them no faster. */
const pageEveryMs = 100
/**
 * This many pages may be sent at once, as long as their average rate stays within `pageEveryMs` (a
 * token bucket). So a short burst, such as two teammates editing at the same moment, is sent
 * without any delay.
 */
const earlyPagesMax = 100

interface Lease {
  readonly untilMs: number
  bytesLeft: number
}

interface LiveList {
  readonly log: ListLog
  readonly leases: Map<PeerId, Lease>
  /** The items that changed since the last page. */
  readonly changed: Map<string, KeyCopy>
  readonly nextPage: Timer
  readonly expiry: Timer
  readonly coOwners: CoOwners
  /** Whether the watchers were warned that this owner may lack writes. */
  readonly mayLag: boolean
  /** The size of the items in `changed`. */
  bytes: number
  /** The version after the latest change, and the version at which the last page ended. */
  version: number
  sentVersion: number
  /**
   * The state of the token bucket, stored as a time. Each page that is sent adds `pageEveryMs` to
   * this time, or moves it to the present if that is later. So the further it lies in the future,
   * the more tokens are used up. The next page waits until it is at most `earlyPagesMax - 1` such
   * intervals ahead.
   */
  bucketMs: number
}

export interface LivePagesDependencies extends ReadinessDependencies, CoOwnersDependencies {
  /** The wire version of every connected peer, clients too. */
  readonly wireVersions: ReadonlyMap<PeerId, number>
  readonly rights: Rights
}

export class LivePages extends Machine<LivePagesDependencies> {
  readonly #lists = new Map<string, LiveList>()
  readonly #leaseQuota = new FairShare<PeerId>()

  /**
   * Begins or renews a lease, for all changes after the returned version. Returns 0 for no lease:
   * at the limit of watchers, or if the peer has gone meanwhile.
   */
  lease(log: ListLog, peer: PeerId): number {
    const isRenewal = this.#lists.get(log.name)?.leases.has(peer) === true
    if (!isRenewal) {
      if (!this.#mayBeginLease(peer)) return 0
      this.#leaseQuota.take(peer, 1)
    }
    const live = this.#lists.get(log.name) ?? this.#begin(log)
    live.leases.set(peer, { untilMs: this.nowMs + watchMsMax, bytesLeft: feedLeaseBytes })
    return live.version
  }

  release(prefix: Uint8Array, peer: PeerId): void {
    const live = this.#lists.get(toMapKey(prefix))
    if (live !== undefined) this.#release(live, peer)
  }

  /** Adds a durable change to the list's next page, and schedules that page. */
  changed(log: ListLog, key: Uint8Array, record: StoredRecord): void {
    const live = this.#lists.get(log.name)
    if (live === undefined) return
    const item = { key, record }
    const earlier = live.changed.get(toMapKey(key))
    live.version = this.io.nextId()
    live.bytes += bytesOfItem(item) - (earlier === undefined ? 0 : bytesOfItem(earlier))
    live.changed.set(toMapKey(key), item)
    const fitsInPage = live.bytes <= feedPageBytes && live.changed.size <= feedItemsMax
    // A page is made from memory alone. What it cannot carry, the watchers fetch from the log.
    if (!fitsInPage || !isWhole(record)) return this.interrupt(log)
    const nextTokenMs = live.bucketMs - (earlyPagesMax - 1) * pageEveryMs
    live.nextPage.by(Math.max(nextTokenMs, this.nowMs))
  }

  /** Tells all watchers of a list to ask again. */
  interrupt(log: ListLog): void {
    const live = this.#lists.get(log.name)
    if (live !== undefined) for (const peer of live.leases.keys()) this.#dismiss(live, peer)
  }

  interruptAll(): void {
    for (const { log } of this.#lists.values()) this.interrupt(log)
  }

  /**
   * Call when the ring, or the set of reachable peers, has changed. Watchers may now have a better
   * owner than this one.
   */
  review(): void {
    for (const live of this.#lists.values()) {
      if (this.#isStatusUnchanged(live)) live.coOwners.review()
      else this.interrupt(live.log)
    }
  }

  disconnected(peer: PeerId): void {
    for (const live of this.#lists.values()) this.#release(live, peer)
  }

  #mayBeginLease(peer: PeerId): boolean {
    const { routing, wireVersions, rights } = this.dependencies
    const isConnected = peer === routing.self || wireVersions.has(peer)
    if (!isConnected || !this.#leaseQuota.hasCapacity(peer, watchersMax)) return false
    return this.#leaseQuota.heldBy(peer) < rights.leasesMax(peer)
  }

  /** True while this owner still serves the list, and its watchers know whether it may lag. */
  #isStatusUnchanged({ log, mayLag: announced }: LiveList): boolean {
    return (
      servesFeed(this.dependencies, log.partition) && mayLag(this.dependencies, log) === announced
    )
  }

  #begin(log: ListLog): LiveList {
    const version = this.io.nextId()
    const live: LiveList = {
      log,
      leases: new Map(),
      changed: new Map(),
      nextPage: new Timer(this.io, () => this.#send(live)),
      expiry: new Timer(this.io, () => {
        live.expiry.after(watchMsMax)
        for (const [peer, { untilMs }] of live.leases)
          if (untilMs <= this.nowMs) this.#release(live, peer)
      }),
      coOwners: new CoOwners(this.dependencies, log, () => this.review()),
      mayLag: mayLag(this.dependencies, log),
      bytes: 0,
      version,
      sentVersion: version,
      bucketMs: Number.NEGATIVE_INFINITY
    }
    live.expiry.after(watchMsMax)
    this.#lists.set(log.name, live)
    return live
  }

  #send(live: LiveList): void {
    const { log, version, changed } = live
    const { prefix, tally } = log
    if (tally === undefined || !this.#isStatusUnchanged(live)) return this.interrupt(log)
    const page: MessageOf<'list-changed'> = {
      type: 'list-changed',
      list: prefix,
      version,
      span: version - live.sentVersion,
      state: { sum: tally.sum, atMs: this.dependencies.time.at(this.io.now) },
      check: tally.check,
      items: packItemsAt(this.dependencies.routing, prefix, [...changed.values()])
    }
    changed.clear()
    live.bytes = 0
    live.sentVersion = version
    live.bucketMs = Math.max(live.bucketMs + pageEveryMs, this.nowMs)
    for (const [peer, lease] of live.leases) {
      lease.bytesLeft -= page.items.length
      // A lease may outlive the ticket that it was taken under.
      if (lease.bytesLeft < 0 || !this.dependencies.rights.mayList(peer, prefix))
        this.#dismiss(live, peer)
      else this.io.send(peer, page)
    }
  }

  /**
   * Ends a watcher's lease, and sends it an empty page without a `state`, which means "ask again".
   */
  #dismiss(live: LiveList, peer: PeerId): void {
    const { prefix: list } = live.log
    this.#release(live, peer)
    this.io.send(peer, {
      type: 'list-changed',
      list,
      version: this.io.nextId(),
      span: 0,
      state: undefined,
      check: 0,
      items: noItems
    })
  }

  #release(live: LiveList, peer: PeerId): void {
    if (live.leases.delete(peer)) this.#leaseQuota.giveBack(peer, 1)
    if (live.leases.size > 0) return
    live.nextPage.stop()
    live.expiry.stop()
    live.coOwners.end()
    this.#lists.delete(live.log.name)
  }
}
