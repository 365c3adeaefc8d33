/**
 * A whole cluster in one process, under virtual time and decided by one seed. Its peers are those
 * that users run, on simulated clocks, disks and networks. A call resolves when the cluster has
 * answered, and virtual time has passed meanwhile.
 *
 *     const cluster = await simulateCluster({ seed: 1, peers: 3 })
 *     const [ada, ben] = cluster.peers
 *     await cluster.put(ada, 'cart', 'milk')
 *     cluster.crash(ada)
 *     const { values } = await cluster.get(ben, 'cart')      // ['milk']
 *
 * Each call has two forms. `get`, `put` and `list` let time pass until the answer has come.
 * `startGet`, `startPut` and `startList` only begin the call, so that a workload can have many
 * under way. A peer's `ringPeer` is its protocol state, which this class reads directly. Its
 * *entrances* are the peers that it first dials in order to join.
 */
import { encodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import { assert } from '../../dynamo/core/errors.ts'
import type { PeerId, RequestId } from '../../dynamo/core/identifiers.ts'
import { tombstoneGraceMsDefault } from '../../dynamo/core/limits.ts'
import { prng, type Prng } from '../../dynamo/core/prng.ts'
import { isTransientClient } from '../../dynamo/core/members/member-record.ts'
import type { CausalContext } from '../../dynamo/core/versions/causal-context.ts'
import type { Seen, WholeRecord } from '../../dynamo/core/versions/record.ts'
import { contextSeal } from '../../dynamo/core/versions/context-token.ts'
import type { ContextSeal } from '../../dynamo/core/versions/context-seal.ts'
import type { BatchOperation, Effect, ProtocolEvent } from '../../dynamo/protocol/machine/effect.ts'
import type { ClusterConfiguration } from '../../dynamo/protocol/membership/hello.ts'
import type { Message } from '../../dynamo/protocol/wire/messages.ts'
import type { RingPeer } from '../../dynamo/protocol/ring-peer.ts'
import type { Peer } from '../../store/api/peer.ts'
import { partitionOfKey } from '../../dynamo/protocol/partition/routing.ts'
import { keyOfRow, prefixes } from '../../dynamo/protocol/machine/storage-layout.ts'
import {
  readKey,
  readList,
  requestFor,
  seenIn,
  valuesOf,
  writeKey,
  type AskedCall,
  type CallOptions,
  type GetAnswer,
  type ListAnswer,
  type ListCall,
  type PutAnswer,
  type PutInput,
  type Shown
} from './client-call.ts'
import { bytesOfKey } from './client-keys.ts'
import { sharedWork } from './shared-work.ts'
import { peerName } from './simulated-identity.ts'
import { goodNetwork, SimulatedNetwork, type NetworkQuality } from './simulated-network.ts'
import type { PeerObserver, PeerProfile, SimulatedPeerDependencies } from './peer-dependencies.ts'
import { SimulatedPeer } from './simulated-peer.ts'
import {
  SimulatedStorage,
  type AskedOperation,
  type DiskDelays,
  type Unsynced
} from './simulated-storage.ts'
import { describeEvent, describeMessage, keyText, Trace } from './trace.ts'
import { storedCopy } from './stored-copy.ts'
import { VirtualTime } from './virtual-time.ts'
import { replicasOfAll } from '../../dynamo/core/ring/full-replication.ts'

export interface ClusterOptions {
  /** @default 1 */
  readonly seed?: number | string
  /** Peers to start with. @default 3 */
  readonly peers?: number
  /** N, or `'all'` for full replication. @default 3 */
  readonly replicas?: number | 'all'
  /** Q. @default 16 */
  readonly partitions?: number
  readonly network?: Partial<NetworkQuality>
  readonly disks?: Partial<DiskDelays>
  /** Absence after which a member that is not durable is evicted. @default 600,000 */
  readonly evictAfterMs?: number
  /** Age at which a tombstone that all owners hold is reaped. @default 86,400,000 */
  readonly tombstoneGraceMs?: number
  /**
   * Wait until the first peers are up. With false, {@link Cluster.comeUp} does that later.
   * @default true
   */
  readonly comesUp?: boolean
  /** Members that a peer keeps connections to. @default the protocol's default */
  readonly neighboursMax?: number
  /**
   * Bytes of values in one part of a record: a low value makes small records travel in parts.
   * @default the protocol's default
   */
  readonly partBytesMax?: number
  /** Keep a trace. @default true */
  readonly trace?: boolean
  /** The profile of each peer, by index. @default weight 1, durable */
  profile?(index: number): PeerProfile
}

/** Watches everything that happens. */
export interface ClusterObserver {
  sent?(from: PeerId, to: PeerId, message: Message, lane: 'request' | 'bulk'): void
  /** A message left for another peer, in this many bytes. */
  framed?(from: PeerId, message: Message, bytes: number): void
  reported?(peer: PeerId, event: ProtocolEvent): void
  /** A peer asks its disk for something. */
  asked?(peer: PeerId, operation: AskedOperation): void
  /** A batch became durable at a peer. */
  becameDurable?(peer: PeerId, batch: readonly BatchOperation[]): void
  got?(call: AskedCall, answer: GetAnswer, record: WholeRecord | undefined): void
  wrote?(call: AskedCall, answer: PutAnswer): void
  /** Something inside a peer threw. Without this function, that fails the scenario. */
  threw?(peer: PeerId, error: unknown): void
}

/** A cluster whose peers are all up. */
export async function simulateCluster(options: ClusterOptions = {}): Promise<Cluster> {
  const cluster = new Cluster(options)
  if (options.comesUp ?? true) await cluster.comeUp()
  return cluster
}

export class Cluster {
  readonly time: VirtualTime = new VirtualTime()
  readonly trace: Trace = new Trace()
  readonly random: Prng
  readonly network: SimulatedNetwork
  readonly configuration: ClusterConfiguration
  /** Set it to see what happens. */
  observer: ClusterObserver = {}
  /** *Strangers* are peers of another configuration, which must not get in. */
  readonly strangers: SimulatedPeer[] = []
  /** Peers that have left for good. */
  readonly departed: Set<PeerId> = new Set()
  /** Departed peers whose departure no member acknowledged. */
  readonly unheard: Set<PeerId> = new Set()
  /** Departed peers that did not announce it. */
  readonly vanished: Set<PeerId> = new Set()
  /** The network loses each message for which this function returns true. */
  withholds: (effect: Extract<Effect, { kind: 'send' }>, from: PeerId) => boolean = () => false
  /**
   * True lets a peer add its own writes to what it reads, from its memory (read-your-writes). It is
   * off by default, because a check would then see a write that the replicas have lost.
   */
  showsOwnPuts = false
  /**
   * The peers that speak only the oldest wire version, as during a rolling upgrade. A change holds
   * for the connections that open afterwards.
   */
  readonly olderPeers: Set<PeerId> = new Set()
  /** The ids of the puts that were begun while `showsOwnPuts` was off. A peer asks by `hides`. */
  readonly #hidden = new Set<RequestId>()
  readonly #options: ClusterOptions
  readonly #members = new Map<PeerId, SimulatedPeer>()
  readonly #shared = sharedWork()
  readonly #seal: ContextSeal
  #requests = 0

  /** Its peers are about to start: see {@link simulateCluster}. */
  constructor(options: ClusterOptions = {}) {
    const { seed = 1, peers = 3, replicas = 3, partitions = 16 } = options
    this.#options = options
    this.random = prng(seed)
    this.trace.isOn = options.trace ?? true
    this.network = new SimulatedNetwork(this.time, this.random.fork('network'), {
      ...goodNetwork,
      ...options.network
    })
    this.configuration = {
      cluster: 'simulation',
      partitions,
      replicas: replicas === 'all' ? replicasOfAll : replicas
    }
    this.#seal = contextSeal(this.configuration.cluster)
    for (let index = 0; index < peers; index++) this.add()
  }

  /**
   * Waits until the initial peers are up. Unlike `settle`, it does not wait for devices that are
   * *settling*, which have weight 0 until they have been in contact for a while.
   */
  async comeUp(): Promise<void> {
    assert(await this.runUntil(() => this.#isAtRest()), 'a simulated cluster did not come up')
  }

  /** All peers that ever were, in order. */
  get peers(): readonly PeerId[] {
    return [...this.#members.keys()]
  }

  peer(peer: PeerId): SimulatedPeer {
    const found = this.#members.get(peer)
    assert(found !== undefined, `there is no peer ${peer}`)
    return found
  }

  /** Peers that run at the moment. */
  running(): readonly SimulatedPeer[] {
    return [...this.#members.values()].filter(({ isRunning }) => isRunning)
  }

  /**
   * Adds a peer with an empty storage, which joins by the first peers, and starts it. With
   * `prepare` its storage is not empty.
   */
  add(
    profile: PeerProfile = this.#options.profile?.(this.#members.size) ?? {},
    prepare: (storage: SimulatedStorage) => void = () => undefined,
    name: PeerId = peerName(this.#members.size)
  ): PeerId {
    const member = this.#create(name, profile, this.configuration)
    prepare(member.storage)
    const { peer } = member
    member.storage.onAsked = operation => this.observer.asked?.(peer, operation)
    member.storage.onDurable = batch => this.observer.becameDurable?.(peer, batch)
    this.#members.set(peer, member)
    member.start()
    return peer
  }

  /**
   * Starts a peer of another configuration, which tries to join. It is not among the
   * {@link Cluster.peers}.
   */
  addStranger(configuration: Pick<ClusterConfiguration, 'partitions' | 'replicas'>): SimulatedPeer {
    const name = `stranger${peerName(this.strangers.length)}` as PeerId
    const stranger = this.#create(name, {}, { ...this.configuration, ...configuration })
    this.strangers.push(stranger)
    stranger.start()
    return stranger
  }

  /** Absence after which a member that is not durable is evicted. */
  get evictAfterMs(): number {
    return this.#options.evictAfterMs ?? 600_000
  }

  #create(peer: PeerId, profile: PeerProfile, configuration: ClusterConfiguration): SimulatedPeer {
    const { time, network, evictAfterMs } = this
    const storage = new SimulatedStorage(time, this.random.fork(`disk of ${peer}`), {
      readMs: 1,
      writeMs: 3,
      ...this.#options.disks
    })
    const random = this.random.fork(peer)
    const {
      tombstoneGraceMs = tombstoneGraceMsDefault,
      neighboursMax,
      partBytesMax
    } = this.#options
    const entrances = (): readonly PeerId[] => this.#entrancesOf(peer)
    const observer = this.#observerFor(configuration === this.configuration)
    const withholds: SimulatedPeerDependencies['withholds'] = effect => this.withholds(effect, peer)
    const limits = { evictAfterMs, tombstoneGraceMs, neighboursMax, partBytesMax }
    const hides = (request: RequestId): boolean => this.#hidden.delete(request)
    const parts = {
      hides,
      olderPeers: this.olderPeers,
      peer,
      profile,
      configuration,
      time,
      random,
      network,
      storage,
      observer,
      withholds,
      shared: this.#shared,
      ...limits
    }
    return new SimulatedPeer(parts, entrances)
  }

  /**
   * The peers that `peer` joins by: the first two others that have not left, and whose profile
   * allows it.
   */
  #entrancesOf(peer: PeerId): readonly PeerId[] {
    const entrances: PeerId[] = []
    for (const [other, { parts }] of this.#members) {
      if (entrances.length === 2) break
      if (other !== peer && !this.departed.has(other) && parts.profile.isEntrance !== false)
        entrances.push(other)
    }
    return entrances
  }

  start(peer: PeerId): void {
    this.peer(peer).start()
  }

  crash(peer: PeerId, unsynced: Unsynced = 'some'): void {
    this.peer(peer).crash(unsynced)
  }

  /** Crashes and starts again at once; waits until the peer has read its storage. */
  async restart(peer: PeerId): Promise<void> {
    this.crash(peer)
    this.start(peer)
    await this.runUntil(() => this.peer(peer).ringPeer !== undefined)
  }

  /** Stops a peer gracefully, and waits until it has. */
  async stop(peer: PeerId): Promise<void> {
    let hasEnded = false
    void this.peer(peer)
      .stop()
      .then(() => (hasEnded = true))
    await this.runUntil(() => hasEnded)
  }

  /**
   * Cuts all links between peers of different groups. Peers that are not named stay connected to
   * all.
   */
  partition(...groups: readonly (readonly PeerId[])[]): void {
    this.trace.add(
      this.time.nowMs,
      '',
      `partition ${groups.map(group => group.join()).join(' | ')}`
    )
    for (const group of groups) {
      const others = groups.filter(other => other !== group).flat()
      for (const from of group) for (const to of others) this.network.block(from, to)
    }
  }

  heal(): void {
    this.trace.add(this.time.nowMs, '', 'the network heals')
    this.network.heal()
  }

  /** Lets `ms` of virtual time pass. */
  run(ms: number): Promise<void> {
    return this.time.run(ms)
  }

  /** Lets time pass until `condition` holds, for `withinMs` at most. True when it came to hold. */
  runUntil(condition: () => boolean, withinMs = 120_000): Promise<boolean> {
    return this.time.runUntil(condition, withinMs)
  }

  /**
   * Waits until all running peers are connected, agree on the members and have nothing to hand on.
   */
  settle(withinMs = 120_000): Promise<boolean> {
    return this.runUntil(() => this.isSettled(), withinMs)
  }

  isSettled(): boolean {
    const isSettling = ({ ringPeer }: SimulatedPeer): boolean =>
      ringPeer?.member?.settling.isUnderWay === true ||
      ringPeer?.member?.deferredCopies.isHolding === true
    return !this.running().some(isSettling) && this.#isAtRest()
  }

  /**
   * True if all running peers are up, have the same view, move no copies, hold no waiting hints,
   * and have the connections that they need.
   */
  #isAtRest(): boolean {
    if (this.running().some(({ isStarting }) => isStarting)) return false
    const running = this.running()
      .map(({ ringPeer }) => ringPeer)
      .filter(peer => peer !== undefined)
    const active = running.filter(({ status }) => status !== 'left')
    const digest = active[0]?.view.digest
    const isIdle = (peer: RingPeer): boolean =>
      peer.view.digest === digest &&
      peer.status === 'up' &&
      !peer.isMoving &&
      (peer.member?.hints.waiting().length ?? 0) === 0
    const isLinked = (a: RingPeer, b: RingPeer): boolean =>
      this.network.isConnected(a.self, b.self) && a.isReachable(b.self)
    const hasConnections = (a: RingPeer): boolean =>
      active.every(b => !mustBeConnected(a, b) || isLinked(a, b))
    return active.every(isIdle) && active.every(hasConnections)
  }

  get(peer: PeerId, key: string, options: CallOptions = {}): Promise<GetAnswer> {
    return this.#runUntilAnswered(done => this.startGet(peer, key, options, done))
  }

  list(peer: PeerId, list: string, options: ListCall): Promise<ListAnswer> {
    return this.#runUntilAnswered(done => this.startList(peer, list, options, done))
  }

  put(
    peer: PeerId,
    key: string,
    value: string | undefined,
    input: PutInput = {}
  ): Promise<PutAnswer> {
    return this.#runUntilAnswered(done => this.startPut(peer, key, value, input, done))
  }

  /** Any call of a peer, as its users make it. Rejects as the call does. */
  async ask<Answer>(peer: PeerId, ask: (peer: Peer) => Promise<Answer>): Promise<Answer> {
    let outcome: { readonly answer: Answer } | { readonly error: unknown } | 'ended' | undefined
    this.peer(peer)
      .call(async asked => ({ answer: await ask(asked) }))
      .then(
        answered => (outcome = answered ?? 'ended'),
        (error: unknown) => (outcome = { error })
      )
    await this.runUntil(() => outcome !== undefined, 1_000_000)
    assert(typeof outcome === 'object', 'the simulated peer ended before it answered')
    if ('error' in outcome) throw outcome.error
    return outcome.answer
  }

  delete(
    peer: PeerId,
    key: string,
    context: Seen | CausalContext,
    options: CallOptions = {}
  ): Promise<PutAnswer> {
    return this.put(peer, key, undefined, { ...options, context })
  }

  /**
   * Reads a key through a peer; `done` gets the answer, and the record behind it where the get
   * succeeded.
   */
  startGet(
    peer: PeerId,
    key: string,
    options: CallOptions,
    done: (answer: GetAnswer, record: WholeRecord | undefined) => void
  ): void {
    const call = this.#withDefaults(options)
    const asked: AskedCall = { kind: 'get', peer, key, ...call, askedAtMs: this.time.nowMs }
    this.time.watch(
      this.#whenRead(asked, readKey(this.peer(peer), this.#seal, bytesOfKey(key), call), done)
    )
  }

  /** Reads all of a list through a peer, page by page. */
  startList(
    peer: PeerId,
    list: string,
    options: ListCall,
    done: (answer: ListAnswer) => void
  ): void {
    const { limit, reverse } = options
    this.time.watch(
      this.#whenListed(
        readList(this.peer(peer), this.#seal, list, {
          ...this.#withDefaults(options),
          limit,
          reverse
        }),
        done
      )
    )
  }

  startPut(
    peer: PeerId,
    key: string,
    value: string | undefined,
    input: PutInput,
    done: (answer: PutAnswer) => void
  ): void {
    const context = seenIn(input.context)
    const bytes = value === undefined ? undefined : encodeUtf8(value)
    const request = requestFor(input.request ?? this.nextRequest(peer), bytes)
    const call = this.#withDefaults(input)
    const asked: AskedCall = { kind: 'put', peer, key, ...call, askedAtMs: this.time.nowMs }
    if (!this.showsOwnPuts) this.#hidden.add(request)
    const write = { key: bytesOfKey(key), value: bytes, request, context }
    this.time.watch(
      this.#whenWritten(asked, writeKey(this.peer(peer), this.#seal, write, call), done)
    )
  }

  #withDefaults({
    quorum = 2,
    sloppy = true,
    timeoutMs = 5000
  }: CallOptions): Required<CallOptions> {
    return { quorum: Math.min(quorum, this.configuration.replicas), sloppy, timeoutMs }
  }

  async #whenRead(
    asked: AskedCall,
    read: Promise<Shown>,
    done: (answer: GetAnswer, record: WholeRecord | undefined) => void
  ): Promise<void> {
    const { answer, record } = await read
    this.observer.got?.(asked, answer, record)
    done(answer, record)
  }

  async #whenListed(read: Promise<ListAnswer>, done: (answer: ListAnswer) => void): Promise<void> {
    done(await read)
  }

  async #whenWritten(
    asked: AskedCall,
    write: Promise<PutAnswer>,
    done: (answer: PutAnswer) => void
  ): Promise<void> {
    const answer = await write
    this.observer.wrote?.(asked, answer)
    done(answer)
  }

  nextRequest(peer: PeerId): RequestId {
    this.#requests += 1
    return this.peer(peer).nextRequest(this.#requests)
  }

  /**
   * Owners of a key as `asked` (by default the first running peer) sees the ring, then all other
   * members in walk order.
   */
  preferenceList(key: string, asked?: PeerId): readonly PeerId[] {
    const ring = this.#anyPeer(asked).ring()
    return ring.preferenceList(partitionOfKey(ring, bytesOfKey(key)))
  }

  owners(key: string, asked?: PeerId): readonly PeerId[] {
    const ring = this.#anyPeer(asked).ring()
    return ring.owners(partitionOfKey(ring, bytesOfKey(key)))
  }

  /**
   * The owners of a key in each of the rings that a peer knows: the serving one, then the next one;
   * none for a peer that does not run.
   */
  ownersInRings(key: string, peer: PeerId): readonly (readonly PeerId[])[] {
    const { ringPeer } = this.peer(peer)
    if (ringPeer === undefined) return []
    const { serving, next } = ringPeer.rings()
    const partition = partitionOfKey(next, bytesOfKey(key))
    return [serving.owners(partition), next.owners(partition)]
  }

  /** A key whose preference list begins with owners and fallbacks that satisfy `condition`. */
  keyWhere(condition: (owners: readonly PeerId[], others: readonly PeerId[]) => boolean): string {
    for (let number = 0; number < 10_000; number++) {
      const key = `key${number}`
      const owners = this.owners(key)
      if (condition(owners, this.preferenceList(key).slice(owners.length))) return key
    }
    assert(false, 'no key has such owners')
  }

  /** The durable copy of a key at a peer, running or not. */
  copy(peer: PeerId, key: string): WholeRecord | undefined {
    return storedCopy(this.peer(peer).storage, bytesOfKey(key))
  }

  /** Values of the durable copy of a key at a peer, sorted. */
  copyValues(peer: PeerId, key: string): readonly string[] {
    const record = this.copy(peer, key)
    return record === undefined ? [] : valuesOf(record)
  }

  /** Keys that a peer holds durably. */
  keys(peer: PeerId): readonly string[] {
    return this.peer(peer)
      .storage.rows(prefixes.row)
      .map(({ key }) => keyText(keyOfRow(key)))
  }

  /** Hints that a peer holds durably. */
  hintCount(peer: PeerId): number {
    return this.peer(peer).storage.rows(prefixes.hint).length
  }

  /**
   * Records that a peer has left for good. `isHeard` says whether a member has acknowledged that.
   */
  #depart(peer: PeerId, isHeard: boolean): void {
    this.departed.add(peer)
    if (!isHeard) this.unheard.add(peer)
    this.time.after(0, () => {
      // A peer that knows only members that have left can reach nobody. So, as its operator would,
      // this gives it new peers to join by.
      for (const other of this.running()) {
        const isStranded = other.ringPeer?.view.present.every(
          known => known === other.peer || this.departed.has(known)
        )
        if (isStranded === true) this.network.want(other.peer, this.#entrancesOf(other.peer))
      }
    })
  }

  #anyPeer(asked: PeerId | undefined): NonNullable<SimulatedPeer['ringPeer']> {
    const anyone = this.running().find(({ ringPeer }) => ringPeer !== undefined)
    const peer = (asked === undefined ? anyone : this.peer(asked))?.ringPeer
    assert(peer !== undefined, 'the peer that is asked does not run')
    return peer
  }

  async #runUntilAnswered<Answer>(
    begin: (done: (answer: Answer) => void) => void
  ): Promise<Answer> {
    let answer: Answer | undefined
    begin(given => {
      answer = given
    })
    await this.runUntil(() => answer !== undefined, 1_000_000)
    assert(answer !== undefined, 'a simulated call was never answered')
    return answer
  }

  /**
   * Makes a peer's observer, which writes the trace and tells `observer`. The events of a stranger
   * are only traced.
   */
  #observerFor(isMember: boolean): PeerObserver {
    const addTrace = (who: string, what: string): void => this.trace.add(this.time.nowMs, who, what)
    return {
      sent: (from, to, message, lane) => {
        if (this.trace.isOn) addTrace(from, `-> ${to} ${describeMessage(message)}`)
        this.observer.sent?.(from, to, message, lane)
      },
      framed: (from, message, bytes) => this.observer.framed?.(from, message, bytes),
      reported: (peer, event) => {
        const line = this.trace.isOn ? describeEvent(event) : undefined
        if (line !== undefined) addTrace(peer, line)
        if (!isMember) return
        if (event.type === 'left') this.#depart(peer, event.isHeard)
        this.observer.reported?.(peer, event)
      },
      noted: addTrace,
      threw: (peer, error) => {
        addTrace(
          peer,
          `BROKE: ${error instanceof Error ? (error.stack ?? error.message) : 'unknown'}`
        )
        assert(
          this.observer.threw !== undefined,
          `peer ${peer} broke: ${error instanceof Error ? error.message : 'unknown'}`
        )
        this.observer.threw(peer, error)
      }
    }
  }
}

/**
 * Returns true if `a` must have a connection to `b` once the cluster is at rest. A peer keeps
 * connections to all members but the *distant* ones, which it dials only on demand. A transient
 * client is in nobody's view, so the client's side decides about its connections, and two such
 * clients are never connected.
 */
function mustBeConnected(a: RingPeer, b: RingPeer): boolean {
  const isTransient = (peer: RingPeer): boolean =>
    peer.membership.record !== undefined && isTransientClient(peer.membership.record)
  if (a === b || (isTransient(a) && isTransient(b))) return false
  return isTransient(b) ? !b.neighbourhood.isDistant(a.self) : !a.neighbourhood.isDistant(b.self)
}
