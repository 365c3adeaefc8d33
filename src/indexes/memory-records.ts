/**
 * Implements `IndexRecords`, the key-value store that holds an index, in memory. It serves a peer
 * without a disk, an index whose disk has failed, and an encrypted collection, whose index keys
 * must not reach the disk as plain text.
 */
import type { IndexRecords } from '../store/extension/index-records.ts'

export function memoryRecords(): IndexRecords {
  const all = new Map<string, unknown>()
  const keysOf = (prefix: string): string[] => [...all.keys()].filter(key => key.startsWith(prefix))
  return {
    read: async keys => keys.map(key => all.get(key)),
    keys: async prefix => keysOf(prefix),
    write: async ({ expected, clearedPrefix, records }) => {
      // A compare-and-swap: `expected` is a key, and the value that this key must still have.
      if (expected !== undefined && all.get(expected[0]) !== expected[1]) return false
      if (clearedPrefix !== undefined) for (const key of keysOf(clearedPrefix)) all.delete(key)
      for (const [key, value] of records)
        if (value === undefined) all.delete(key)
        else all.set(key, value)
      return true
    },
    close: async () => all.clear()
  }
}
