/**
 * Tells the format of a storage's rows, and has them migrated if it is an earlier one. For current data that costs no more than a few keys
 * in a read that a start makes anyway: the code of the migration is not loaded.
 */
import { Reader } from '../../core/codec.ts'
import { storedFormat, unknownFormatError } from '../../core/stored-format.ts'
import type { Storage } from '../../ports/storage.ts'
import { decodeNumber, firstFormatSpareKey, formatKey, metaKey, prefixes, spareKey } from '../../protocol/machine/storage-layout.ts'
import { intactRows } from './intact-rows.ts'
import type { MigrationOptions } from './migration/migration.ts'
import { rowMigration } from './row-migration.ts'

/** The rows by which {@link formatOf} decides, in the order in which it takes them. */
export const formatKeys: readonly Uint8Array[] = [
  formatKey,
  firstFormatSpareKey('seed'),
  firstFormatSpareKey('cluster'),
  metaKey('seed'),
  spareKey('seed')
]

/**
 * Formats 1 and 2 do not store their number. The first is known by its spare rows, which a later release leaves alone until it migrates.
 *
 * @throws `ERR_STORE_VERSION` for a later format
 */
export async function formatOf(storage: Storage, rows: readonly (Uint8Array | 'damaged' | undefined)[]): Promise<number> {
  const [number, firstSeed, firstCluster, ...seeds] = rows
  const { location, recovered } = storage.status()
  if (number !== undefined) {
    const format = number === 'damaged' ? undefined : decodeNumber(number)
    if (format === undefined || format > storedFormat) throw unknownFormatError(location, format)
    return format
  }
  if (firstSeed !== undefined || firstCluster !== undefined) return 1
  const hasLostMetaRows = recovered > 0 && seeds.every(seed => seed === undefined)
  if (hasLostMetaRows && (await beginsWithFirstFormat(storage))) return 1
  return 2
}

/** Brings the rows of an open storage from `format` to the current one. */
export async function migrateFrom(format: number, storage: Storage, options: MigrationOptions): Promise<void> {
  if (format === storedFormat) return
  const { migrate } = await rowMigration.load(storage.status().location)
  await migrate(storage, format, options)
}

/** In the first format a replica row has its record in field 2, right after the epoch. Later that field is a number. */
async function beginsWithFirstFormat(storage: Storage): Promise<boolean> {
  for await (const { value } of intactRows(storage, { prefix: prefixes.row, limit: 1 }, () => undefined)) {
    const reader = new Reader(value)
    const [, , tag] = [reader.varint(), reader.varint(), reader.varint()]
    return tag === RECORD_IN_FIELD_2
  }
  return false
}

const RECORD_IN_FIELD_2 = 0x12
