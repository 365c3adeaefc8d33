/**
 * A case that the rules run excuses, as the manual names it: an owner has missed a write,
 * and one of its two holders then loses it with its disk. A majority can then answer without it.
 */
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { partitionOfKey } from '../../../../src/dynamo/protocol/partition/routing.ts'
import { covers } from '../../../../src/dynamo/core/versions/causal-context.ts'
import {
  decodeRow,
  prefixes,
  rowKey
} from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { equalBytes, toHex } from '../../../../src/dynamo/core/bytes/bytes.ts'
import type { Cluster, ClusterObserver } from '../../../../src/simulation/cluster/cluster.ts'
import { keyBytes } from '../../../../src/store/support/key-input.ts'

export type Key = string | readonly [list: string, id: string]

type Rows = Map<string, { readonly key: Uint8Array; readonly value: Uint8Array }>

export class ThinnedKeys {
  readonly #cluster: Cluster
  /** What each server has made durable, by the row's key in hex. */
  readonly #durable = new Map<PeerId, Rows>()
  readonly #thinned = new Set<string>()

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** True if a server has lost a write of this key that at most one other server had. */
  has(key: Key): boolean {
    return this.#thinned.has(toHex(rowKey(keyBytes(key))))
  }

  /** True if a running server owns this key by its own ring, and has no copy of it. */
  lacksAtAnOwner(key: Key): boolean {
    const bytes = keyBytes(key)
    return this.#cluster.peers.some(peer => {
      const ring = this.#cluster.peer(peer).ringPeer?.ring()
      const isOwner = ring?.owners(partitionOfKey(ring, bytes)).includes(peer) === true
      return isOwner && this.#stored(peer, rowKey(bytes)) === undefined
    })
  }

  readonly becameDurable: NonNullable<ClusterObserver['becameDurable']> = (peer, batch) => {
    for (const operation of batch) {
      if (operation.key[0] !== prefixes.row[0]) continue
      const rows = this.#durable.get(peer) ?? this.#watch(peer)
      if (operation.type === 'put') rows.set(toHex(operation.key), operation)
      else rows.delete(toHex(operation.key))
    }
  }

  /** Looks at the disk just after each kind of damage. */
  #watch(server: PeerId): Rows {
    const { storage } = this.#cluster.peer(server)
    const rows: Rows = new Map()
    this.#durable.set(server, rows)
    for (const name of ['wipe', 'restore', 'crash', 'flip', 'unplug'] as const) {
      const damage = storage[name].bind(storage) as (...given: unknown[]) => unknown
      Object.assign(storage, {
        [name]: (...given: unknown[]) => {
          const result = damage(...given)
          this.#findLosses(server)
          return result
        }
      })
    }
    return rows
  }

  #findLosses(server: PeerId): void {
    const rows = this.#durable.get(server)
    for (const [name, { key, value }] of rows ?? []) {
      const now = this.#stored(server, key)
      if (now !== undefined && (equalBytes(now, value) || contains(now, value))) continue
      rows?.delete(name)
      const holders = this.#cluster.peers.filter(peer => {
        const theirs = this.#stored(peer, key)
        return theirs !== undefined && contains(theirs, value)
      })
      if (holders.length < 2) this.#thinned.add(name)
    }
  }

  #stored(peer: PeerId, key: Uint8Array): Uint8Array | undefined {
    const { storage } = this.#cluster.peer(peer)
    return storage.isDamaged(key) ? undefined : storage.get(key)
  }
}

function contains(row: Uint8Array, other: Uint8Array): boolean {
  const { context } = decodeRow(row).record
  return decodeRow(other).record.siblings.every(({ dot }) => covers(context, dot))
}
