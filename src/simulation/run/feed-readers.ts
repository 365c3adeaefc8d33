/**
 * A workload of the simulator that checks change feeds. A *back end*, or *reader*, here stands for
 * an app's server that keeps a copy of a list by following its feed. Each time it connects, it
 * picks a running peer at random. It crashes between handling a page and saving its cursor, and may
 * then stay away for longer than tombstones are kept. Whatever happens, it must end with what the
 * owners hold.
 *
 * There are two back ends. One follows the *busy list*, which the simulated clients write. The
 * other follows a *quiet list*, which this class writes itself. In a run without a busy list, both
 * follow the quiet one. That list is there for one hard case. A cursor names a state of the list by
 * its Merkle hash. Say that a reader gets a new item, and crashes before it saves the cursor. The
 * item is then deleted, and its tombstone is reaped, so the list has the hash of the saved cursor
 * again. The reader must still learn that the item is gone. Only a list with few writes returns to
 * an earlier hash.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { isStoreError } from '../../dynamo/core/errors.ts'
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import { tombstoneGraceMsDefault } from '../../dynamo/core/limits.ts'
import type { Prng } from '../../dynamo/core/prng.ts'
import { covers, type CausalContext } from '../../dynamo/core/versions/causal-context.ts'
import { formatDot, parseDot } from '../../dynamo/core/versions/dot.ts'
import { emptyRecord, maximalSiblings } from '../../dynamo/core/versions/record.ts'
import type { ProtocolEvent } from '../../dynamo/protocol/machine/effect.ts'
import type { ListChanges } from '../../store/api/changes.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { SiblingInfo } from '../../store/api/requests.ts'
import { agreedRecord } from '../checks/convergence.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { bytesOfKey } from '../cluster/client-keys.ts'
import type { RunProfile } from './run-profile.ts'
import { list as busyList } from './workload.ts'

const quietList = 'fed'
/**
 * The number of items of the quiet list that are written again and again (`lasting-*`). The list's
 * other items are short-lived (`passing-*`): each is written once, and deleted if a back end
 * crashes on a page that has it.
 */
const lastingItems = 2
/** The quiet list gets one write for so many calls of the clients. */
const callsPerWrite = 12
/** A back end crashes at one in so many pages. */
const crashesOneIn = 5
/** Virtual time within which a back end must have caught up with a cluster at rest. */
const catchUpWithinMs = 180_000

interface BackEnd {
  readonly list: string
  /** The siblings of each item, deletes included. */
  readonly copy: Map<string, readonly SiblingInfo[]>
  /** The cursor that the back end has saved. After a crash, its copy is one page ahead of it. */
  cursor: string | undefined
  /** True if its last page said that the feed has caught up. */
  isCurrent: boolean
  /** True while it follows the feed through no peer. */
  isAway: boolean
}

export class FeedReaders {
  readonly counts = { 'feed page': 0, 'feed reset': 0, 'feed crash': 0 }
  readonly #cluster: Cluster
  readonly #random: Prng
  readonly #profile: Pick<RunProfile, 'workload' | 'tombstoneGraceMs'>
  readonly #backEnds: readonly BackEnd[]
  readonly #items = new Set<string>()
  /** The contexts of the tombstones that were reaped, by key. */
  readonly #reaped = new Map<string, CausalContext[]>()
  #writesLeft: number
  #openWrites = 0
  #quietUntilMs = 0
  /**
   * - `crashing`: the quiet list is written, and back ends crash at random.
   * - `catching up`, from `stop` on: there are no new writes or crashes.
   * - `ended`, once `problems` has checked the copies: no back end returns.
   */
  #phase: 'crashing' | 'catching up' | 'ended' = 'crashing'

