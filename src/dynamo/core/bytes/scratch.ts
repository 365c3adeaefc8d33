/**
 * A buffer pool, for bytes that are needed only for a moment.
 *
 * V8 answers every few dozen megabytes of new buffers with a full garbage collection, however
 * briefly they live. So a copy of a large value costs ten times as much in a new buffer as in a
 * used one.
 */
import { pooledCopy } from './pooled-bytes.ts'
import { Writer } from './codec.ts'
import { scratchBuffersMax, scratchBytesMax } from '../limits.ts'

const idle: Writer[] = []

/** An empty writer. Returning it to the pool is optional: otherwise it is garbage-collected. */
export function borrowWriter(): Writer {
  return idle.pop() ?? new Writer()
}

/** No view of the writer's bytes may be used after this. */
export function giveBack(writer: Writer): void {
  if (idle.length >= scratchBuffersMax || writer.capacity > scratchBytesMax) return
  writer.reset()
  idle.push(writer)
}

/**
 * Copies what a borrowed writer holds, and returns the writer to the pool. A small copy shares its
 * buffer with other small arrays (`pooled-bytes.ts`), so it must not be handed to a user.
 */
export function finishBorrowed(writer: Writer): Uint8Array {
  const bytes = pooledCopy(writer.view())
  giveBack(writer)
  return bytes
}
