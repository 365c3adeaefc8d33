/**
 * A buffer pool, for bytes that are needed only for a moment.
 *
 * V8 runs a full garbage collection each time a few dozen megabytes of new buffers have been
 * allocated, however briefly they live. So copying a large value into a new buffer costs ten times
 * as much as copying it into a used one.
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
 * Copies what a borrowed writer holds, and returns the writer to the pool. The copy must not be
 * handed to a user: a small one shares its buffer with unrelated arrays (`pooled-bytes.ts`), and
 * keeps that whole buffer alive.
 */
export function finishBorrowed(writer: Writer): Uint8Array {
  const bytes = pooledCopy(writer.view())
  giveBack(writer)
  return bytes
}
