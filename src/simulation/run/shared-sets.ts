/**
 * A workload of the simulator that checks for lost updates and for monotonic reads, like Jepsen's
 * set test. Callers add unique elements to one set by `update`, several at once through one peer,
 * and a *watcher* follows the set by `watch`. Some elements are also written as items of a list,
 * which a second watcher follows by `watchRange`.
 *
 * Whatever happens, the set ends with every element whose update was acknowledged, and with none
 * whose update was refused. And no watcher sees an element disappear, unless its own peer has shown
 * it optimistically and then rejected its call.
 *
 * A watch has one rule that can make it drop an element wrongly. If an owner lacks an element that
 * is older than half of the tombstones' grace period, the watch concludes that the element was
 * deleted and its tombstone reaped. That is normally right, because all owners have an element long
 * before then.
 *
 * Three further disappearances are known anomalies, which are *excused* and only counted:
 * - `unacknowledged`: a fallback has shown a write that no owner has, and then crashes.
 * - `misdated`: a wrong clock makes a new item look old, so the watch drops it by that rule.
 * - `evicted`: an operator has evicted all members that have the element.
 *
 * In some runs, that rule also drops elements that really are old. Those runs stop checking an
 * element at a certain age (`takenBackAfterMs`). Its disappearance is then ignored before any of
 * the three excuses is tried, and is not counted.
 *
 * A string parameter `shown` names what a watch has shown: an element of the set, or
 * `shownItem(element)` for an item of the list.
 */
import { isStoreError, type StoreError } from '../../dynamo/core/errors.ts'
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import type { Prng } from '../../dynamo/core/prng.ts'
import { wallTimeMs } from '../../dynamo/core/versions/hybrid-clock.ts'
import type { Item } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { PutResult } from '../../store/api/requests.ts'
import { json } from '../../store/peer/collections/json-codec.ts'
import { agreedRecord } from '../checks/convergence.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { valuesOf } from '../cluster/client-call.ts'

type Elements = readonly string[]
type Shown = Pick<Item<Elements>, 'value' | 'from'>
type Watch = (peer: Peer) => AsyncIterable<Shown>

/** At most this many updates begin at the same time. */
const atOnceMax = 6
const name = 'sets'
const id = 'all'
/** Every fourth element is also written as an item of the list. */
const listedEvery = 4

export interface SharedSetProfile {
  readonly updates: number
  readonly thinkMs: number
  /**
   * An element must survive only if at least so many peers have acknowledged it. With fewer copies,
   * the damage of a disk may lose it.
   */
  readonly copiesMin: number
  /**
   * The age from which a watch may drop an element without the check reporting that. It is
   * `Infinity` in most runs, so elements of any age are checked.
   *
   * In some runs a cut-off peer evicts all others, and so becomes an owner of elements that it
   * never got. A watch takes the old ones among them for deleted. Those runs set this age to half
   * of the tombstones' grace period, which is when the watch begins to do so.
   */
  readonly takenBackAfterMs: number
}

