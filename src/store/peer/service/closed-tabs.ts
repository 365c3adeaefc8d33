/**
 * Sends the writes that closed tabs have left. That is needed where each tab has a peer and a
 * database of its own, as with the option `tabs: 'each'`. Such a tab holds a lock on that database
 * while it is open.
 *
 * Say that Ada writes offline and closes the tab. Her writes wait in its database, which no tab may
 * ever open again. So the next tab that is connected hands them off. It runs a second peer on that
 * database, which owns no keys and stops once the owners have all writes.
 *
 * A sign-out (`peer.forget`) must leave none of these databases behind. So it runs the peers of all
 * closed tabs, and deletes their data together with this tab's.
 */
import { isStoreError } from '../../../dynamo/core/errors.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Storage } from '../../../dynamo/ports/storage.ts'
import { prefixes } from '../../../dynamo/protocol/machine/storage-layout.ts'
import type { PeerOptions } from '../../api/options.ts'
import { pause } from '../../support/pause.ts'
import type { LeftBehind } from '../../sync/device/forget.ts'
import { someRows } from '../../engine/disk/storage-state.ts'
import { refusalReasons, type RefusalReason } from '../../sync/outbox/entry-state.ts'
import { hasUnsentEntries } from '../../sync/outbox/stored-overlay.ts'
import type { OtherTabs } from '../../engine/runtime/platform.ts'
import type { Lifecycle } from './lifecycle.ts'

/** Polling interval for a connection and for the end of the handoff. */
const pollEveryMs = 500
/** Timeout for handing off one tab's writes. The rest waits for the next tab that opens. */
const timeoutMs = 60_000
/**
 * How long a sign-out waits for the lock of another tab's database. A tab that has just been closed
 * holds its lock a little longer, and a sign-out must not take it for an open tab.
 */
const closingMs = 1000

/** Starts a peer with this tab's options, except for those in `more`. */
type Start = (
  more: Pick<PeerOptions, 'storage' | 'storageBytesMax' | 'weight'>
) => Promise<Lifecycle>

export class ClosedTabs {
  readonly #tabs: OtherTabs
  readonly #start: Start
  /** Aborting it ends the sending in the background. */
  #sending = new AbortController()
  /**
   * Resolves when the latest handoff has ended. Until then it may have a closed tab's storage open.
   */
  #handoff: Promise<void> | undefined

  constructor(tabs: OtherTabs, start: Start) {
    this.#tabs = tabs
    this.#start = start
  }

  /**
   * Sends the pending writes of closed tabs in the background, once `peer` is connected and until
   * it stops.
   */
  send(peer: Lifecycle): void {
    this.#sending = new AbortController()
    const { signal } = this.#sending
    // Where it fails, the next tab tries again.
    this.#send(peer, () => !peer.isStopped && !signal.aborted).catch(() => undefined)
  }

