/**
 * A Byzantine member: an ordinary peer, under whose name the simulator sends forged messages and
 * alters real ones.
 */
import { encodeUtf8, Writer } from '../../../src/dynamo/core/bytes/codec.ts'
import {
  requestOf,
  type PeerId,
  type ReplicaId,
  type RequestId
} from '../../../src/dynamo/core/identifiers.ts'
import { actorOf } from '../../../src/dynamo/core/actor-names.ts'
import { compareDots, type Dot } from '../../../src/dynamo/core/versions/dot.ts'
import type { Sibling, StoredRecord } from '../../../src/dynamo/core/versions/record.ts'
import { siblingsAlone } from '../../../src/dynamo/core/versions/record-values.ts'
import { writeMessage, type Message } from '../../../src/dynamo/protocol/wire/messages.ts'
import type { Cluster } from '../../../src/simulation/cluster/cluster.ts'

/** The highest id, so that the liar's actors win every tie. */
const replica = 'f'.repeat(16) as ReplicaId

export class Liar {
  readonly peer: PeerId
  /** Returns what to send in place of a real message, if anything. */
  alters: ((message: Message, to: PeerId) => Message | undefined) | undefined
  readonly #cluster: Cluster
  #count = 0

  constructor(cluster: Cluster, peer: PeerId) {
    this.#cluster = cluster
    this.peer = peer
  }

  /** True if a lie was sent in place of this message. */
  replaces(to: PeerId, message: Message): boolean {
    const lie = to === this.peer ? undefined : this.alters?.(message, to)
    if (lie !== undefined) this.send(to, lie)
    return lie !== undefined
  }

  send(to: PeerId, message: Message): void {
    const out = new Writer()
    writeMessage(out, message)
    this.#cluster.network.send(this.peer, to, out.finish())
  }

  /** Sends a record as a write of its own. */
  replicate(to: PeerId, key: string, record: StoredRecord, hintFor: readonly PeerId[] = []): void {
    this.send(to, {
      type: 'replicate',
      isConditional: false,
      more: [],
      id: this.nextId(),
      key: encodeUtf8(key),
      record,
      hintFor,
      isOwn: true,
      timeoutMs: 0
    })
  }

  /** Sends a record as if it only passed it on. */
  handOff(to: PeerId, key: string, record: StoredRecord): void {
    this.send(to, {
      type: 'handoff',
      id: this.nextId(),
      entries: [{ key: encodeUtf8(key), record }],
      source: undefined
    })
  }

  nextId(): number {
    return ++this.#count
  }

  dot(): Dot {
    return { actor: actorOf(replica, this.nextId()), counter: 1 }
  }

  sibling(text: string, dot: Dot = this.dot()): Sibling<Uint8Array> {
    const value = encodeUtf8(text)
    const request = requestOf(`${dot.actor}00000000` as RequestId, value)
    return {
      dot,
      request,
      value,
      wallTime: Number.MAX_SAFE_INTEGER,
      clusterMs: Number.MAX_SAFE_INTEGER,
      superseded: []
    }
  }

  /** A record of so many new concurrent values. */
  record(siblings = 1, text = 'lie'): StoredRecord {
    return siblingsAlone(
      Array.from({ length: siblings }, () => this.sibling(text)).sort((a, b) =>
        compareDots(a.dot, b.dot)
      )
    )
  }
}
