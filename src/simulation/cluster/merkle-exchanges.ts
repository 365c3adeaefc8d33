/**
 * Records the anti-entropy of a simulated cluster, so that the demo page can draw it: the two
 * Merkle trees that were compared, and what was sent because of them. It only reads, so it does not
 * change the run.
 *
 * The *sender* sends `compare` messages from the root down, the *receiver* answers by `compared`,
 * and the keys that differ travel in `handoff` messages. A *refill* is a comparison that the
 * receiver has asked for, by `transfer-query`, because it lacks the copies of its partitions. It
 * ends with `transfer-done`.
 *
 * The recorder follows one `Comparison` for each pair of peers through three steps. It begins at
 * the first message. It takes a snapshot of both trees at the first reply that shows a difference.
 * And it lists the sender's keys when the repair begins, and then marks those that are sent.
 */
import { wordAsHex } from '../../dynamo/core/bytes/bytes.ts'
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import type { MerkleHash } from '../../dynamo/core/merkle/trie-sum.ts'
import { emptyRecord, valueBytes } from '../../dynamo/core/versions/record.ts'
import type { ProtocolEvent } from '../../dynamo/protocol/machine/effect.ts'
import { keyOfRow, prefixes } from '../../dynamo/protocol/machine/storage-layout.ts'
import { sharedPartitions } from '../../dynamo/protocol/partition/co-owners.ts'
import { partitionOfKey } from '../../dynamo/protocol/partition/routing.ts'
import { SharedTrie } from '../../dynamo/protocol/partition/shared-trie.ts'
import type { Message, MessageOf } from '../../dynamo/protocol/wire/messages.ts'
import type { Prefix } from '../../dynamo/protocol/wire/trie-lists.ts'
import { keyText } from './trace.ts'
import type { Cluster, ClusterObserver } from './cluster.ts'
import { storedCopy } from './stored-copy.ts'

/** The same node in the trees of both peers. The leaves are partitions. */
export interface MerkleNode {
  /** The partitions below it that both peers own. */
  readonly partitions: readonly number[]
  /** Its hash in hexadecimal, and the number of keys below it. */
  readonly sender: { readonly hash: string; readonly keys: number }
  readonly receiver: MerkleNode['sender']
  readonly children: readonly MerkleNode[]
}

export interface ComparedKey {
  readonly key: string
  readonly partition: number
  /** Of the key and its values. */
  readonly bytes: number
  readonly isSent: boolean
  /** The receiver had a write that the sent copy lacked, and has answered with its own copy. */
  readonly isReturned: boolean
}

/** A comparison that has led to a repair. The sender is the peer that began it. */
export interface MerkleExchange {
  readonly sender: PeerId
  readonly receiver: PeerId
  readonly atMs: number
  /**
   * True if the receiver has asked for the copies of its partitions. It gets each partition from
   * only one of the other owners.
   */
  readonly isRefill: boolean
  /** The trees before the repair. */
  readonly root: MerkleNode
  /** The sender's keys in the partitions that both own. */
  readonly keys: readonly ComparedKey[]
  /** The messages of the comparison in both directions, and their bytes on the wire. */
  readonly messages: number
  readonly comparisonBytes: number
}

interface Comparison {
  readonly isRefill: boolean
  messages: number
  comparisonBytes: number
  /** Set once a reply says that the trees differ. */
  root?: MerkleNode | undefined
  /** Set once the sender has decided on a repair. */
  found?: Omit<MerkleExchange, 'messages' | 'comparisonBytes'>
  /** For each key that was sent, whether a copy came back. */
  readonly sentKeys: Map<string, boolean>
}

/**
 * Records the `latest` Merkle exchange. Make it the cluster's `observer`, or call its three methods
 * from your own.
 */