  /**
   * For a sign-out: runs each closed tab's peer while `use` lasts, as if the tab had been opened
   * again. `use` gets those peers, and the storages on which no peer could start.
   */
  async reopened<Result>(
    peer: Lifecycle,
    use: (left: LeftBehind) => Promise<Result>
  ): Promise<Result> {
    this.#sending.abort()
    await this.#handoff
    const started: Lifecycle[] = []
    const storages: Storage[] = []
    // This counts the storages on which no peer starts, and that may have unsent writes.
    let inDoubt = 0
    const reopen = async (storage: Storage): Promise<void> => {
      try {
        started.push(await this.#startExtraPeer(peer, { storage }))
      } catch (error) {
        if (isInUse(error)) return
        // The peer may fail to start because the storage has another ticket or cluster, or because
        // the disk is full. The sign-out must delete the storage all the same, so it gets it
        // without a peer.
        await storage.open()
        storages.push(storage)
        if (await hasUnsentWrites(storage, refusalReasons)) inDoubt += 1
      }
    }
    const failed = (error: unknown): void => {
      if (!isInUse(error)) inDoubt += 1
    }
    try {
      await Promise.all(
        (await this.#otherStorages(peer, closingMs)).map(storage => reopen(storage).catch(failed))
      )
      return await use({ peers: started.map(each => each.forgetting()), storages, inDoubt })
    } finally {
      await Promise.allSettled([
        ...started.map(each => each.stop()),
        ...storages.map(storage => storage.close())
      ])
      if (!peer.isStopped) this.send(peer)
    }
  }

  async #send(peer: Lifecycle, mayGoOn: () => boolean): Promise<void> {
    if ((await this.#otherStorages(peer)).length === 0) return
    while (mayGoOn() && peer.run.network.connections().length === 0)
      await pause(this.#tabs.clock, pollEveryMs)
    for (const storage of await this.#otherStorages(peer)) {
      if (!mayGoOn()) return
      // The storage may be in use or unreadable. The next tab that opens it sends its writes.
      this.#handoff = this.#handOff(peer, storage, mayGoOn).catch(() => undefined)
      await this.#handoff
    }
  }

  async #handOff(peer: Lifecycle, storage: Storage, mayGoOn: () => boolean): Promise<void> {
    await storage.open()
    try {
      // A write that the owners have refused for want of a grant counts as unsent, because this
      // device's next ticket may have that grant.
      if (!(await hasUnsentWrites(storage, ['forbidden']))) return
    } finally {
      await storage.close()
    }
    const extraPeer = await this.#startExtraPeer(peer, { storage, weight: 0 })
    await sendAll(extraPeer, storage, mayGoOn, this.#tabs.clock)
  }

  async #otherStorages({ run }: Lifecycle, lockWaitMs = 0): Promise<readonly Storage[]> {
    return (await this.#tabs.storages(lockWaitMs)).filter(
      storage => storage.status().location !== run.storage.status().location
    )
  }

  /**
   * Starts a peer on a closed tab's storage. It gets the addresses that the app has given to
   * `join()`, and its network is cut if that of this tab's own peer is.
   */
  async #startExtraPeer(
    peer: Lifecycle,
    more: Pick<PeerOptions, 'storage' | 'weight'>
  ): Promise<Lifecycle> {
    // The storage has its limit already.
    const other = await this.#start({ ...more, storageBytesMax: undefined })
    const { added } = peer.run.connectivity
    if (added.length > 0) other.run.connectivity.join(added)
    if (peer.status().networkCut) other.cutNetwork(true)
    return other
  }
}

function isInUse(error: unknown): boolean {
  return isStoreError(error) && error.code === 'ERR_STORE_LOCKED'
}

/**
 * True if the storage has writes to hand off: entries of its outbox, hints, or writes made before
 * the tab met any peer. A write that the owners have refused counts only if its reason is in
 * `refused`.
 */
async function hasUnsentWrites(
  storage: Storage,
  refused: readonly RefusalReason[]
): Promise<boolean> {
  if (await hasUnsentEntries(storage, refused)) return true
  if ((await someRows(storage, prefixes.hint)) > 0) return true
  const hasRecords = (await someRows(storage, prefixes.row)) > 0
  // A tab that has never met a peer knows only one member, itself.
  return hasRecords && (await someRows(storage, prefixes.member)) < 2
}

/**
 * Waits until the peer has handed off all writes, and stops it. This peer owns no keys, so it
 * deletes each copy as soon as the owners have it. The handoff is therefore done when the storage
 * has no record and no unsent entry left. The storage is asked directly, because a busy peer
 * updates its own count of keys late.
 */
async function sendAll(
  peer: Lifecycle,
  storage: Storage,
  mayGoOn: () => boolean,
  clock: Clock
): Promise<void> {
  const untilMs = clock.monotonicMs() + timeoutMs
  const hasWrites = async (): Promise<boolean> =>
    (await someRows(storage, prefixes.row)) > 0 || hasUnsentEntries(storage)
  try {
    // The peer has just started, and may be putting refused writes back into its queue of unsent
    // ones. Without this pause, the storage could look finished before that.
    await pause(clock, pollEveryMs)
    while (mayGoOn() && clock.monotonicMs() < untilMs && (await hasWrites()))
      await pause(clock, pollEveryMs)
  } finally {
    await peer.stop()
  }
}