  constructor(
    cluster: Cluster,
    random: Prng,
    profile: Pick<RunProfile, 'workload' | 'tombstoneGraceMs'>
  ) {
    this.#cluster = cluster
    this.#random = random
    this.#profile = profile
    this.#writesLeft = Math.floor(profile.workload.operations / callsPerWrite)
    const lists = [quietList, profile.workload.listItems > 0 ? busyList : quietList]
    this.#backEnds = lists.map(list => ({
      list,
      copy: new Map(),
      cursor: undefined,
      isCurrent: false,
      isAway: true
    }))
  }

  start(): void {
    for (const backEnd of this.#backEnds) this.#reconnectAfter(backEnd, this.#random.below(2000))
    this.#scheduleWrite()
  }

  /** The keys of the quiet list. */
  get keys(): readonly string[] {
    return [...this.#items].map(item => `${quietList}/${item}`)
  }

  get isDone(): boolean {
    return this.#openWrites === 0
  }

  /** Ends all writes and crashes. */
  stop(): void {
    this.#phase = 'catching up'
  }

  reported(event: ProtocolEvent): void {
    if (event.type !== 'tombstone-reaped') return
    this.#reaped.set(toMapKey(event.key), [
      ...(this.#reaped.get(toMapKey(event.key)) ?? []),
      event.record.context
    ])
  }

  /**
   * Lists what still differs after a while, in a cluster at rest. It first brings back the readers
   * that are away.
   */
  async problems(busyKeys: readonly string[]): Promise<readonly string[]> {
    const found = (): readonly string[] =>
      this.#backEnds.flatMap(each =>
        this.#problemsOf(each, each.list === busyList ? busyKeys : this.keys)
      )
    for (const backEnd of this.#backEnds) this.#reconnectAfter(backEnd, 0)
    for (let ms = 0; ms < catchUpWithinMs && found().length > 0; ms += 1000)
      await this.#cluster.run(1000)
    this.#phase = 'ended'
    return this.#cluster.running().length === 0 ? [] : found()
  }

  #problemsOf({ list, copy, isCurrent }: BackEnd, keys: readonly string[]): readonly string[] {
    if (!isCurrent) return [`FEED: a reader of ${list} does not catch up`]
    return keys.flatMap(key => {
      const record = agreedRecord(this.#cluster, key) ?? emptyRecord
      const siblings = copy.get(key.slice(list.length + 1)) ?? []
      const actual = siblings.flatMap(({ dot, value }) => (value === undefined ? [] : [dot])).sort()
      const expected = maximalSiblings(record)
        .flatMap(({ dot, value }) => (value === undefined ? [] : [formatDot(dot)]))
        .sort()
      // A feed reads from one owner. So it can show a write that no other owner gets, and that is
      // then lost with that owner's disk. No record knows such a write, and the key is not
      // compared.
      const known = [record.context, ...(this.#reaped.get(toMapKey(bytesOfKey(key))) ?? [])]
      const hasLostWrite = siblings.some(
        ({ dot }) => !known.some(context => covers(context, parseDot(dot)))
      )
      return actual.join() === expected.join() || hasLostWrite
        ? []
        : [`FEED: a reader ends with ${key} = [${actual.join()}] instead of [${expected.join()}]`]
    })
  }

  #reconnectAfter(backEnd: BackEnd, ms: number): void {
    this.#cluster.time.after(ms, () => {
      const peer = this.#anyPeer()
      if (!backEnd.isAway || this.#phase === 'ended') return
      if (peer === undefined) this.#reconnectAfter(backEnd, 1000)
      else void this.#followFeed(backEnd, peer)
    })
  }

  async #followFeed(backEnd: BackEnd, peer: PeerId): Promise<void> {
    backEnd.isAway = false
    const awayMs = await this.#call(peer, async asked => {
      for await (const page of asked.changes(backEnd.list, { cursor: backEnd.cursor })) {
        this.#apply(backEnd, peer, page)
        if (this.#phase === 'crashing' && this.#random.below(crashesOneIn) === 0)
          return this.#crash(backEnd, page)
        backEnd.cursor = page.cursor
        backEnd.isCurrent = page.isCurrent
      }
      return undefined
    })
    backEnd.isAway = true
    backEnd.isCurrent = false
    this.#reconnectAfter(backEnd, awayMs ?? 500)
  }

  #apply({ list, copy }: BackEnd, peer: PeerId, { reset, changes, isCurrent }: ListChanges): void {
    const items = changes.map(
      ({ itemText, siblings }) =>
        `${itemText}=${siblings.map(({ dot, value }) => (value ? dot : `-${dot}`)).join()}`
    )
    const flags = `${reset ? ', reset' : ''}${isCurrent ? ', current' : ''}`
    this.#cluster.trace.add(
      this.#cluster.time.nowMs,
      peer,
      `feed of ${list}${flags}: ${items.join(' ')}`
    )
    this.counts['feed page'] += 1
    if (reset) this.counts['feed reset'] += 1
    if (reset) copy.clear()
    for (const { itemText = '', siblings } of changes) copy.set(itemText, siblings)
  }

  /**
   * Crashes a back end before it has saved its cursor, and returns how long it stays away. The
   * short-lived items of its last page are deleted meanwhile, and the quiet list then gets no other
   * write for a while. So the list's hash can return to what it was at the saved cursor.
   */
  #crash({ list }: BackEnd, { changes }: ListChanges): number {
    const { tombstoneGraceMs: graceMs } = this.#profile
    const isLong = graceMs < tombstoneGraceMsDefault && this.#random.below(2) === 0
    const awayMs = isLong ? graceMs + this.#random.below(2 * graceMs) : this.#random.below(5000)
    const shortLived = changes.filter(
      ({ itemText, values }) => itemText?.startsWith('passing') === true && values.length > 0
    )
    this.counts['feed crash'] += 1
    if (list === quietList && shortLived.length > 0)
      this.#quietUntilMs = this.#cluster.time.nowMs + Math.min(awayMs, 10_000)
    for (const { itemText = '' } of shortLived) void this.#write(itemText, undefined)
    return awayMs
  }

  #scheduleWrite(): void {
    const { thinkMs, clients } = this.#profile.workload
    const delayMs = this.#random.below(Math.ceil((thinkMs * callsPerWrite) / clients) + 1)
    this.#cluster.time.after(delayMs, () => {
      if (this.#phase !== 'crashing' || this.#writesLeft === 0) return
      this.#scheduleWrite()
      if (this.#cluster.time.nowMs < this.#quietUntilMs) return
      const value = `f${this.#writesLeft--}`
      const isShortLived = this.#random.below(2) === 0
      const item = isShortLived ? `passing-${value}` : `lasting-${this.#random.below(lastingItems)}`
      const isDelete = !isShortLived && this.#random.below(4) === 0
      void this.#write(item, isDelete ? undefined : value)
    })
  }

  async #write(item: string, value: string | undefined): Promise<void> {
    const peer = this.#anyPeer()
    if (peer === undefined) return
    const options = { timeoutMs: this.#profile.workload.timeoutMs }
    this.#items.add(item)
    this.#openWrites += 1
    await this.#call<unknown>(peer, asked =>
      value === undefined
        ? asked.delete([quietList, item], null, { ...options, force: true })
        : asked.update([quietList, item], () => value, options)
    )
    this.#openWrites -= 1
  }

  /** Calls a peer. Returns `undefined` when the call fails, or the peer ends. */
  async #call<Answer>(
    peer: PeerId,
    ask: (peer: Peer) => Promise<Answer>
  ): Promise<Answer | undefined> {
    try {
      return await this.#cluster.peer(peer).call(ask)
    } catch (error) {
      if (!isStoreError(error)) throw error
      return undefined
    }
  }

  #anyPeer(): PeerId | undefined {
    const running = this.#cluster.running()
    return running[this.#random.below(Math.max(running.length, 1))]?.peer
  }
}
