/**
 * Callers who read and write a few keys through any peer that runs, sometimes many times a second,
 * sometimes not for a minute.
 */
import { encodeUtf8 } from '../../../src/dynamo/core/bytes/codec.ts'
import { requestOf, type PeerId, type RequestId } from '../../../src/dynamo/core/identifiers.ts'
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import { nothingSeen, type Seen } from '../../../src/dynamo/core/versions/record.ts'
import type { TrueWrite } from '../../../src/simulation/checks/causal-history.ts'
import type { Cluster } from '../../../src/simulation/cluster/cluster.ts'
import type { AcknowledgedWrites } from './acknowledged-writes.ts'

/** What a caller has seen of a key. */
interface Knowledge {
  readonly context: Seen
  readonly seen: ReadonlySet<RequestId>
}

const nothing: Knowledge = { context: nothingSeen, seen: new Set() }
const callersAtOnce = 2
const largeValueBytes = 900
const repeatWithinMs = 20_000

export class Callers {
  readonly quietKeys: string[] = []
  readonly #cluster: Cluster
  readonly #random: Prng
  readonly #writes: AcknowledgedWrites
  readonly #keys: readonly string[]
  readonly #known = Array.from({ length: 3 }, () => new Map<string, Knowledge>())
  #values = 0
  #unanswered = 0
  #isOver = false

  constructor(cluster: Cluster, random: Prng, writes: AcknowledgedWrites, keys: readonly string[]) {
    this.#cluster = cluster
    this.#random = random
    this.#writes = writes
    this.#keys = keys
  }

  start(): void {
    for (let caller = 0; caller < callersAtOnce; caller++) this.#actLater()
  }

  /** Starts no further calls. Some may still be in flight: see {@link isDone}. */
  stop(): void {
    this.#isOver = true
  }

  get isDone(): boolean {
    return this.#isOver && this.#unanswered === 0
  }

  /**
   * Writes a key that the callers otherwise leave alone, so that a delete of it gets old enough to
   * be reaped.
   */
  writeQuietKey(): string {
    const key = `quiet ${this.quietKeys.length}`
    this.quietKeys.push(key)
    const peer = this.#drawPeer()
    if (peer !== undefined) this.#write(peer, key, nothing, false, new Map())
    return key
  }

  /** Deletes what a read through `peer` shows. */
  delete(peer: PeerId, key: string): void {
    this.#read(peer, key, shown => this.#write(peer, key, shown, true, new Map()))
  }

  #actLater(): void {
    const pauseMsMax = this.#random.below(4) === 0 ? 60_000 : 3000
    this.#cluster.time.after(200 + this.#random.below(pauseMsMax), () => {
      if (this.#isOver) return
      this.#act()
      this.#actLater()
    })
  }

  #act(): void {
    const peer = this.#drawPeer()
    const key = this.#keys[this.#random.below(this.#keys.length)]
    const known = this.#known[this.#random.below(this.#known.length)]
    if (peer === undefined || key === undefined || known === undefined) return
    const dice = this.#random.below(10)
    const isDelete = this.#random.below(4) === 0
    if (dice < 2) this.#read(peer, key, () => undefined)
    else if (dice < 7)
      this.#read(peer, key, shown => this.#write(peer, key, shown, isDelete, known))
    else if (dice < 9) this.#write(peer, key, known.get(key) ?? nothing, isDelete, known)
    // A caller who has not read the key.
    else this.#write(peer, key, nothing, false, known)
  }

  #drawPeer(): PeerId | undefined {
    const running = this.#cluster.running().filter(({ isPaused }) => !isPaused)
    return running[this.#random.below(Math.max(running.length, 1))]?.peer
  }

  #read(peer: PeerId, key: string, then: (shown: Knowledge) => void): void {
    const begunAtMs = this.#cluster.time.nowMs
    this.#unanswered += 1
    this.#cluster.startGet(peer, key, {}, (answer, record) => {
      this.#unanswered -= 1
      if (answer.status !== 'ok' || record === undefined) return
      this.#writes.read(key, peer, answer, begunAtMs, this.#isAnyoneEvicted(peer))
      if (!this.#isOver) then({ context: answer.context, seen: this.#writes.seenIn(record) })
    })
  }

  /** True if the peer's view has an evicted member. */
  #isAnyoneEvicted(peer: PeerId): boolean {
    const view = this.#cluster.peer(peer).ringPeer?.view
    return this.#cluster.peers.some(other => view?.get(other)?.status === 'evicted')
  }

  #write(
    peer: PeerId,
    key: string,
    before: Knowledge,
    isDelete: boolean,
    known: Map<string, Knowledge>
  ): void {
    const value = isDelete && before.seen.size > 0 ? undefined : this.#freshValue(key)
    const request = requestOf(
      this.#cluster.nextRequest(peer),
      value === undefined ? undefined : encodeUtf8(value)
    )
    const write = this.#writes.begin(request, key, value, before.seen)
    const quorum = this.#random.below(5) === 0 ? 3 : 2
    this.#send(peer, write, before, quorum, known, isOk => {
      // Retry, as after a lost reply or an error.
      if (this.#random.below(isOk ? 12 : 3) === 0) this.#repeatLater(write, before, quorum, known)
    })
  }

  #repeatLater(
    write: TrueWrite,
    before: Knowledge,
    quorum: number,
    known: Map<string, Knowledge>
  ): void {
    this.#cluster.time.after(this.#random.below(repeatWithinMs), () => {
      const peer = this.#drawPeer()
      if (peer === undefined || this.#isOver) return
      this.#writes.repeats(write)
      this.#send(peer, write, before, quorum, known, () => undefined)
    })
  }

  #send(
    peer: PeerId,
    write: TrueWrite,
    before: Knowledge,
    quorum: number,
    known: Map<string, Knowledge>,
    then: (isOk: boolean) => void
  ): void {
    const { key, value, request, seen } = write
    this.#unanswered += 1
    this.#cluster.startPut(
      peer,
      key,
      value,
      { context: before.context, quorum, request },
      answer => {
        this.#unanswered -= 1
        this.#writes.answered(write, answer, this.#cluster.time.nowMs)
        const isOk = answer.status === 'ok'
        if (isOk) known.set(key, { context: answer.context, seen: new Set([...seen, request]) })
        then(isOk)
      }
    )
  }

  #freshValue(key: string): string {
    this.#values += 1
    return `${key}#${this.#values}`.padEnd(this.#random.below(4) === 0 ? largeValueBytes : 0, '.')
  }
}
