/**
 * What all indexes of one peer share. That is the key-value store in which they lie (`records`),
 * and one subscription to the peer's writes, which is passed on to the indexes of the written list.
 * An index needs that to show Ada's own edit before the list's change feed brings it.
 *
 * This file also deletes the indexes that nobody uses any more.
 */
import { isStoreError, StoreError } from '../dynamo/core/errors.ts'
import { isFullyReplicated } from '../dynamo/core/ring/full-replication.ts'
import { partsOf } from '../dynamo/core/ring/two-part-key.ts'
import type { Peer } from '../store/api/peer.ts'
import { addBeforeStopHook, hooksOf } from '../store/extension/hooks.ts'
import type { IndexRecords } from '../store/extension/index-records.ts'
import { followOwnWrites } from '../store/peer/own-writes.ts'
import type { EngineLink } from '../store/peer/service/engine-link.ts'
import { reasonOf, textOf } from '../store/support/text.ts'
import { browserRecords } from './browser-records.ts'

/** The number of the stored format (`README.md`). */
const format = 1
const dayMs = 86_400_000
/**
 * An unused index is deleted after this time. An app leaves such an index behind when it changes the
 * index's function, or its collection.
 */
const unusedMsMax = 30 * dayMs
/**
 * A list keeps this many stored indexes besides those that run in this tab. That is enough for two
 * versions of an app that Ada opens in turn, and bounds what a day of a developer's edits leaves.
 */
const otherIndexesMax = 32
/** A record with the key `used PREFIX` says when the index with that prefix was last opened. */
const usedMark = 'used '

/** How a running index hears of changes to its list. */
export interface ListListener {
  readonly list: string
  /** Begins the keys of its records. */
  readonly prefix: string
  /** This tab has written the entry. `dot` is the id of that write, if it is known. */
  written(id: string, dot: string | undefined): void
  /** The peer has reported a change of its own copy, or of its outbox. */
  changed(id: string): void
  /** This tab has cleared the list. */
  cleared(): void
  /** Commits what is in memory only. It never rejects. */
  flush(): Promise<void>
}

export class DeviceIndexes {
  readonly peer: Peer
  readonly engineLink: EngineLink
  /** It is `undefined` for a peer without a disk. */
  readonly records: IndexRecords | undefined
  readonly listeners = new Set<ListListener>()
  readonly #stopping = new AbortController()
  /** Aborts with the reason why the peer has stopped. */
  readonly stopped: AbortSignal = this.#stopping.signal

  constructor(peer: Peer, engineLink: EngineLink) {
    this.peer = peer
    this.engineLink = engineLink
    const { location } = peer.status().storage
    const isInBrowser = 'indexedDB' in globalThis && location.startsWith('dynamesh:')
    this.records =
      hooksOf(peer).openIndexRecords?.() ?? (isInBrowser ? browserRecords(location) : undefined)
    const close = async (): Promise<void> => this.records?.close().catch(() => undefined)
    peer.stopped().subscribe(reason => {
      if (reason === undefined) return
      this.#stopping.abort(reason)
      void close()
    })
    // Under Node.js the indexes lie in the storage's folder. They are committed and closed before
    // the peer's `stop` resolves, so that the next peer on that folder can open them at once.
    if (hooksOf(peer).openIndexRecords !== undefined)
      addBeforeStopHook(peer, async () => {
        await Promise.all(Array.from(this.listeners, listener => listener.flush()))
        await close()
      })
    followOwnWrites(engineLink, {
      written: (key, dot) => this.#notifyList(key, (listener, id) => listener.written(id, dot)),
      cleared: list => {
        for (const listener of this.listeners)
          if (listener.list === textOf(list)) listener.cleared()
      }
    })
    // A full replica applies each write at once, so its change feed has all that `key:changed`
    // would say. So its indexes need only be told of refused writes.
    peer.addEventListener(this.isFullReplica ? 'write:refused' : 'key:changed', ({ detail }) =>
      this.#notifyList(detail.key, (listener, id) => listener.changed(id))
    )
  }

  /** True if this peer stores every key itself, as a member of a group does. */
  get isFullReplica(): boolean {
    const { peer } = this
    return (
      isFullyReplicated(peer.ring()) &&
      peer.members().some(({ self, weight }) => self && weight > 0)
    )
  }

  /** The time by which the peer lets values expire. */
  get nowMs(): number {
    return this.engineLink.clock.wallMs() - this.engineLink.clockLeadMs
  }

  /**
   * Returns the prefix of all keys under which an index is stored in `records`. `place` is
   * the index's identity and slot. The prefix also has the peer's id. So if Ben signs in
   * under the same storage name after Ada, he is never shown the rows of her index.
   */
  prefixOf(place: string): string {
    return `${this.peer.peerId} ${format} ${place} `
  }

  /**
   * Stores that this index is in use, at most once a day. It then deletes the indexes that are
   * unused, that belong to another peer, or that are the oldest of too many.
   */
  async recordUse(records: IndexRecords, { list, prefix }: ListListener): Promise<void> {
    const { nowMs } = this
    const [usedAt] = await records.read([usedMark + prefix])
    if (typeof usedAt === 'number' && Math.abs(nowMs - usedAt) < dayMs) return
    await records.write({ records: [[usedMark + prefix, nowMs]] })
    const keys = await records.keys(usedMark)
    const times = await records.read(keys)
    const running = new Set(Array.from(this.listeners, listener => listener.prefix))
    const others = keys
      .map((key, at) => ({ other: key.slice(usedMark.length), atMs: Number(times[at]) }))
      .filter(({ other }) => other !== prefix && !running.has(other))
      .sort((a, b) => b.atMs - a.atMs)
    const startOfList = this.prefixOf(`[${JSON.stringify(list)},`).trimEnd()
    let ofList = 0
    for (const { other, atMs } of others) {
      const isOfOtherPeer = !other.startsWith(this.peer.peerId)
      const isTooMany = other.startsWith(startOfList) && ++ofList > otherIndexesMax
      if (isOfOtherPeer || isTooMany || nowMs - atMs > unusedMsMax)
        await records.write({ clearedPrefix: other, records: [[usedMark + other, undefined]] })
    }
  }

  #notifyList(key: Uint8Array, tell: (listener: ListListener, id: string) => void): void {
    const [list, id] = partsOf(key)?.map(part => textOf(part)) ?? []
    if (id === undefined) return
    for (const listener of this.listeners) if (listener.list === list) tell(listener, id)
  }
}

export function storageErrorOf(cause: unknown): StoreError {
  if (isStoreError(cause)) return cause
  const isFull = /QuotaExceeded|No space left/.test(String(cause))
  const message = `An index cannot be stored (${reasonOf(cause)}). It is kept in memory until the next start.`
  return new StoreError(isFull ? 'ERR_QUOTA' : 'ERR_IO', message, { cause })
}
