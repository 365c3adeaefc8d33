/**
 * Carries the count of hooks in a row through a derived list, so that the limit also ends a cycle of
 * hook, source, row and hook. Any back end may write the row, so the count is stored: the commit of a
 * write that a hook has caused gets a short-lived record, under the write's dot.
 */
import { formatDot } from '../../dynamo/core/versions/dot.ts'
import type { CompanionWrite, TakenWrite } from '../../dynamo/core/write-check.ts'
import { utf8 } from '../../store/support/text.ts'
import { reservedKeys } from '../keys/reserved-keys.ts'
import { digestOf } from './digest.ts'
import { hasCode } from './lifetime.ts'
import type { Reads } from './reads.ts'
import type { DerivedList } from './types.ts'

type EntryKey = readonly [list: string, id: string]

const keepMs = 3_600_000

const recordKey = (entry: EntryKey, dot: string): string =>
  `${reservedKeys.derived}depth:${digestOf([entry, dot])}`

/** Stands among the names of the hooked collections, for one whose writes get such records. */
export const tracedName = (collection: string): string => `${collection}:depth`

/** The `tracedName` of each derived list with a hook, and of all that it is derived from. */
export function tracedNames(
  derived: ReadonlyMap<string, DerivedList>,
  hooked: Iterable<string>
): readonly string[] {
  const traced = new Set([...hooked].filter(name => derived.has(name)))
  for (const name of traced) traced.add(derived.get(name)?.from ?? name)
  return [...traced].map(tracedName)
}

export function depthRecord(entry: EntryKey, write: TakenWrite, depth: number): CompanionWrite {
  return {
    key: utf8(recordKey(entry, formatDot(write.written.dot))),
    value: utf8(String(depth)),
    expiresAtMs: Math.floor(write.wallMs) + keepMs
  }
}

/** How many hooks in a row have led to the present value of an entry. */
export async function hookDepthOf(reads: Reads, entry: EntryKey): Promise<number> {
  const { siblings } = await reads.record(entry).catch((error: unknown) => {
    // The id of a stray row may name no possible source.
    if (hasCode(error, /^ERR_KEY_/)) return { siblings: [] }
    throw error
  })
  const records = await Promise.all(siblings.map(({ dot }) => reads.record(recordKey(entry, dot))))
  return Math.max(0, ...records.map(({ texts }) => Number(texts[0]) || 0))
}
