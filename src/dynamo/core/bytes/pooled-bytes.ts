/** A slab allocator: small arrays of bytes share one buffer. */

const slabBytes = 4096
let slab = new ArrayBuffer(0)
let slabUsed = 0

/**
 * Bytes that may share their buffer with others, and keep those 4 KiB alive. Not for bytes that
 * callers get. A buffer of its own is allocated outside the heap, which costs more than to decode a
 * small message.
 */
export function pooledBytes(length: number): Uint8Array {
  if (length > slabBytes / 4) return new Uint8Array(length)
  if (slabUsed + length > slab.byteLength) {
    slab = new ArrayBuffer(slabBytes)
    slabUsed = 0
  }
  slabUsed += length
  return new Uint8Array(slab, slabUsed - length, length)
}

/** A copy in {@link pooledBytes}. */
export function pooledCopy(bytes: Uint8Array): Uint8Array {
  const copy = pooledBytes(bytes.length)
  copy.set(bytes)
  return copy
}
