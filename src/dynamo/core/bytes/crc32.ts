/**
 * Cyclic redundancy checks of 32 bits, which detect accidental corruption. They are no protection
 * against forgery.
 */

const ieee = rawCrc(0xedb88320)

/** CRC-32 (IEEE 802.3, as in zip and PNG) of `bytes`, as an unsigned 32-bit integer. */
export function crc32(bytes: Uint8Array): number {
  return ~ieee(bytes, ~0) >>> 0
}

/**
 * Returns a function that computes the CRC for `polynomial`, which is given with its bits reversed.
 * That function leaves the initial and the final complement to its caller.
 *
 * The function takes eight bytes in a round, and has a table for each of the eight ("slicing-by-8",
 * Kounavis and Berry 2005). That is nearly three times as fast as byte by byte, and saves a tenth
 * of the time of a large put.
 */
export function rawCrc(polynomial: number): (bytes: Uint8Array, initial: number) => number {
  const tables = new Int32Array(8 * 256)
  for (let byte = 0; byte < 256; byte++) {
    let rest = byte
    for (let bit = 0; bit < 8; bit++) rest = (rest >>> 1) ^ (rest & 1 ? polynomial : 0)
    tables[byte] = rest
  }
  // Each further table continues the one before it by a zero byte.
  for (let at = 256; at < tables.length; at++) {
    const rest = tables[at - 256] as number
    tables[at] = lookUp(tables, 0, rest) ^ (rest >>> 8)
  }
  return (bytes, initial) => continued(tables, bytes, initial)
}

function continued(tables: Int32Array, bytes: Uint8Array, initial: number): number {
  let crc = initial
  let at = 0
  for (; at + 8 <= bytes.length; at += 8)
    crc =
      lookUp(tables, 7, crc ^ (bytes[at] as number)) ^
      lookUp(tables, 6, (crc >>> 8) ^ (bytes[at + 1] as number)) ^
      lookUp(tables, 5, (crc >>> 16) ^ (bytes[at + 2] as number)) ^
      lookUp(tables, 4, (crc >>> 24) ^ (bytes[at + 3] as number)) ^
      lookUp(tables, 3, bytes[at + 4] as number) ^
      lookUp(tables, 2, bytes[at + 5] as number) ^
      lookUp(tables, 1, bytes[at + 6] as number) ^
      lookUp(tables, 0, bytes[at + 7] as number)
  for (; at < bytes.length; at++) crc = lookUp(tables, 0, crc ^ (bytes[at] as number)) ^ (crc >>> 8)
  return crc
}

function lookUp(tables: Int32Array, table: number, byte: number): number {
  return tables[table * 256 + (byte & 0xff)] as number
}
