/**
 * Decodes what `writeSeen` has written (`record-codec.ts`). This file is apart from that one,
 * because a page seals contexts before its first draw, and opens none until its engine has loaded.
 */
import type { Reader } from '../bytes/codec.ts'
import { frameBytesMax, seenWritesMax } from '../limits.ts'
import type { CausalContext } from './causal-context.ts'
import { readContext } from './context-codec.ts'
import { malformed, namedWrites, readSuperseded } from './record-codec.ts'
import type { Seen, SupersededWrite } from './record.ts'

const REPEATED_WRITES = [2] as const

/** Reads what a caller has seen to the end of its message. */
export function readSeen(reader: Reader): Seen {
  let context: CausalContext | undefined
  const writes: SupersededWrite[] = []
  for (
    let field = reader.field(REPEATED_WRITES);
    field !== 0;
    field = reader.field(REPEATED_WRITES)
  ) {
    if (field === 1) context = readContext(reader.message(frameBytesMax))
    else if (field === 2) writes.push(readSuperseded(reader))
    else reader.unknown(field)
  }
  if (context === undefined) throw malformed('what was seen lacks its context')
  return { context, writes: namedWrites(writes, seenWritesMax) }
}
