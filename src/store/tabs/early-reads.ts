/** Reads this device's copies straight from the database, while no tab runs the peer yet. Results say `from: 'kept'`. Nothing is written. */
import { concatBytes, toMapKey } from '../../core/bytes.ts'
import { itemKey, listPrefix } from '../../core/ring/two-part-key.ts'
import { sealContext } from '../../core/versions/context-token.ts'
import { isDeleted, mergeRecords, seenOf, type StoredRecord, type WholeRecord } from '../../core/versions/record.ts'
import { isWhole } from '../../core/versions/record-values.ts'
import type { Storage } from '../../ports/storage.ts'
import { decodeRow, keptKey, keyOfRow, rowKey } from '../../protocol/machine/storage-layout.ts'
import type { GetResult, RangeResult } from '../api/requests.ts'
import { decodeKept, markOf } from '../local/kept-rows.ts'
import type { CheckedRange } from '../input/options.ts'
import { getResult } from '../requests/results.ts'
import { textOf } from '../runtime/text.ts'
import type { RangePatch } from '../watch/patches.ts'
import type { LastRun } from './last-run.ts'

export type StoredRows = Pick<Storage, 'read' | 'scan'>

/** A range with more rows than this waits for the peer. */
const rowsMax = 20_000

/** A key is stored as a replica, as a kept copy, or as both. */
const PLACES = [
  { keyOf: rowKey, decode: (row: Uint8Array) => decodeRow(row).record },
  { keyOf: keptKey, decode: (row: Uint8Array) => decodeKept(row)?.record }
] as const

/** Each read gives `undefined` for what it leaves to the peer: unknown keys, and records that are stored in several rows. */
export class EarlyReads {
  readonly run: LastRun
  readonly #rows: StoredRows

  constructor(rows: StoredRows, run: LastRun) {
    this.#rows = rows
    this.run = run
  }

  async get(key: Uint8Array): Promise<GetResult | undefined> {
    const rows = await this.#rows.read(PLACES.map(({ keyOf }) => keyOf(key)))
    const record = merged(rows.map((row, index) => row && PLACES[index]?.decode(row)))
    return record && this.#result(key, record)
  }

  async range(range: CheckedRange): Promise<RangeResult | undefined> {
    const { list, from, to, limit, reverse } = range
    const prefix = listPrefix(list)
    const found = new Map<string, { readonly key: Uint8Array; readonly record: WholeRecord }>()
    for (const { keyOf, decode } of PLACES) {
      const bounds = { ...(from && { from: keyOf(itemKey(list, from)) }), ...(to && { before: keyOf(itemKey(list, to)) }) }
      for await (const row of this.#rows.scan({ prefix: keyOf(prefix), ...bounds })) {
        const key = keyOfRow(row.key).slice()
        const record = merged([decode(row.value), found.get(toMapKey(key))?.record])
        if (record === undefined || found.size >= rowsMax) return undefined
        found.set(toMapKey(key), { key, record })
      }
    }
    const names = [...found.keys()].sort()
    const items = (reverse ? names.reverse() : names)
      .flatMap(name => found.get(name) ?? [])
      .filter(({ record }) => record.siblings.length > 0 && !isDeleted(record))
    // A list is known to be empty only if it was once read to its end.
    if (items.length === 0 && !(await this.#rows.read([range, { list }].map(read => keptKey(markOf(read))))).some(Boolean)) return undefined
    const entries = items.slice(0, limit).map(({ key, record }) => {
      const item = key.slice(prefix.length)
      return Object.assign(this.#result(key, record), { key, item, itemText: textOf(item) })
    })
    const last = items.length > limit ? entries.at(-1)?.item : undefined
    const next = last && (reverse ? last : concatBytes(last, Uint8Array.of(0)))
    return { entries, next, from: 'kept', isWhole: false, replied: [], r: 0, n: 0 }
  }

  /** What a watch of the range shows first. */
  async listing(range: CheckedRange): Promise<RangePatch | undefined> {
    const found = await this.range(range)
    return (
      found && {
        isFirst: true,
        changed: found.entries,
        removed: [],
        view: { from: 'kept', isWhole: found.isWhole, next: found.next, isKnown: true, isEditable: false, mark: 0 }
      }
    )
  }

  #result(key: Uint8Array, record: WholeRecord): GetResult {
    const { mirror, seal } = this.run
    return getResult(
      { kind: 'get', status: 'ok', record, from: 'kept', replied: [], r: 0, n: 0 },
      { ofReplica: replica => mirror.members.find(({ replicaId }) => replicaId === replica) },
      () => sealContext(seal, key, seenOf(record))
    )
  }
}

function merged(copies: readonly (StoredRecord | undefined)[]): WholeRecord | undefined {
  const records = copies.filter(record => record !== undefined)
  return records.length > 0 && records.every(isWhole) ? records.reduce((a, b) => mergeRecords(a, b)) : undefined
}
