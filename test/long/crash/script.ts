/**
 * A script of calls on a small simulated cluster, one after the other, by one client that knows
 * what it has read. If its peer is down, it asks the next one; a call that fails is not retried.
 *
 * The client's results are recorded in the true history, and all events go through the safety
 * checks.
 */
import { encodeUtf8 } from '../../../src/dynamo/core/bytes/codec.ts'
import { requestOf, type PeerId, type RequestId } from '../../../src/dynamo/core/identifiers.ts'
import {
  emptyRecord,
  nothingSeen,
  type Seen,
  type WholeRecord
} from '../../../src/dynamo/core/versions/record.ts'
import { CausalHistory } from '../../../src/simulation/checks/causal-history.ts'
import {
  Cluster,
  type ClusterObserver,
  type ClusterOptions
} from '../../../src/simulation/cluster/cluster.ts'
import { agreedRecord, divergences } from '../../../src/simulation/checks/convergence.ts'
import { SafetyChecks } from '../../../src/simulation/checks/safety-checks.ts'

interface Knowledge {
  readonly context: Seen
  readonly seen: ReadonlySet<RequestId>
}

const NOTHING: Knowledge = { context: nothingSeen, seen: new Set() }
const EVERYTHING = new Uint8Array()
/** Virtual time allowed for recovery after faults stop, and the interval between checks. */
const restWithinMs = 300_000
const lookEveryMs = 1000

export class Script {
  readonly cluster: Cluster
  readonly #history = new CausalHistory()
  readonly #checks = new SafetyChecks(this.#history)
  readonly #problems: string[] = []
  readonly #knowledge = new Map<string, Knowledge>()
  /** Values that were deleted for good. */
  readonly #deleted = new Set<RequestId>()
  #values = 0

  /** `watch` sees what disks are asked for, and what becomes durable. */
  constructor(options: ClusterOptions, watch: Pick<ClusterObserver, 'asked' | 'becameDurable'>) {
    this.cluster = new Cluster({ trace: false, partitions: 8, ...options })
    this.cluster.observer = {
      asked: (peer, operation) => watch.asked?.(peer, operation),
      becameDurable: (peer, batch) => {
        this.#checks.becameDurable(peer, batch)
        watch.becameDurable?.(peer, batch)
      },
      sent: (_from, _to, message) => {
        if (message.type === 'replicate')
          for (const { key, record } of [message, ...message.more])
            this.#checks.sawRecord(key, record)
      },
      reported: (_peer, event) => {
        if (event.type === 'key-changed') this.#checks.sawRecord(event.key, event.record)
      },
      threw: (peer, error) =>
        this.#problems.push(`${peer} broke: ${error instanceof Error ? error.message : 'unknown'}`)
    }
  }

