/**
 * The main workload of a simulation. Its clients read and write a few keys through any running
 * peer, each with one call at a time. They read, update what they have read, write blindly, delete,
 * and retry with the same request id after an indeterminate outcome. A call may also write several
 * items of a list at once, which then travel as one page.
 *
 * `Client` decides what to call next. `Workload` makes the calls, records each write in the true
 * history (`../checks/causal-history.ts`), and hands the answers to the safety checks. Every value
 * is unique, so a read tells which writes it has seen.
 *
 * The *true history* is the simulator's own record of which writes each writer had seen. A *strict*
 * call asks for a quorum of owners, and a sloppy one accepts fallbacks too. *Visitors* are
 * short-lived peers (`visitors.ts`), and the *crowd* is one burst of writes that overloads a peer.
 */
import { encodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import { requestOf, type PeerId, type RequestId } from '../../dynamo/core/identifiers.ts'
import { simulatedInFlightMax } from '../cluster/peer-dependencies.ts'
import type { Prng } from '../../dynamo/core/prng.ts'
import { isExpiryMarker } from '../../dynamo/core/versions/expiry-origins.ts'
import { nothingSeen, type Seen, type StoredRecord } from '../../dynamo/core/versions/record.ts'
import type { CausalHistory, TrueWrite } from '../checks/causal-history.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { GetAnswer, ListCall, PutAnswer } from '../cluster/client-call.ts'
import type { SafetyChecks } from '../checks/safety-checks.ts'
import { Visitors } from './visitors.ts'

/** How clients behave; drawn from the seed. */
export interface WorkloadProfile {
  readonly clients: number
  readonly keys: number
  /** The number of items in one list. Clients use them like other keys, and also read ranges. */
  readonly listItems: number
  readonly operations: number
  /** Least W that is asked for. */
  readonly wMin: number
  readonly replicas: number
  /** Longest pause between two calls of a client. */
  readonly thinkMs: number
  /** Percentage of calls that delete. */
  readonly deletesPerCent: number
  /** Calls of a thousand that ask for a strict quorum. */
  readonly strictPerMille: number
  /** The number of short-lived peers, which all write one extra key in turn (`visitors.ts`). */
  readonly visitors: number
  /** Maximum value size; 0 for just enough bytes to be unique. */
  readonly valueBytesMax: number
  readonly timeoutMs: number
  /** Size of a burst of writes to one key through one peer, above that peer's limit. */
  readonly crowd: number
}

export interface WorkloadStatistics {
  readonly [outcome: string]: number
}

/**
 * What a client has seen of a key, in two forms. `context` is what the store has given it, and is
 * passed to its next write. `seen` has the request ids of the writes that it has seen according to
 * the true history.
 */
interface Knowledge {
  readonly context: Seen
  readonly seen: ReadonlySet<RequestId>
}

const NOTHING: Knowledge = { context: nothingSeen, seen: new Set() }
const RETRIES_MAX = 3
/** One in this many acknowledged writes is retried through a random peer. */
const repeatedOneIn = 20
const visitedKey = 'visited'
/** The list that clients read. */
export const list = 'list'
const pageMax = 5
const crowdedKey = 'crowded'

export class Workload {
  readonly #cluster: Cluster
  readonly #random: Prng
  readonly #profile: WorkloadProfile
  readonly #history: CausalHistory
  readonly #checks: SafetyChecks
  readonly #counts: Record<string, number> = {}
  /** The operations that are left in the budget. */
  #operationsLeft: number
  /** The calls that have not been answered yet. */
  #openCalls = 0
  #values = 0
  readonly #sizes: Prng
  readonly visitors: Visitors

  constructor(
    cluster: Cluster,
    random: Prng,
    profile: WorkloadProfile,
    history: CausalHistory,
    checks: SafetyChecks
  ) {
    this.#cluster = cluster
    this.#random = random
    this.#sizes = random.fork('sizes')
    this.#profile = profile
    this.#history = history
    this.#checks = checks
    this.#operationsLeft = profile.operations
    this.visitors = new Visitors(cluster, profile.visitors, (visitor, done) =>
      new Client(this, random.fork(visitor)).visit(visitor, done)
    )
  }

  start(): void {
    for (let client = 0; client < this.#profile.clients; client++)
      new Client(this, this.#random.fork(`client ${client}`)).scheduleNextCall()
    this.visitors.start()
    if (this.#profile.crowd > 0) this.later(this.#random.below(10_000), () => this.#sendBurst())
  }

  /**
   * Sends more writes at once than a peer may have in flight. The key is new, so they all wait for
   * the disk. Some succeed, and the rest must be refused without effect. They are sent to a
   * coordinator directly, because the network would spread the burst out.
   */
  #sendBurst(): void {
    const anyone = this.peer(undefined)
    if (anyone === undefined) return
    const owners = this.#cluster.owners(crowdedKey, anyone)
    const peer =
      this.peer(owners.find(owner => this.#cluster.peer(owner).parts.profile.durable !== false)) ??
      anyone
    let served = 0
    const answered = ({ status }: PutAnswer): void => {
      if (status === 'overloaded' || status === 'crashed') return
      served += 1
      if (served === simulatedInFlightMax + 1) this.#checks.tookTooMany(peer)
    }
    for (let number = 0; number < this.#profile.crowd; number++)
      this.put(peer, crowdedKey, this.freshValue(), NOTHING, { w: this.#profile.wMin }, answered)
  }

  /** True when all calls were made and answered. */
  get isDone(): boolean {
    return this.#operationsLeft === 0 && this.#openCalls === 0 && this.visitors.isDone
  }

  get keys(): readonly string[] {
    const { visitors, crowd } = this.#profile
    return [
      ...this.ownKeys,
      ...(visitors === 0 ? [] : [visitedKey]),
      ...(crowd === 0 ? [] : [crowdedKey])
    ]
  }

  get listKeys(): readonly string[] {
    return Array.from({ length: this.#profile.listItems }, (_, index) => `${list}/${index}`)
  }

  /** The keys that the ordinary clients use: all but the visitors' key and the crowd's key. */
  get ownKeys(): readonly string[] {
    return [
      ...Array.from({ length: this.#profile.keys }, (_, index) => `key-${index}`),
      ...this.listKeys
    ]
  }

  get statistics(): WorkloadStatistics {
    return this.#counts
  }

  get profile(): WorkloadProfile {
    return this.#profile
  }

  /** Lets a client act after a pause. */
  later(delayMs: number, act: () => void): void {
    this.#cluster.time.after(delayMs, act)
  }

  /** Takes one operation from the budget. */
  take(): boolean {
    if (this.#operationsLeft === 0) return false
    this.#operationsLeft -= 1
    return true
  }

  /** A peer that runs, `home` if it does; `undefined` when none runs. */
  peer(home: PeerId | undefined): PeerId | undefined {
    const running = this.#cluster
      .running()
      .filter(({ ringPeer }) => ringPeer?.status === 'up' || ringPeer?.status === 'joining')
    if (home !== undefined && running.some(({ peer }) => peer === home)) return home
    return running[this.#random.below(Math.max(running.length, 1))]?.peer
  }

  freshValue(): string {
    this.#values += 1
    return `v${this.#values}`.padEnd(this.#sizes.below(this.#profile.valueBytesMax + 1), '.')
  }

  get(
    peer: PeerId,
    key: string,
    quorum: number,
    sloppy: boolean,
    done: (answer: GetAnswer, record: StoredRecord | undefined) => void
  ): void {
    const begunAtMs = this.#cluster.time.nowMs
    this.#openCalls += 1
    this.#cluster.startGet(
      peer,
      key,
      { quorum, sloppy, timeoutMs: this.#profile.timeoutMs },
      (answer, record) => {
        this.#openCalls -= 1
        this.#count(`get ${answer.status}`)
        if (answer.status === 'ok' && record !== undefined)
          this.#checks.shown(key, record, answer.replied, begunAtMs)
        done(answer, record)
      }
    )
  }

  /** Reads all items of the list, and checks each. */
  getList(peer: PeerId, call: ListCall, done: () => void): void {
    const begunAtMs = this.#cluster.time.nowMs
    this.#openCalls += 1
    this.#cluster.startList(peer, list, { ...call, timeoutMs: this.#profile.timeoutMs }, answer => {
      this.#openCalls -= 1
      this.#count(`range ${answer.status}`)
      if (answer.status === 'ok')
        this.#checks.listed(this.listKeys, call.reverse, answer, begunAtMs)
      done()
    })
  }

  put(
    peer: PeerId,
    key: string,
    value: string | undefined,
    known: Knowledge,
    { w, sloppy }: { readonly w: number; readonly sloppy?: boolean },
    done: (answer: PutAnswer, write: TrueWrite) => void
  ): void {
    const request = requestOf(
      this.#cluster.nextRequest(peer),
      value === undefined ? undefined : encodeUtf8(value)
    )
    const markers = known.context.writes.filter(isExpiryMarker).length
    const write = this.#history.begin(request, key, value, known.seen, markers)
    this.attempt(peer, write, known, w, answer => done(answer, write), sloppy)
  }

  attempt(
    peer: PeerId,
    write: TrueWrite,
    known: Knowledge,
    quorum: number,
    done: (answer: PutAnswer) => void,
    sloppy: boolean = this.sloppy()
  ): void {
    const { key, value, request } = write
    const before = write.state
    // A write that was refused so far may take effect in this attempt, so it is open again.
    write.state = before === 'refused' ? 'open' : before
    this.#openCalls += 1
    const { timeoutMs } = this.#profile
    this.#cluster.startPut(
      peer,
      key,
      value,
      { context: known.context, quorum, sloppy, request, timeoutMs },
      answer => {
        this.#openCalls -= 1
        this.#count(`put ${answer.status}`)
        this.#recordOutcome(write, answer, before, quorum)
        done(answer)
      }
    )
  }

  sloppy(): boolean {
    return this.#random.below(1000) >= this.#profile.strictPerMille
  }

  pastOf(record: StoredRecord): ReadonlySet<RequestId> {
    return this.#history.pastOf(record.siblings.map(({ request }) => request))
  }

  /**
   * Updates a write's state in the history after an attempt. `before` is its state before that
   * attempt. An acknowledged write stays so, and an uncertain one never becomes refused.
   */
  #recordOutcome(
    write: TrueWrite,
    answer: PutAnswer,
    before: TrueWrite['state'],
    quorum: number
  ): void {
    if (answer.status === 'ok') {
      // A coordinator that knows too few peers lowers W, and succeeds with fewer than `wMin`
      // copies. If a disk is then damaged, that write may be lost. So it counts only as uncertain.
      if (before !== 'acknowledged')
        write.state = answer.w < this.#profile.wMin ? 'uncertain' : 'acknowledged'
      const { nowMs } = this.#cluster.time
      write.acknowledgedBy = new Map([
        ...answer.acknowledged.map(peer => [peer, nowMs] as const),
        ...write.acknowledgedBy
      ])
      this.#checks.acknowledged(write.key, answer, quorum)
    } else if (before !== 'acknowledged')
      write.state = answer.mayHaveHappened || before === 'uncertain' ? 'uncertain' : 'refused'
  }

  #count(what: string): void {
    this.#counts[what] = (this.#counts[what] ?? 0) + 1
  }
}

class Client {
  readonly #workload: Workload
  readonly #random: Prng
  readonly #knowledge = new Map<string, Knowledge>()
  /** The peer of this client's last call. About three calls in four go to that peer again. */
  #home: PeerId | undefined
  /** The writes of the present call that are still being tried. */
  #openWrites = 0

  constructor(workload: Workload, random: Prng) {
    this.#workload = workload
    this.#random = random
  }

  scheduleNextCall(): void {
    this.#workload.later(this.#random.below(this.#workload.profile.thinkMs + 1), () => this.#act())
  }

  /** Reads the key of the visitors and writes it, once. */
  visit(peer: PeerId, done: () => void): void {
    const workload = this.#workload
    const key = visitedKey
    // The read asks for all N replicas, and `true` makes it sloppy.
    workload.get(peer, key, workload.profile.replicas, true, (answer, record) => {
      if (answer.status !== 'ok' || record === undefined) return done()
      const known = { context: answer.context, seen: workload.pastOf(record) }
      workload.put(peer, key, workload.freshValue(), known, { w: this.#drawW() }, done)
    })
  }

  #act(): void {
    const workload = this.#workload
    const peer = workload.peer(this.#random.below(4) === 0 ? undefined : this.#home)
    if (peer === undefined) return this.scheduleNextCall()
    if (!workload.take()) return
    this.#home = peer
    const { ownKeys } = workload
    const key = ownKeys[this.#random.below(ownKeys.length)] as string
    const { deletesPerCent } = workload.profile
    const dice = this.#random.below(100)
    // The highest values of `dice` delete. The others are rescaled to the range of `#readOrWrite`.
    if (dice >= 100 - deletesPerCent)
      return this.#write(peer, key, this.#knowledgeOf(key), undefined)
    this.#readOrWrite(peer, key, Math.floor((dice * 90) / (100 - deletesPerCent)))
  }

  /**
   * Reads or writes, as `dice` decides, which is a random number below 90. Of 90 calls, 20 read, 40
   * read and then write, 20 write with the last known context, and 10 write blindly. For an item
   * of the list, the first 20 read the whole list, and the other 20 write a page of it.
   */
  #readOrWrite(peer: PeerId, key: string, dice: number): void {
    const workload = this.#workload
    if (dice < 20 && key.startsWith(list)) this.#readList(peer)
    else if (dice < 20) this.#read(peer, key, () => this.scheduleNextCall())
    else if (dice < 60)
      this.#read(peer, key, known => this.#write(peer, key, known, workload.freshValue()))
    else if (dice < 80 && key.startsWith(list)) this.#writePage(peer)
    else if (dice < 80) this.#write(peer, key, this.#knowledgeOf(key), workload.freshValue())
    else this.#write(peer, key, NOTHING, workload.freshValue())
  }

  #read(peer: PeerId, key: string, then: (known: Knowledge) => void): void {
    const quorum = 1 + this.#random.below(this.#workload.profile.replicas)
    this.#workload.get(peer, key, quorum, this.#workload.sloppy(), (answer, record) => {
      if (answer.status !== 'ok' || record === undefined) return this.scheduleNextCall()
      const known = { context: answer.context, seen: this.#workload.pastOf(record) }
      this.#knowledge.set(key, known)
      then(known)
    })
  }

  #readList(peer: PeerId): void {
    const quorum = 1 + this.#random.below(this.#workload.profile.replicas)
    const call = {
      quorum,
      sloppy: this.#workload.sloppy(),
      limit: 1 + this.#random.below(pageMax),
      reverse: this.#random.below(2) === 0
    }
    this.#workload.getList(peer, call, () => this.scheduleNextCall())
  }

  #write(peer: PeerId, key: string, known: Knowledge, value: string | undefined): void {
    this.#openWrites = 1
    this.#workload.put(peer, key, value, known, { w: this.#drawW() }, (answer, write) =>
      this.#onWriteAnswered(write, known, answer, 0)
    )
  }

  /** The puts of a page share their quorum. Some delete, and some are blind. */
  #writePage(peer: PeerId): void {
    const workload = this.#workload
    const quorum = { w: this.#drawW(), sloppy: workload.sloppy() }
    const keys = workload.listKeys.slice(this.#random.below(workload.listKeys.length - 1))
    this.#openWrites = keys.length
    for (const key of keys) {
      const dice = this.#random.below(10)
      const known = dice === 0 ? NOTHING : this.#knowledgeOf(key)
      const answered = (answer: PutAnswer, write: TrueWrite): void =>
        this.#onWriteAnswered(write, known, answer, 0)
      workload.put(
        peer,
        key,
        dice === 1 ? undefined : workload.freshValue(),
        known,
        quorum,
        answered
      )
    }
  }

  #writeEnded(): void {
    if (--this.#openWrites === 0) this.scheduleNextCall()
  }

  #onWriteAnswered(write: TrueWrite, known: Knowledge, answer: PutAnswer, retries: number): void {
    if (answer.status === 'ok') {
      this.#knowledge.set(write.key, {
        context: answer.context,
        seen: new Set([...known.seen, write.request])
      })
      if (retries === 0 && this.#random.below(repeatedOneIn) === 0) this.#repeatLater(write, known)
      return this.#writeEnded()
    }
    if (retries >= RETRIES_MAX || this.#random.below(2) === 0) return this.#writeEnded()
    this.#workload.later(this.#random.below(3000), () => this.#retry(write, known, retries + 1))
  }

  /**
   * Repeats an acknowledged write later, as a caller would whose answer was lost. Another write may
   * have superseded it by then, and the repetition must not bring its value back.
   */
  #repeatLater(write: TrueWrite, known: Knowledge): void {
    this.#workload.later(this.#random.below(5000), () => {
      const peer = this.#workload.peer(undefined)
      if (peer !== undefined)
        this.#workload.attempt(peer, write, known, this.#drawW(), () => undefined)
    })
  }

  #retry(write: TrueWrite, known: Knowledge, retries: number): void {
    const peer = this.#workload.peer(undefined)
    if (peer === undefined) return this.#writeEnded()
    this.#workload.attempt(peer, write, known, this.#drawW(), answer =>
      this.#onWriteAnswered(write, known, answer, retries)
    )
  }

  /** Each attempt draws its own W. */
  #drawW(): number {
    const { wMin, replicas } = this.#workload.profile
    return wMin + this.#random.below(replicas - wMin + 1)
  }

  #knowledgeOf(key: string): Knowledge {
    return this.#knowledge.get(key) ?? NOTHING
  }
}
