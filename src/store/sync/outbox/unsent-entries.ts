/** The entries that are on their way to a server, for those who wait for them. */
import type { Entries } from './entries.ts'
import type { OutboxEntry } from './entry.ts'

export function unsentOf({ at }: Entries): readonly OutboxEntry[] {
  return [...at.waiting.entries.values(), ...at.held.entries.values()]
}

export function isUnsent(entries: Entries, entry: OutboxEntry): boolean {
  return (entry.stage === 'waiting' || entry.stage === 'held') && entries.contains(entry)
}

/**
 * Returns a check that those awaited writes which are unsent now are on a server or refused, in
 * whatever version, or else `isExcused` at the time of the check.
 */
export function checkOfSent(
  entries: Entries,
  isAwaited: (entry: OutboxEntry) => boolean,
  isExcused: (entry: OutboxEntry) => boolean = () => false
): () => boolean {
  const awaited = unsentOf(entries).filter(isAwaited)
  const isSent = (entry: OutboxEntry): boolean => !isUnsent(entries, latestOf(entry))
  return () => {
    while (awaited.length > 0 && isSent(awaited.at(-1) as OutboxEntry)) awaited.pop()
    return awaited.findLast(entry => !isSent(entry) && !isExcused(latestOf(entry))) === undefined
  }
}

function latestOf(entry: OutboxEntry): OutboxEntry {
  let latest = entry
  while (latest.replacement !== undefined) latest = latest.replacement
  // An entry that waits through a day of typing must not keep each of its versions in memory.
  if (latest !== entry) entry.replacement = latest
  return latest
}