  /** Reads a key; the next write of it supersedes what was read. */
  async read(asked: PeerId, key: string, r = 2): Promise<void> {
    let told: ReadonlySet<RequestId> | undefined
    const answer = await this.#call<{ readonly status: string; readonly context: Seen }>(done =>
      this.cluster.startGet(this.#running(asked), key, { quorum: r }, (given, record) => {
        if (given.status === 'ok' && record !== undefined) {
          this.#shown(key, record)
          told = this.#history.pastOf(record.siblings.map(({ request }) => request))
        }
        done(given)
      })
    )
    if (told !== undefined) this.#knowledge.set(key, { context: answer.context, seen: told })
  }

  /** Writes a fresh value over what is known of the key. */
  async write(asked: PeerId, key: string, w = 2): Promise<void> {
    this.#values += 1
    await this.#put(asked, key, `v${this.#values}`, this.#knowledge.get(key) ?? NOTHING, w)
  }

  /** Writes a fresh value without having read anything. */
  async writeBlind(asked: PeerId, key: string, w = 2): Promise<void> {
    this.#values += 1
    await this.#put(asked, key, `v${this.#values}`, NOTHING, w)
  }

  async remove(asked: PeerId, key: string, w = 2): Promise<void> {
    await this.#put(asked, key, undefined, this.#knowledge.get(key) ?? NOTHING, w)
  }

  /**
   * Allows the tombstones of a key to be reaped from now on. Values removed by an acknowledged
   * delete must still not come back.
   */
  forgetDeletes(key: string): void {
    for (const { value, state, request } of this.#history.of(key)) {
      if (value !== undefined || state === 'refused') continue
      for (const past of this.#history.pastOf([request])) {
        const write = this.#history.get(past)
        if (state === 'acknowledged' && write?.value !== undefined) this.#deleted.add(past)
        if (write?.state === 'acknowledged') write.state = 'uncertain'
      }
    }
  }

  /** Ends the peer's run cleanly, if it runs. */
  async stop(peer: PeerId): Promise<void> {
    await this.cluster.stop(peer)
  }

  start(peer: PeerId): void {
    if (!this.cluster.departed.has(peer)) this.cluster.start(peer)
  }

  leave(peer: PeerId): void {
    this.cluster.peer(peer).leave()
  }

  /** Wipes the peer's disk and leaves the peer stopped. */
  lose(peer: PeerId): void {
    this.cluster.crash(peer)
    this.cluster.peer(peer).storage.wipe()
  }

  async run(ms: number): Promise<void> {
    await this.cluster.run(ms)
  }

  /** Waits a while for the cluster to come to rest; with a fault in the way it may not. */
  async settle(): Promise<void> {
    await this.cluster.settle(20_000)
  }

  /** Ends all faults, lets the cluster come to rest, and returns all problems. */
  async finish(): Promise<readonly string[]> {
    const { cluster } = this
    cluster.heal()
    for (const peer of cluster.peers) {
      const { storage } = cluster.peer(peer)
      storage.failuresLeft = 0
      storage.isFull = false
      this.start(peer)
    }
    const keys = [...this.#knowledge.keys()]
    const untilMs = cluster.time.nowMs + restWithinMs
    do await cluster.run(lookEveryMs)
    while (cluster.time.nowMs < untilMs && !this.#isAtRest(keys))
    this.#problems.push(
      ...divergences(cluster, keys),
      ...this.#damaged().map(peer => `${peer} still has damaged rows`)
    )
    if (this.#problems.length === 0)
      for (const key of keys) this.#ended(key, agreedRecord(cluster, key) ?? emptyRecord)
    return [...this.#checks.problems, ...this.#problems]
  }

  #ended(key: string, record: WholeRecord): void {
    this.#shown(key, record)
    this.#checks.finalState(key, record)
  }

  #shown(key: string, record: WholeRecord): void {
    this.#checks.shown(key, record)
    for (const { request } of record.siblings)
      if (this.#deleted.has(request))
        this.#problems.push(
          `${key} shows a value that was deleted: ${this.#history.get(request)?.value ?? ''}`
        )
  }

  #isAtRest(keys: readonly string[]): boolean {
    return (
      this.cluster.isSettled() &&
      this.#damaged().length === 0 &&
      divergences(this.cluster, keys).length === 0
    )
  }

  #damaged(): readonly PeerId[] {
    const { cluster } = this
    return cluster.peers.filter(
      peer =>
        !cluster.departed.has(peer) && cluster.peer(peer).storage.damagedKeys(EVERYTHING).length > 0
    )
  }

  async #put(
    asked: PeerId,
    key: string,
    value: string | undefined,
    known: Knowledge,
    w: number
  ): Promise<void> {
    const peer = this.#running(asked)
    const request = requestOf(
      this.cluster.nextRequest(peer),
      value === undefined ? undefined : encodeUtf8(value)
    )
    const write = this.#history.begin(request, key, value, known.seen)
    const answer = await this.cluster.put(peer, key, value, {
      context: known.context,
      quorum: w,
      request
    })
    this.#knowledge.set(key, known)
    if (answer.status === 'ok') {
      write.state = 'acknowledged'
      this.#checks.acknowledged(key, answer, w)
      this.#knowledge.set(key, { context: answer.context, seen: new Set([...known.seen, request]) })
    } else write.state = answer.mayHaveHappened ? 'uncertain' : 'refused'
  }

  #running(asked: PeerId): PeerId {
    if (this.cluster.peer(asked).isRunning) return asked
    return this.cluster.running()[0]?.peer ?? asked
  }

  async #call<Answer>(begin: (done: (answer: Answer) => void) => void): Promise<Answer> {
    const answers: Answer[] = []
    begin(answer => answers.push(answer))
    await this.cluster.runUntil(() => answers.length > 0, 100_000)
    const [answer] = answers
    if (answer === undefined) throw new Error('a call was never answered')
    return answer
  }
}
