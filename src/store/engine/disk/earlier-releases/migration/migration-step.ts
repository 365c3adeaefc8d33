/**
 * What the migration needs to know about one earlier format, and how it reads many rows with little
 * memory.
 */
import { scanPageBytes } from '../../../../../dynamo/core/limits.ts'
import type {
  ScanRange,
  Storage,
  StorageOperation,
  StorageRow
} from '../../../../../dynamo/ports/storage.ts'
import { intactRows } from '../../intact-rows.ts'

/** A browser converts and writes this many rows without holding its main thread for long. */
const pageRowsMax = 128

/** The way from one format to the next. It only reads: `migration.ts` does the writing. */
export interface MigrationStep {
  /**
   * Yields the rows to write for the next format. Each is a new row, or replaces the old row with
   * its key. If a key is yielded twice, the later row wins.
   */
  convert(storage: Storage): AsyncIterable<ConvertedPage>
  /**
   * Returns writes that restore the meta rows by which a start recognises the earlier format
   * (`formatOf` in `row-format.ts`). If the storage was damaged, it may have lost those rows, so
   * the migration writes them first. Should it then crash, the next start still recognises the
   * format. `description` is the encoded description of the cluster.
   */
  marks(description: Uint8Array): readonly StorageOperation[]
  /** Returns the migration's last write, after which `formatOf` reports the next format. */
  end(storage: Storage): Promise<readonly StorageOperation[]>
}

export interface ConvertedPage {
  readonly rows: readonly StorageRow[]
  /** The size of the old rows from which `rows` were converted. */
  readonly readBytes: number
}

/**
 * Yields the undamaged rows of a range, in pages that are small in both rows and bytes. `damaged`
 * is called with the key of each row that is skipped.
 */
export async function* pagesOf(
  storage: Storage,
  range: ScanRange,
  damaged: (key: Uint8Array) => void = () => undefined
): AsyncGenerator<readonly StorageRow[], void, undefined> {
  let page: StorageRow[] = []
  let bytes = 0
  for await (const row of intactRows(storage, range, damaged)) {
    bytes += row.key.length + row.value.length
    if (page.push(row) < pageRowsMax && bytes < scanPageBytes) continue
    yield page
    page = []
    bytes = 0
  }
  if (page.length > 0) yield page
}

export function bytesOf(rows: readonly StorageRow[]): number {
  return rows.reduce((bytes, { key, value }) => bytes + key.length + value.length, 0)
}