export class SharedSet {
  /** How often a watch dropped an element that was never acknowledged, and that no owner had. */
  unacknowledged = 0
  /** How often it dropped an item that an owner lacked, and that a wrong clock made look old. */
  misdated = 0
  /** How often it dropped an element that only evicted members had. */
  evicted = 0
  readonly #cluster: Cluster
  readonly #random: Prng
  readonly #profile: SharedSetProfile
  readonly #found: (problem: string) => void
  /**
   * The acknowledged elements with enough copies (`copiesMin`). The final set must have them all.
   */
  readonly #mustSurvive = new Set<string>()
  readonly #acknowledged = new Set<string>()
  readonly #refused = new Set<string>()
  readonly #itemKeys: string[] = []
  /** The peer through which the call of an element was made, if it was rejected. */
  readonly #rejectedAt = new Map<string, PeerId>()
  /**
   * The elements that have left a watch. They are checked in the end, because a call may be
   * rejected a moment after its element has gone.
   */
  readonly #disappearances: {
    readonly peer: PeerId
    readonly missing: Elements
    /** Those of them that no owner had then. */
    readonly atNoOwner: Elements
    readonly atMs: number
  }[] = []
  /** By element, what each peer's own wall clock read when the call that adds it began. */
  readonly #wallClocksAtAdd = new Map<string, ReadonlyMap<PeerId, number>>()
  #startedUpdates = 0
  #openCalls = 0

  /** `found` is called with each problem. */
  constructor(
    cluster: Cluster,
    random: Prng,
    profile: SharedSetProfile,
    found: (problem: string) => void
  ) {
    this.#cluster = cluster
    this.#random = random
    this.#profile = profile
    this.#found = found
  }

  start(): void {
    if (this.#profile.updates === 0) return
    this.#scheduleUpdates()
    this.#watchSoon(watchSet)
    this.#watchSoon(watchList)
  }

  get keys(): readonly string[] {
    return this.#profile.updates === 0 ? [] : [`${name}:${id}`, ...this.#itemKeys]
  }

  get isDone(): boolean {
    return this.#startedUpdates >= this.#profile.updates && this.#openCalls === 0
  }

  /** How many updates were acknowledged with enough copies (`copiesMin`). */
  get added(): number {
    return this.#mustSurvive.size
  }

  /** Checks what all owners hold in the end. */
  finalState(): void {
    this.#checkDisappearances()
    this.#checkFinalSet()
  }

  #checkDisappearances(): void {
    for (const { peer, missing, atNoOwner, atMs } of this.#disappearances) {
      const unexplained = missing.filter(element => this.#rejectedAt.get(element) !== peer)
      // An element is excused as `unacknowledged` only if no owner had it, and its call never
      // succeeded. Any other element counts as lost.
      const lost = unexplained.filter(
        element => this.#acknowledged.has(element) || !atNoOwner.includes(element)
      )
      this.unacknowledged += unexplained.length - lost.length
      if (lost.length > 0)
        this.#found(
          `who watches ${name}:${id} at ${peer} lost sight of ${lost.join()} at ` +
            `${Math.floor(atMs)} ms`
        )
    }
  }

  #checkFinalSet(): void {
    const [key] = this.keys
    if (key === undefined) return
    const record = agreedRecord(this.#cluster, key)
    const elements = new Set(
      record === undefined ? [] : valuesOf(record).flatMap(text => JSON.parse(text) as Elements)
    )
    for (const element of this.#mustSurvive)
      if (!elements.has(element))
        this.#found(`LOST: the update that added ${element} to ${key} was acknowledged`)
    for (const element of this.#refused)
      if (elements.has(element))
        this.#found(`${key} has ${element}, whose caller was told that nothing was written`)
  }

  #scheduleUpdates(): void {
    this.#cluster.time.after(this.#random.below(this.#profile.thinkMs * atOnceMax + 1), () => {
      const peer = this.#anyPeer()
      const count = Math.min(
        1 + this.#random.below(atOnceMax),
        this.#profile.updates - this.#startedUpdates
      )
      if (peer !== undefined) for (let number = 0; number < count; number++) void this.#add(peer)
      if (this.#startedUpdates < this.#profile.updates) this.#scheduleUpdates()
    })
  }

  async #add(peer: PeerId): Promise<void> {
    this.#startedUpdates += 1
    this.#openCalls += 1
    const element = `e${this.#startedUpdates}`
    const wallsMs = new Map(
      this.#cluster.peers.map(each => [each, this.#cluster.peer(each).clock.wallMs()])
    )
    for (const shown of [element, shownItem(element)]) this.#wallClocksAtAdd.set(shown, wallsMs)
    if (this.#startedUpdates % listedEvery === 0) void this.#addListItem(peer, element)
    try {
      const result = await this.#cluster.peer(peer).call(api => addToSet(api, element))
      if (result !== undefined) this.#acknowledged.add(element)
      if (result !== undefined && result.acknowledged.length >= this.#profile.copiesMin)
        this.#mustSurvive.add(element)
    } catch (error) {
      if (!isStoreError(error)) throw error
      this.#recordRejection(peer, element, error)
      if (error.outcome === 'none') this.#refused.add(element)
    }
    this.#openCalls -= 1
  }

  async #addListItem(peer: PeerId, element: string): Promise<void> {
    this.#openCalls += 1
    this.#itemKeys.push(`${name}/${element}`)
    try {
      const put = (api: Peer): Promise<PutResult> => api.put([name, element], null, '[]')
      if ((await this.#cluster.peer(peer).call(put)) !== undefined)
        this.#acknowledged.add(shownItem(element))
    } catch (error) {
      if (!isStoreError(error)) throw error
      this.#recordRejection(peer, shownItem(element), error)
    }
    this.#openCalls -= 1
  }

  /**
   * Notes that `peer` has rejected the call, which allows its watch to drop the element. A call
   * that fails because the peer stops does not count, since the peer does not roll it back.
   */
  #recordRejection(peer: PeerId, shown: string, { code }: StoreError): void {
    if (code !== 'ERR_CLOSED') this.#rejectedAt.set(shown, peer)
  }

  /** Somebody watches the set all the time, through one peer after the other. */
  #watchSoon(watch: Watch): void {
    this.#cluster.time.after(1000, () => {
      const peer = this.#anyPeer()
      if (peer !== undefined) void this.#watch(peer, watch)
      else if (!this.isDone) this.#watchSoon(watch)
    })
  }

  async #watch(peer: PeerId, watch: Watch): Promise<void> {
    try {
      await this.#cluster.peer(peer).call(async api => {
        let shown: Shown = { value: [], from: 'owners' }
        let { replicaId } = api
        const { clock } = this.#cluster.peer(peer)
        /** By element, the error of the watching peer's clock when the watch first showed it. */
        const skewsMs = new Map<string, number>()
        for await (const { value = [], from } of watch(api)) {
          // In two cases the watch may show less than before, so nothing is compared. The owners'
          // answer replaces the peer's cached copy (`'kept'`). Or the peer has just lost its disk,
          // and so has a new replica id. It then shows its empty replica, until the other owners
          // have filled it.
          const isReplaced = shown.from === 'kept' && from === 'owners'
          const before = isReplaced || api.replicaId !== replicaId ? [] : shown.value
          replicaId = api.replicaId
          const hasGone = (element: string): boolean =>
            !value.includes(element) && this.#isYoungAt(peer, element)
          const missing = before?.filter(hasGone) ?? []
          const unexcused = missing.filter(element => !this.#isOnlyAtEvicted(api, element))
          this.evicted += missing.length - unexcused.length
          if (unexcused.length > 0) this.#recordDisappearance(peer, unexcused, skewsMs)
          for (const element of value)
            if (!skewsMs.has(element)) skewsMs.set(element, clock.wallSkewMs)
          shown = { value, from }
          if (this.isDone) return
        }
      })
    } catch (error) {
      // A peer that is about to stop is watched no more.
      if (!isStoreError(error)) throw error
    }
    if (!this.isDone) this.#watchSoon(watch)
  }

  #recordDisappearance(peer: PeerId, gone: Elements, skewsMs: ReadonlyMap<string, number>): void {
    const cluster = this.#cluster
    const missing = gone.filter(
      shown => !this.#isMisdatedAndLacking(peer, shown, skewsMs.get(shown))
    )
    this.misdated += gone.length - missing.length
    const atNoOwner = missing.filter(
      shown => !cluster.owners(this.#keyOf(shown), peer).some(owner => this.#holds(owner, shown))
    )
    this.#disappearances.push({ peer, missing, atNoOwner, atMs: cluster.time.nowMs })
  }

  /** The key that holds what a watch has `shown`: an item's own key, or else that of the set. */
  #keyOf(shown: string): string {
    const isItem = (key: string): boolean => shownItem(key.slice(name.length + 1)) === shown
    return this.#itemKeys.find(isItem) ?? `${name}:${id}`
  }

  #holds(peer: PeerId, shown: string): boolean {
    const key = this.#keyOf(shown)
    return this.#cluster
      .copyValues(peer, key)
      .some(text => this.#itemKeys.includes(key) || (JSON.parse(text) as Elements).includes(shown))
  }

  /**
   * True for an element that only evicted members hold. An operator has evicted members that were
   * only cut off, before they had passed their copies on. The remaining owners then count as having
   * all data, so a watch drops what none of them has.
   */
  #isOnlyAtEvicted(watcher: Peer, shown: string): boolean {
    const statuses = new Map(watcher.members().map(({ peerId, status }) => [peerId, status]))
    const holders = this.#cluster.peers.filter(peer => this.#holds(peer, shown))
    return holders.length > 0 && holders.every(peer => statuses.get(peer) === 'evicted')
  }

  /**
   * True if the watch at `peer` may drop this item because a wrong clock makes it look old, and an
   * owner lacks it. The watch computes an item's age as the present time on `peer`'s wall clock,
   * less a starting time. That can go wrong in two ways:
   *
   * - `wasCoordinatorWrong`: if the watch has loaded the item from `peer`'s replica, it starts from
   *   the write's timestamp, which comes from the coordinator's clock. The item is old by that
   *   timestamp, but young by what `peer`'s clock read when the item was added.
   * - `hasJumped`: if an owner has sent the item, the watch starts from its arrival, by `peer`'s
   *   clock. That clock has jumped between then and now. `shownSkewMs` is its error against the
   *   true time when the watch first showed the item, and `wallSkewMs` is its error now.
   */
  #isMisdatedAndLacking(peer: PeerId, shown: string, shownSkewMs: number | undefined): boolean {
    const cluster = this.#cluster
    const key = this.#keyOf(shown)
    if (!this.#itemKeys.includes(key)) return false
    const { clock, ringPeer } = cluster.peer(peer)
    const halfGraceMs = (ringPeer?.time.graceMs ?? Infinity) / 2
    const isOld = (atMs: number): boolean => Math.abs(clock.wallMs() - atMs) > halfGraceMs
    const [written] = cluster.copy(peer, key)?.siblings ?? []
    const wasCoordinatorWrong =
      written !== undefined &&
      isOld(wallTimeMs(written.wallTime)) &&
      !isOld(this.#wallClocksAtAdd.get(shown)?.get(peer) ?? 0)
    const hasJumped = Math.abs(clock.wallSkewMs - (shownSkewMs ?? clock.wallSkewMs)) > halfGraceMs
    return (
      (wasCoordinatorWrong || hasJumped) &&
      cluster.owners(key, peer).some(owner => cluster.copy(owner, key) === undefined)
    )
  }

  /**
   * True if an element is younger than `takenBackAfterMs`, so that its disappearance is checked.
   * The age runs from the start of the call that added it until now. Both times are read from the
   * wall clock of the watching `peer`, because the watch goes by that clock even if it jumps.
   */
  #isYoungAt(peer: PeerId, shown: string): boolean {
    const nowMs = this.#cluster.peer(peer).clock.wallMs()
    return (
      Math.abs(nowMs - (this.#wallClocksAtAdd.get(shown)?.get(peer) ?? nowMs)) <
      this.#profile.takenBackAfterMs
    )
  }

  #anyPeer(): PeerId | undefined {
    const running = this.#cluster.running()
    return running[this.#random.below(Math.max(running.length, 1))]?.peer
  }
}

function shownItem(element: string | undefined): string {
  return `the item ${element}`
}

async function* watchList(peer: Peer): AsyncIterable<Shown> {
  for await (const { entries, from } of peer.watchRange(name, { limit: 10_000 }))
    yield { value: entries.map(({ itemText }) => shownItem(itemText)), from }
}

async function* watchSet(peer: Peer): AsyncIterable<Shown> {
  for await (const { values, from } of peer.watch(`${name}:${id}`))
    yield { value: union(values), from }
}

/**
 * `update` may call its function again, to merge the siblings of a concurrent write. The element is
 * added in the first call only. If each call added it, a later one would hide that the first write
 * was lost.
 */
function addToSet(peer: Peer, element: string): Promise<PutResult> {
  const toAdd = [element]
  return peer.update(`${name}:${id}`, values =>
    JSON.stringify([...union(values), ...toAdd.splice(0)])
  )
}

function union(values: readonly Uint8Array[]): Elements {
  return [...new Set(values.flatMap(value => json<Elements>().decode(value)))].sort()
}
