/**
 * Ranks keys for `dynamesh top`, in three ways: by their number of requests, by their size, and by
 * their conflicts. Several owners report on the same key, so their figures are merged before they
 * are ranked. `leaders` merges them and keeps the top keys, and `ranked` sorts those.
 */
import { compareBytes, toMapKey } from '../../core/bytes/bytes.ts'
import { topKeysMax } from '../../core/limits.ts'
import { listNameOf, prefixName } from '../../core/ring/two-part-key.ts'
import type { KeyStats } from '../wire/messages.ts'

export type Rankings = Record<'hottest' | 'largest' | 'conflicting', readonly KeyStats[]>

/** Returns the first `limit` keys of each ranking. A key whose score is 0 is left out of it. */
export function ranked(all: readonly KeyStats[], limit: number): Rankings {
  const by = (score: (stats: KeyStats) => number): readonly KeyStats[] =>
    all
      .filter(stats => score(stats) > 0)
      .sort((a, b) => score(b) - score(a) || compareBytes(a.key, b.key))
      .slice(0, limit)
  return {
    hottest: by(({ reads, writes }) => reads + writes),
    largest: by(({ bytes }) => bytes),
    // `siblings` is how many concurrent values the key has now. `conflicts` is how many writes a
    // minute have lately left it with more than one.
    conflicting: by(({ siblings, conflicts }) => Math.max(siblings - 1, 0) + conflicts)
  }
}

/**
 * Merges the figures that different peers report for each key, and keeps the keys that are among
 * the first `limit` of some ranking.
 *
 * If Ada and Ben each report 5 writes and 7 reads of a key, it has had 10 writes and 7 reads. A
 * write is counted only by its one coordinator, whereas a read goes to all owners.
 */
export function leaders(all: readonly KeyStats[], limit: number = topKeysMax): readonly KeyStats[] {
  const byKey = new Map<string, KeyStats>()
  for (const stats of all) {
    const name = toMapKey(stats.key)
    const known = byKey.get(name)
    byKey.set(name, known === undefined ? stats : merged(known, stats))
  }
  return [...new Set(Object.values(ranked([...byKey.values()], limit)).flat())]
}

/**
 * Requests are counted both for an item's key and for its list as a whole. This leaves out a list
 * whose reads and writes equal those of one of its items. If all requests to `tasks` are for
 * `['tasks', '7']`, a line for the list would only repeat that item's line.
 */
export function withoutRepeatedLists(all: readonly KeyStats[]): readonly KeyStats[] {
  const ofItems = new Set<string>()
  for (const { key, reads, writes } of all) {
    const list = listNameOf(toMapKey(key))
    if (list !== undefined) ofItems.add([reads, writes, prefixName(list)].join())
  }
  return all.filter(({ key, reads, writes }) => !ofItems.has([reads, writes, toMapKey(key)].join()))
}

function merged(a: KeyStats, b: KeyStats): KeyStats {
  return {
    key: a.key,
    reads: Math.max(a.reads, b.reads),
    writes: a.writes + b.writes,
    conflicts: a.conflicts + b.conflicts,
    bytes: Math.max(a.bytes, b.bytes),
    siblings: Math.max(a.siblings, b.siblings)
  }
}
