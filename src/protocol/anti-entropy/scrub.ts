/**
 * Scrubbing: a slow walk over the whole storage, which finds a damaged row while other owners still
 * have it.
 *
 * The storage checks each row that it reads, so reading is enough; `damaged-rows.ts` repairs what
 * is found. About three rows a second cover a million keys in a week. A row that is lost on all of
 * its owners within one walk stays lost.
 */
import { scrubPageBytes, scrubPageRows } from '../../core/limits.ts'
import type { ScannedRow } from '../machine/effect.ts'
import type { Io } from '../machine/io.ts'
import { rowKey } from '../machine/storage-layout.ts'
import type { Task } from '../machine/task.ts'
import { indexedKeys, indexOperation } from '../partition/index-rows.ts'
import type { DamagedRows } from './damaged-rows.ts'

const pageEveryMs = 10_000

export function* scrub(io: Io, damaged: DamagedRows): Task {
  let after: Uint8Array | undefined
  for (;;) {
    yield* io.sleep(pageEveryMs)
    const rows: readonly ScannedRow[] | undefined = yield* io.scan({
      prefix: new Uint8Array(0),
      after,
      limit: scrubPageRows,
      bytesMax: scrubPageBytes
    })
    if (rows === undefined) continue
    after = rows.at(-1)?.key
    // If a copy is gone and its index row is not, the sums look right and anti-entropy never brings
    // it back.
    for (const key of indexedKeys(rows)) {
      const [copy, index] =
        (yield* io.read([rowKey(key), indexOperation(key, undefined).key])) ?? []
      if (copy === undefined && index !== undefined) damaged.found([rowKey(key)])
    }
  }
}
