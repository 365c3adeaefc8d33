/**
 * Checks a LevelDB table, and reads the intact rows of a damaged one (`doc/table_format.md` of
 * LevelDB).
 *
 * With our options, LevelDB verifies no checksum of a table. If a key, the index or the filter is
 * damaged, it misses rows, shows older ones, or aborts the process. So such a table is never given
 * to LevelDB, not even for a repair. Damage within a value does LevelDB no harm, and the row's own
 * checksum detects it on read.
 *
 * A table is a run of *blocks* of sorted entries, then a filter block, an index of the blocks, and
 * a footer. Each block ends with a checksum, which LevelDB stores `masked`. The value of each row
 * also begins with a 4-byte checksum of ours.
 */
import { crc32c, decodeRow } from '../../rows/row-checksum.ts'
import { encodeRow } from '../../rows/row-writing.ts'
import { checkedKeyOf, isRowKey } from '../level-engine.ts'
import { FieldReader, textField } from './level-fields.ts'
import { commitHeaderBytes, masked } from './level-log.ts'

const FOOTER_BYTES = 48
const MAGIC = 0xdb47_7524_8b80_fb57n
/** The trailer after each block has a compression flag and a checksum. */
const TRAILER_BYTES = 5
/** The size of a block's checksum, and of a row's. */
const CHECKSUM_BYTES = 4
/**
 * The tag after each key has one byte, 1 for a put or 0 for a delete, and then the sequence number.
 */
const TAG_BYTES = 8
/**
 * No database makes this many writes, so a sequence number this large or larger is damaged. It is
 * not rescued, because LevelDB would count on from it until it overflows.
 */
const SEQUENCE_MAX = 2n ** 48n

interface Entry {
  readonly key: Buffer
  readonly isPut: boolean
  readonly sequence: bigint
  readonly value: Uint8Array
}

/** True when LevelDB finds every row of the table. */
export function isTableSound(table: Buffer): boolean {
  const blocks = indexedBlocks(table)
  return (
    blocks !== undefined &&
    blocks.others.every(isIntact) &&
    blocks.rows.every(block => isIntact(block) || isOneValueDamaged(block))
  )
}

/**
 * The newest change of each key, if it is intact, as commits for a log. They keep their sequence
 * numbers, and so their order with those of other files.
 */
export function rescueTable(table: Buffer): readonly Buffer[] {
  const commits: Buffer[] = []
  // The entries of one key come newest first. Once one is trusted, or is a delete, the older ones
  // are skipped. A damaged put does not hide them, so an older intact value may be rescued in its
  // place.
  const decidedKeys = new Set<string>()
  for (const block of indexedBlocks(table)?.rows ?? searchedBlocks(table)) {
    const isBlockSound = isIntact(block)
    const starts = isBlockSound ? [0] : restarts(block)
    for (const entry of starts.flatMap(from => entries(block, from))) {
      const text = entry.key.toString('latin1')
      // A put is trusted if its row's checksum matches. A delete has no checksum of its own, so it
      // is trusted only in an intact block.
      const isTrusted = entry.isPut
        ? hasIntactValue(entry)
        : isBlockSound && entry.value.length === 0
      if (isTrusted && entry.sequence < SEQUENCE_MAX && !decidedKeys.has(text))
        commits.push(commitOf(entry))
      if (isTrusted || !entry.isPut) decidedKeys.add(text)
    }
  }
  return commits
}

/**
 * Returns the table's blocks with their trailers, or `undefined` if the footer or the index is
 * damaged. `rows` are the blocks of entries. `others` are the filter blocks, or the block that
 * lists them if that one is damaged.
 */
function indexedBlocks(
  table: Buffer
): { readonly rows: readonly Buffer[]; readonly others: readonly Buffer[] } | undefined {
  if (table.length < FOOTER_BYTES || table.readBigUInt64LE(table.length - 8) !== MAGIC)
    return undefined
  const blockAt = (handle: FieldReader): Buffer => {
    const [offset, size] = handle.numbers(2)
    return table.subarray(offset, offset + size + TRAILER_BYTES)
  }
  // The first byte of the trailer is 0 for a block that is not compressed. This storage never
  // compresses, but another program that has opened the folder may. The blocks that a compressed
  // index lists are not checked.
  const blocksListedIn = (index: Buffer): Buffer[] =>
    index.at(-TRAILER_BYTES) === 0
      ? entries(index, 0).map(({ value }) => blockAt(new FieldReader(value)))
      : []
  const footer = new FieldReader(table.subarray(-FOOTER_BYTES))
  // The footer points to two blocks: the list of the filter blocks, and the list of the row blocks.
  const filters = blockAt(footer)
  const index = blockAt(footer)
  return isIntact(index)
    ? {
        rows: blocksListedIn(index),
        others: isIntact(filters) ? blocksListedIn(filters) : [filters]
      }
    : undefined
}

/**
 * Finds the blocks of a table whose index is lost. A block ends where a zero byte, the flag for no
 * compression, is followed by the checksum of the bytes so far.
 */