export class MerkleRecorder implements ClusterObserver {
  readonly #cluster: Cluster
  /** The last comparison of each sender with each receiver. */
  readonly #comparisons = new Map<string, Comparison>()
  readonly #byMessage = new WeakMap<Message, Comparison>()
  #latest: Comparison | undefined

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** The latest exchange that has sent a key. */
  get latest(): MerkleExchange | undefined {
    if (this.#latest?.found === undefined) return undefined
    const { found, sentKeys, messages, comparisonBytes } = this.#latest
    const keys = found.keys.map(each => ({
      ...each,
      isSent: sentKeys.has(each.key),
      isReturned: sentKeys.get(each.key) === true
    }))
    return { ...found, keys, messages, comparisonBytes }
  }

  sent(from: PeerId, to: PeerId, message: Message): void {
    const { type } = message
    if (type === 'handoff') return this.#handedOff(from, to, message)
    // A comparison is named by its sender and then its receiver, whichever of the two is speaking.
    const isFromReceiver = type === 'compared' || type === 'transfer-query'
    const pair = isFromReceiver ? `${to} ${from}` : `${from} ${to}`
    // The receiver repeats its query until the refill is done. Only the first one begins a
    // comparison.
    const isRefill = type === 'transfer-query' && this.#comparisons.get(pair)?.isRefill !== true
    const isRootCompared = type === 'compare' && message.prefixes[0]?.depth === 0
    if (isRefill || isRootCompared)
      this.#comparisons.set(pair, {
        isRefill,
        messages: 0,
        comparisonBytes: 0,
        sentKeys: new Map()
      })
    const comparison = this.#comparisons.get(pair)
    if (comparison === undefined) return
    if (type === 'compare' || type === 'compared') this.#byMessage.set(message, comparison)
    if (type === 'compared' && message.nodes.length > 0) {
      comparison.root ??= this.#trees(to, from)
      if (comparison.isRefill) this.#beginRepair(to, from)
    }
    if (type === 'transfer-done' && comparison.isRefill) this.#comparisons.delete(pair)
  }

  framed(_from: PeerId, message: Message, bytes: number): void {
    const comparison = this.#byMessage.get(message)
    if (comparison === undefined) return
    comparison.messages += 1
    comparison.comparisonBytes += bytes
  }

  reported(sender: PeerId, event: ProtocolEvent): void {
    if (event.type === 'difference-found') this.#beginRepair(sender, event.peer)
  }

  #beginRepair(sender: PeerId, receiver: PeerId): void {
    const comparison = this.#comparisons.get(`${sender} ${receiver}`)
    if (comparison?.root === undefined) return
    const { root, isRefill } = comparison
    const atMs = this.#cluster.time.nowMs
    comparison.found ??= { sender, receiver, atMs, isRefill, root, keys: this.#keys(sender, root) }
  }

  /**
   * A `handoff` can play two roles. If `to` has sent the same key before, this is the receiver's
   * own copy coming back. And if `from` is the sender of a comparison, the keys are a part of its
   * repair.
   */
  #handedOff(from: PeerId, to: PeerId, { entries }: MessageOf<'handoff'>): void {
    const handed = new Set(entries.map(({ key }) => keyText(key)))
    const received = this.#comparisons.get(`${to} ${from}`)?.sentKeys
    for (const key of handed) if (received?.has(key) === true) received.set(key, true)
    const comparison = this.#comparisons.get(`${from} ${to}`)
    if (comparison?.found === undefined) return
    for (const { key } of comparison.found.keys) {
      if (!handed.has(key)) continue
      comparison.sentKeys.set(key, comparison.sentKeys.get(key) ?? false)
      this.#latest = comparison
    }
  }

  #trees(sender: PeerId, receiver: PeerId): MerkleNode | undefined {
    const ours = this.#trie(sender, receiver)
    const theirs = this.#trie(receiver, sender)
    if (ours === undefined || theirs === undefined) return undefined
    const nodeAt = (prefix: Prefix): MerkleNode => ({
      partitions: ours.partitions(prefix),
      sender: sideOf(ours.sum(prefix)),
      receiver: sideOf(theirs.sum(prefix)),
      // The drawn tree ends at the partitions, and has only nodes with a partition that both own.
      children: (ours.isBelowPartitions(prefix) ? [] : ours.children(prefix))
        .filter(child =>
          ours.partitions(child).some(each => ours.partitions(prefix).includes(each))
        )
        .map(nodeAt)
    })
    return nodeAt({ depth: 0, prefix: 0 })
  }

  #trie(of: PeerId, other: PeerId): SharedTrie | undefined {
    const member = this.#cluster.peer(of).ringPeer?.member
    return member && new SharedTrie(member.index.trie, sharedPartitions(member, other))
  }

  #keys(sender: PeerId, root: MerkleNode): readonly ComparedKey[] {
    const { ringPeer, storage } = this.#cluster.peer(sender)
    if (ringPeer === undefined) return []
    return storage.rows(prefixes.row).flatMap(row => {
      const key = keyOfRow(row.key)
      const partition = partitionOfKey(ringPeer.ring(), key)
      if (!root.partitions.includes(partition)) return []
      const bytes = key.length + valueBytes(storedCopy(storage, key) ?? emptyRecord)
      return [{ key: keyText(key), partition, bytes, isSent: false, isReturned: false }]
    })
  }
}

function sideOf({ high, low, count }: MerkleHash): MerkleNode['sender'] {
  return { hash: wordAsHex(high >>> 0) + wordAsHex(low >>> 0), keys: count }
}
