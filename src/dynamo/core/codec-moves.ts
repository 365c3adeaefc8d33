/**
 * What a forwarding address records of the moves of a codec's value (`move-traces.ts`).
 *
 * A data type's value has its own history, by which two copies are known to be one entry. A codec's
 * value is opaque. So its address names the writes that each move has made, by their request ids.
 * The address is a JSON array of places, and these records follow the places in that array.
 */
import { isCount, listOf, objectOf, optional, parsed, textUpTo } from './json-shapes.ts'
import { codecMovesMax } from './limits.ts'
import { isEntryPath, type EntryPath } from './move-traces.ts'

export interface CodecMove {
  readonly to: EntryPath
  /** The wall time of the move. It is never before that of the values that were moved. */
  readonly atMs: number
  /** The values that the move has deleted at its source. */
  readonly took: readonly string[]
  /** The delete at the source. */
  readonly tombstone: string
  /** The write at the destination. A repair makes none if the value is there already. */
  readonly put?: string | undefined
  /** The hybrid time of the latest value in `took`. It is absent if the move has changed the value. */
  readonly takenTime?: number | undefined
  /** Only for a repair: a value at the destination that is known to be of the same entry. */
  readonly joins?: string | undefined
  /** True if the move has left values at its source, as a repair does with those of other entries. */
  readonly leavesValues?: true | undefined
}

const isRequest = textUpTo(32)
const isCodecMove = objectOf<CodecMove>({
  to: isEntryPath,
  atMs: isCount,
  took: listOf(isRequest),
  tombstone: isRequest,
  put: optional(isRequest),
  takenTime: optional((time): time is number => typeof time === 'number'),
  joins: optional(isRequest),
  leavesValues: optional((flag): flag is true => flag === true)
})

/**
 * Reads the siblings of a forwarding address. Returns its latest moves, and skips what is malformed.
 * A move that writes a new address passes itself as `first`.
 */
export function codecMovesIn(
  siblings: readonly { readonly text: string | undefined }[],
  ...first: readonly CodecMove[]
): readonly CodecMove[] {
  const stored = siblings
    .flatMap(({ text }): readonly unknown[] => parsed(text, Array.isArray) ?? [])
    .filter(isCodecMove)
    .toSorted((a, b) => b.atMs - a.atMs)
  const distinct = new Map([...first, ...stored].map(move => [move.tombstone, move]))
  return [...distinct.values()].slice(0, codecMovesMax)
}
