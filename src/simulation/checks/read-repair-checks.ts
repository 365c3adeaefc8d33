/**
 * Checks that a simulated read repairs stale owners (the Dynamo paper, section 5). Hints and
 * anti-entropy would hide a broken read repair in the final state, so this watches the messages.
 *
 * The *reader* is the peer that coordinates a get. It sends `fetch` to the owners, and this class
 * records what each has replied. After the get, an owner whose replies lack a returned sibling is
 * *stale*, and the reader must send it a repair within `replyWaitMs`. An owner that replies only
 * after the get has answered its caller is not checked. `got` and `#checkRepair` also skip the
 * reads that may owe no repair, such as one followed by a ring change.
 *
 * Each map's key is a text, such as `READER OWNER KEY`, with spaces between its parts.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import {
  covers,
  emptyContext,
  joinContexts,
  type CausalContext
} from '../../dynamo/core/versions/causal-context.ts'
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import type { StoredRecord } from '../../dynamo/core/versions/record.ts'
import type { ProtocolEvent } from '../../dynamo/protocol/machine/effect.ts'
import type { Message } from '../../dynamo/protocol/wire/messages.ts'
import type { AskedCall, GetAnswer } from '../cluster/client-call.ts'
import { bytesOfKey } from '../cluster/client-keys.ts'
import type { Cluster } from '../cluster/cluster.ts'

export interface ReadRepairDependencies {
  readonly cluster: Cluster
  /** Time within which every read has ended. */
  readonly replyWaitMs: number
  /** How long a peer has run with the ring that it has. */
  steadyMs(peer: PeerId): number
  found(problem: string): void
}

export class ReadRepairChecks {
  readonly #dependencies: ReadRepairDependencies
  /** The key of each fetch, by sender and request number. */
  readonly #fetchedKeys = new Map<string, string>()
  /** By reader, owner and key: the joined causal contexts of all replies. */
  readonly #replyContexts = new Map<string, CausalContext>()
  /** When a reader last sent an owner a repair of a key. */
  readonly #repairedMs = new Map<string, number>()

  /** When a peer last sent a write of a key, or was sent its result. */
  readonly #wroteMs = new Map<string, number>()
  /** The key of each forwarded put, by sender and request number. */
  readonly #forwardedKeys = new Map<string, readonly string[]>()

  constructor(dependencies: ReadRepairDependencies) {
    this.#dependencies = dependencies
  }

  /** Call when a peer sends a message. */
  sent(from: PeerId, to: PeerId, message: Message): void {
    // A fetch with a `waitMs` belongs to a watch, and is no read.
    if (message.type === 'fetch' && message.waitMs === 0)
      this.#fetchedKeys.set(`${from} ${message.id}`, toMapKey(message.key))
    else if (message.type === 'fetched') this.#recordReply(to, from, message.id, message.record)
    else if (message.type === 'put-result')
      this.#recordWrites(to, this.#forwardedKeys.get(`${to} ${message.id}`) ?? [])
    else if (message.type === 'forward-put' || message.type === 'replicate') {
      const keys = [message, ...message.more].map(({ key }) => toMapKey(key))
      this.#recordWrites(from, keys)
      if (message.type === 'forward-put') this.#forwardedKeys.set(`${from} ${message.id}`, keys)
    }
  }

  #recordWrites(peer: PeerId, keys: readonly string[]): void {
    for (const key of keys)
      this.#wroteMs.set(`${peer} ${key}`, this.#dependencies.cluster.time.nowMs)
  }

  /** Call when a peer reports an event. */
  reported(peer: PeerId, event: ProtocolEvent): void {
    if (event.type === 'repair-sent')
      this.#repairedMs.set(
        `${peer} ${event.target} ${toMapKey(event.key)}`,
        this.#dependencies.cluster.time.nowMs
      )
  }

  #recordReply(reader: PeerId, owner: PeerId, id: number, record: StoredRecord | undefined): void {
    const name = `${reader} ${owner} ${this.#fetchedKeys.get(`${reader} ${id}`)}`
    if (record !== undefined)
      this.#replyContexts.set(
        name,
        joinContexts(this.#replyContexts.get(name) ?? emptyContext, record.context)
      )
  }

  /** After a successful get, every stale owner that replied must be sent a repair. */
  got({ peer, key, askedAtMs }: AskedCall, { replied }: GetAnswer, record: StoredRecord): void {
    const { cluster, steadyMs } = this.#dependencies
    // Skip a read during which the reader's ring has changed.
    if (steadyMs(peer) <= cluster.time.nowMs - askedAtMs) return
    // Skip a read during which the peer has written the key itself. The result includes that write,
    // which read repair need not spread.
    if ((this.#wroteMs.get(`${peer} ${toMapKey(bytesOfKey(key))}`) ?? 0) > askedAtMs) return
    const contexts = replied.map(other => this.#replyContextOf(peer, other, key))
    // Only a sibling that some reply has brought must be spread.
    const siblings = record.siblings.filter(({ dot }) =>
      contexts.some(context => covers(context, dot))
    )
    for (const owner of cluster.owners(key, peer))
      if (owner !== peer && replied.includes(owner)) this.#checkRepair(peer, owner, key, siblings)
  }

  /** The joined causal contexts of all replies that `other` sent the reader for a key. */
  #replyContextOf(reader: PeerId, other: PeerId, key: string): CausalContext {
    return (
      this.#replyContexts.get(`${reader} ${other} ${toMapKey(bytesOfKey(key))}`) ?? emptyContext
    )
  }

  #checkRepair(
    reader: PeerId,
    owner: PeerId,
    key: string,
    siblings: StoredRecord['siblings']
  ): void {
    const { cluster, replyWaitMs, steadyMs, found } = this.#dependencies
    const name = `${reader} ${owner} ${toMapKey(bytesOfKey(key))}`
    const isUpToDate = (): boolean => {
      const context = this.#replyContextOf(reader, owner, key)
      return siblings.every(({ dot }) => covers(context, dot))
    }
    if (isUpToDate()) return
    const sinceMs = cluster.time.nowMs
    const peer = cluster.peer(reader)
    // `ringPeer` is the reader's protocol state. A restart replaces it, and so does the return of a
    // lost disk. The new state has none of the earlier reads, so it owes no repair.
    const { ringPeer } = peer
    cluster.time.after(replyWaitMs, () => {
      // A read stays open for late replies. If the ring changes meanwhile, the stale peer may no
      // longer be an owner, and then gets no repair. So this checks only under a stable ring.
      if (steadyMs(reader) < replyWaitMs) return
      // A read that has answered its caller (`isSettled`) and is still open may be fetching a value
      // for the repair, which takes long on a slow link.
      const openReads = [...(peer.ringPeer?.reads.byCall.values() ?? [])]
      if (openReads.some(read => read.isSettled)) return
      const isRepaired = (this.#repairedMs.get(name) ?? Number.NEGATIVE_INFINITY) >= sinceMs
      // A duplicated fetch is answered twice, and the second reply may show that the owner has
      // caught up.
      if (isRepaired || isUpToDate()) return
      const couldRepair = peer.ringPeer === ringPeer && !peer.isPaused
      if (couldRepair)
        found(`${reader} read more of ${key} than ${owner} had, and did not repair it`)
    })
  }
}