function* searchedBlocks(table: Buffer): Generator<Buffer, void, undefined> {
  let start = 0
  let at = 0
  let crc = ~0
  for (
    let zero = table.indexOf(0);
    zero >= 0 && zero + TRAILER_BYTES <= table.length;
    zero = table.indexOf(0, at)
  ) {
    crc = crc32c(table.subarray(at, zero + 1), crc)
    at = zero + 1
    if (masked(crc) !== table.readUInt32LE(at)) continue
    yield table.subarray(start, at + CHECKSUM_BYTES)
    at += CHECKSUM_BYTES
    start = at
    crc = ~0
  }
  yield table.subarray(start)
}

function isIntact(block: Buffer): boolean {
  return (
    block.length >= TRAILER_BYTES &&
    masked(crc32c(block.subarray(0, -CHECKSUM_BYTES), ~0)) ===
      block.readUInt32LE(block.length - CHECKSUM_BYTES)
  )
}

/**
 * True if all damage in the block lies within one row's value. This tries two repairs on copies of
 * the block, and asks whether either makes the block's checksum match:
 *
 * - The row's own checksum was damaged. It is computed again.
 * - The rest of the value was damaged. The right bytes are unknown, but their effect on a checksum
 *   is known. The row's checksum and the block's are both CRC-32C, which is linear. So at the end
 *   of the value, the running CRC of the block is wrong in the same bits in which the row's stored
 *   and computed checksums differ. A CRC XORs the next four bytes into its state, so flipping those
 *   bits in the four bytes after the value cancels the error.
 */
function isOneValueDamaged(block: Buffer): boolean {
  const entry = entries(block, 0).find(
    found => found.isPut && isRowKey(found.key) && !hasIntactValue(found)
  )
  if (entry === undefined || entry.value.length < CHECKSUM_BYTES) return false
  const start = entry.value.byteOffset - block.byteOffset
  const end = start + entry.value.length
  if (end + CHECKSUM_BYTES > block.length) return false
  const checksum = Buffer.from(
    encodeRow(checkedKeyOf(entry.key), entry.value.subarray(CHECKSUM_BYTES))
  ).readInt32BE()
  const withChecksumRepaired = Buffer.from(block)
  const withDamageCancelled = Buffer.from(block)
  withChecksumRepaired.writeInt32BE(checksum, start)
  withDamageCancelled.writeInt32LE(
    block.readInt32LE(end) ^ checksum ^ block.readInt32BE(start),
    end
  )
  return isIntact(withChecksumRepaired) || isIntact(withDamageCancelled)
}

function hasIntactValue({ key, value }: Entry): boolean {
  return decodeRow(checkedKeyOf(key), value) !== undefined
}

/**
 * Restart points: offsets of keys stored in full, where reading can resume after damage. The block
 * lists them after its entries.
 */
function restarts(block: Buffer): readonly number[] {
  const places = new Set([0])
  for (let at = entriesEnd(block); at < block.length - TRAILER_BYTES - 4; at += 4)
    places.add(block.readUInt32LE(at))
  return [...places]
}

/**
 * Where a block's entries end. After them come the restart points and their count, 4 bytes each. If
 * the count is impossible, the whole block is taken for entries.
 */
function entriesEnd(block: Buffer): number {
  const countAt = block.length - TRAILER_BYTES - 4
  const end = countAt < 0 ? -1 : countAt - 4 * block.readUInt32LE(countAt)
  return end < 0 ? block.length : end
}

/**
 * Parses entries from `from` until one is invalid. Each key shares a prefix with the previous one.
 */
function entries(block: Buffer, from: number): readonly Entry[] {
  const found: Entry[] = []
  const fields = new FieldReader(block.subarray(from, entriesEnd(block)))
  let keyWithTag = Buffer.alloc(0)
  while (!fields.isAtEnd) {
    const [sharedBytes, unsharedBytes, valueBytes] = fields.numbers(3)
    if (sharedBytes > keyWithTag.length) break
    keyWithTag = Buffer.concat([keyWithTag.subarray(0, sharedBytes), fields.bytes(unsharedBytes)])
    const value = fields.bytes(valueBytes)
    if (fields.isCut || keyWithTag.length <= TAG_BYTES) break
    const sequence = keyWithTag.readBigUInt64LE(keyWithTag.length - TAG_BYTES) >> 8n
    found.push({
      key: keyWithTag.subarray(0, -TAG_BYTES),
      isPut: keyWithTag.at(-TAG_BYTES) !== 0,
      sequence,
      value
    })
  }
  return found
}

/** Encodes one entry as a commit for a log (`db/write_batch.cc` of LevelDB). */
function commitOf({ key, isPut, sequence, value }: Entry): Buffer {
  const header = Buffer.alloc(commitHeaderBytes)
  header.writeBigUInt64LE(sequence)
  // After the 8 bytes of the sequence number comes the count of changes, which is 1.
  header.writeUInt32LE(1, 8)
  return Buffer.concat([
    header,
    Buffer.of(isPut ? 1 : 0),
    ...(isPut ? [key, value] : [key]).map(textField)
  ])
}
