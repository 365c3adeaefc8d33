/**
 * Lets a caller wait until outbox entries have reached a server. An entry is *unsent* while it is
 * `waiting` (no peer has acknowledged it) or `held` (only other devices have), and while it is being
 * redirected to its entry's new key (`moved-writes.ts`).
 */
import type { Entries } from './entries.ts'
import type { OutboxEntry } from './entry.ts'

export function unsentOf({ at }: Entries): readonly OutboxEntry[] {
  return [at.waiting, at.held, at.redirected].flatMap(({ entries }) => [...entries.values()])
}

export function isUnsent(entries: Entries, entry: OutboxEntry): boolean {
  const { stage, isRedirected } = entry
  return (stage === 'waiting' || stage === 'held' || isRedirected) && entries.contains(entry)
}

/**
 * Selects the entries that are unsent now and `isAwaited`, and returns a check to poll. The check
 * is true once each of them is on a server or is refused. If a later write has replaced an entry
 * (`coalescing.ts`), that write counts instead.
 *
 * Each poll skips the entries for which `isExcused` is true at that moment. A caller uses that to
 * leave out the writes that may in turn be waiting for the caller.
 */
export function checkOfSent(
  entries: Entries,
  isAwaited: (entry: OutboxEntry) => boolean,
  isExcused: (entry: OutboxEntry) => boolean = () => false
): () => boolean {
  const awaited = unsentOf(entries).filter(isAwaited)
  const isSent = (entry: OutboxEntry): boolean => !isUnsent(entries, latestOf(entry))
  return () => {
    // Sent entries are dropped from the end, so that the next poll need not look at them again. An
    // excused entry stays, because its excuse may end.
    while (awaited.length > 0 && isSent(awaited.at(-1) as OutboxEntry)) awaited.pop()
    return awaited.findLast(entry => !isSent(entry) && !isExcused(latestOf(entry))) === undefined
  }
}

function latestOf(entry: OutboxEntry): OutboxEntry {
  let latest = entry
  while (latest.replacement !== undefined) latest = latest.replacement
  // Links the entry straight to its latest replacement. Otherwise an entry that waits through a day
  // of typing would keep the whole chain of its replacements in memory.
  if (latest !== entry) entry.replacement = latest
  return latest
}
