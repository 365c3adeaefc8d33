/**
 * Detects the format of a storage's rows, and migrates them if it is an earlier one. For a storage
 * in the current format this is cheap: `formatKeys` are added to a read that every start makes
 * anyway, and the code of the migration is never loaded.
 */
import { Reader } from '../../../dynamo/core/bytes/codec.ts'
import {
  storedFormat,
  unconvertedFormat,
  unknownFormatError
} from '../../../dynamo/core/stored-format.ts'
import type { Storage } from '../../../dynamo/ports/storage.ts'
import {
  firstFormatSpareKey,
  formatKey,
  spareKey
} from '../../../dynamo/protocol/machine/meta-rows.ts'
import {
  decodeNumber,
  encodeNumber,
  metaKey,
  prefixes
} from '../../../dynamo/protocol/machine/storage-layout.ts'
import { dropEditRows } from './earlier-releases/edit-rows.ts'
import { intactRows } from './intact-rows.ts'
import type { MigrationOptions } from './earlier-releases/migration/migration.ts'
import { rowMigration } from './earlier-releases/row-migration.ts'

/** The rows by which {@link formatOf} decides, in the order in which it takes them. */
export const formatKeys: readonly Uint8Array[] = [
  formatKey,
  firstFormatSpareKey('seed'),
  firstFormatSpareKey('cluster'),
  metaKey('seed'),
  spareKey('seed')
]

/**
 * Returns the format's number. `rows` has the values of `formatKeys`. Only formats from 3 on store
 * their number, so a storage without one has format 1 or 2. Format 1 is recognised by the keys
 * under which it kept spare copies of its meta rows, or, if those rows are lost, by the layout of a
 * replica row.
 *
 * @throws `ERR_STORE_VERSION` for a later format
 */
export async function formatOf(
  storage: Storage,
  rows: readonly (Uint8Array | 'damaged' | undefined)[]
): Promise<number> {
  const [number, firstSeed, firstCluster, ...seeds] = rows
  const { location, recovered } = storage.status()
  // If the row with the number is damaged, the format counts as 2, and the start goes on. That is
  // safe even if the format was really a later one. A release whose rows this one would misread
  // also raises the storage's *label*, a version number outside the rows, such as that of an
  // IndexedDB database. The adapter would then have refused to open the storage.
  const format = number instanceof Uint8Array ? decodeNumber(number) : 2
  if (format > storedFormat) throw unknownFormatError(location, format)
  if (firstSeed !== undefined || firstCluster !== undefined) return 1
  const hasLostMetaRows = recovered > 0 && seeds.every(seed => seed === undefined)
  if (hasLostMetaRows && (await beginsWithFirstFormat(storage))) return 1
  return format
}

/**
 * Converts the rows of an open storage, if `format` needs that. Rows from `unconvertedFormat` on
 * are used as they are, because later formats have only added kinds of rows.
 */
export async function migrateFrom(
  format: number,
  storage: Storage,
  options: MigrationOptions
): Promise<void> {
  if (format >= unconvertedFormat) return
  const { migrate } = await rowMigration.load(storage.status().location)
  await migrate(storage, format, options)
}

/**
 * Drops the rows that are no longer used, and stores the current number. A storage that is full
 * must still open, so a failure leaves that to the next start.
 */
export async function markFormat(format: number, storage: Storage): Promise<void> {
  if (format >= storedFormat) return
  await dropEditRows(storage)
    .then(() => storage.write([{ type: 'put', key: formatKey, value: encodeNumber(storedFormat) }]))
    .catch(() => undefined)
}

/**
 * True if the first replica row has the layout of format 1. Such a row begins with a number, its
 * epoch, and has its record in field 2. In later formats, field 2 is a number too.
 */
async function beginsWithFirstFormat(storage: Storage): Promise<boolean> {
  for await (const { value } of intactRows(
    storage,
    { prefix: prefixes.row, limit: 1 },
    () => undefined
  )) {
    const reader = new Reader(value)
    reader.varint() // the tag of the epoch
    reader.varint() // the epoch
    const tag = reader.varint()
    return tag === RECORD_IN_FIELD_2
  }
  return false
}

const RECORD_IN_FIELD_2 = 0x12
