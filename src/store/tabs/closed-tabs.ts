/**
 * A tab's offline writes wait in its database. If the tab closes and no other tab reuses the database, the next connected tab hands them
 * off. It runs a second peer on that database, which owns nothing and stops once the owners have all writes.
 */
import type { Clock } from '../../ports/clock.ts'
import type { Storage } from '../../ports/storage.ts'
import { prefixes } from '../../protocol/machine/storage-layout.ts'
import type { Peer } from '../api/peer.ts'
import { someRows } from '../disk/storage-state.ts'
import { hasUnsentEntries } from '../outbox/stored-overlay.ts'
import { pause } from '../runtime/wait.ts'

/** Polling interval for a connection and for the end of the handoff. */
const lookEveryMs = 500
/** Timeout for handing off one tab's writes. The rest waits for the next tab that opens. */
const timeoutMs = 60_000

export interface ClosedTabs {
  readonly clock: Clock
  /** The storages of all tabs. One that is in use fails to open. */
  storages(): AsyncIterable<Storage>
  /** Starts a peer that owns nothing on `storage`. */
  start(storage: Storage): Promise<Pick<Peer, 'stop'>>
}

/** Sends the pending writes in the storages of closed tabs, once `peer` is connected and until it stops. */
export async function sendForClosedTabs(peer: Pick<Peer, 'status'>, tabs: ClosedTabs): Promise<void> {
  const isRunning = (): boolean => peer.status().state !== 'stopped'
  const isConnected = (): boolean => peer.status().connections.length > 0
  while (isRunning() && !isConnected()) await pause(tabs.clock, lookEveryMs)
  for await (const storage of tabs.storages()) {
    if (!isRunning()) return
    try {
      if (await isOwing(storage)) await sendAll(await tabs.start(storage), storage, isRunning, tabs.clock)
    } catch {
      // The storage is in use or unreadable. The next tab that opens it sends its writes.
    }
  }
}

/** True if the storage has writes to hand off: entries of its outbox, hints, or writes made before the tab met any peer. */
async function isOwing(storage: Storage): Promise<boolean> {
  await storage.open()
  try {
    if ((await hasUnsentEntries(storage, true)) || (await someRows(storage, prefixes.hint)) > 0) return true
    return (await someRows(storage, prefixes.row)) > 0 && (await someRows(storage, prefixes.member)) < 2
  } finally {
    await storage.close()
  }
}

/** A peer that owns nothing holds a copy until the owners have it. Check the disk, because a busy peer counts its keys only later. */
async function sendAll(peer: Pick<Peer, 'stop'>, storage: Storage, mayGoOn: () => boolean, clock: Clock): Promise<void> {
  const untilMs = clock.monotonicMs() + timeoutMs
  const hasWrites = async (): Promise<boolean> => (await someRows(storage, prefixes.row)) > 0 || hasUnsentEntries(storage)
  try {
    // The peer may just be taking refused entries up again.
    await pause(clock, lookEveryMs)
    while (mayGoOn() && clock.monotonicMs() < untilMs && (await hasWrites())) await pause(clock, lookEveryMs)
  } finally {
    await peer.stop()
  }
}
