/**
 * Loop detection for hooks, the triggers that run after a write, across derived lists, which are
 * materialized views. A write has a *depth*, like a hop count: the number of hooks in a row that
 * have led to it. At `hookDepthMax` no further hook runs.
 *
 * Say that a hook on the derived list `totals` writes to its source `orders`. That changes a row of
 * `totals`, which calls the hook again. To end this loop, the row must inherit the depth of the
 * write to `orders`. Another back end may compute the row, so the depth is stored: a short-lived
 * record is committed with that write, under the write's dot. A *dot* is the unique id of a write.
 */
import { formatDot } from '../../dynamo/core/versions/dot.ts'
import type { CompanionWrite, AcceptedWrite } from '../../dynamo/core/write-check.ts'
import { utf8 } from '../../store/support/text.ts'
import { tracedName } from '../keys/hooked-names.ts'
import { reservedKeys } from '../keys/reserved-keys.ts'
import { digestOf } from './digest.ts'
import { hasCode } from './lifetime.ts'
import type { Reads } from './reads.ts'
import type { DerivedList } from './types.ts'

type EntryKey = readonly [list: string, id: string]

const keepMs = 3_600_000

const recordKey = (entry: EntryKey, dot: string): string =>
  `${reservedKeys.derived}depth:${digestOf([entry, dot])}`

/** The `tracedName` of each derived list with a hook, and of all that it is derived from. */
export function tracedNames(
  derived: ReadonlyMap<string, DerivedList>,
  hooked: Iterable<string>
): readonly string[] {
  const traced = new Set([...hooked].filter(name => derived.has(name)))
  for (const name of traced) traced.add(derived.get(name)?.from ?? name)
  return [...traced].map(tracedName)
}

/** The record that stores the depth of `write`. It is committed together with that write. */
export function depthRecord(entry: EntryKey, write: AcceptedWrite, depth: number): CompanionWrite {
  return {
    key: utf8(recordKey(entry, formatDot(write.written.dot))),
    value: utf8(String(depth)),
    expiresAtMs: Math.floor(write.wallMs) + keepMs
  }
}

/** How many hooks in a row have led to the present value of an entry. */
export async function hookDepthOf(reads: Reads, entry: EntryKey): Promise<number> {
  const { siblings } = await reads.record(entry).catch((error: unknown) => {
    // The caller derives `entry` from a row's id. If somebody else has put that row into the
    // derived list, its id may not make a valid key.
    if (hasCode(error, /^ERR_KEY_/)) return { siblings: [] }
    throw error
  })
  const records = await Promise.all(siblings.map(({ dot }) => reads.record(recordKey(entry, dot))))
  return Math.max(0, ...records.map(({ texts }) => Number(texts[0]) || 0))
}
