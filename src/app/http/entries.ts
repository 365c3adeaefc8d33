/**
 * Renders the entries of a collection as JSON for HTTP answers. A *row* is one entry of a page or a
 * feed, and *siblings* are an entry's concurrent values. To save memory, entries are decoded one at
 * a time, and only the bytes of their JSON are kept.
 *
 * Whoever may write an entry may also store any bytes under its key, and a codec may make anything
 * of them. So a stored value is checked as strictly as one in a request. If the check fails, only
 * that value is left out, with an error, and the rest of the answer is still sent.
 */
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { jsonDepthMax } from '../../dynamo/core/limits.ts'
import { keptExpiryMs } from '../../dynamo/core/versions/overdue.ts'
import type { Collection } from '../../store/api/collections.ts'
import type { RangeEntry } from '../../store/api/requests.ts'
import { utf8 } from '../../store/support/text.ts'
import type { Call } from './call.ts'
import { shortMessage } from './failures.ts'
import { jsonObject } from './json-bytes.ts'
import { notShown, rowBytesMax, tooLargeToShow, type Row } from './rows.ts'
import { decoded } from './untyped.ts'
import { decodableWeightOf } from './weights.ts'

/** A value leaves 32 KiB of its row free, for the entry's id and an error. */
const valueBytesMax = rowBytesMax - 32 * 1024
/** The levels of nesting that `conflicts` adds around a value, as in `title[0].shown.value`. */
const conflictLevels = 4

export interface ShownEntry {
  /** The JSON of the siblings that can be read, merged. */
  readonly value: Uint8Array | undefined
  /** The JSON of what the read says beside the value. */
  readonly annotations?: Readonly<Record<'conflicts' | 'issues', Uint8Array | undefined>>
  /** Why a sibling, the conflicts, or the whole entry is left out. */
  readonly error: StoreError | undefined
}

export function shownEntry(
  call: Call,
  collection: Collection<unknown>,
  id: string,
  item: Pick<RangeEntry, 'key' | 'siblings'>
): ShownEntry {
  let shown: ShownEntry = { value: undefined, error: undefined }
  try {
    // This throws if the siblings are too large to be decoded together.
    decodableWeightOf(item.siblings)
    const { value, error, conflicts, issues } = decoded(collection, id, item.siblings)
    shown = { value: value === undefined ? undefined : valueJson(value), error }
    // `shown` has the value by now, so it is still shown if rendering the annotations throws.
    let bytesLeft = valueBytesMax - (shown.value?.length ?? 0)
    const annotationJson = (given: object | undefined): Uint8Array | undefined => {
      const json = given && valueJson(given, bytesLeft, jsonDepthMax + conflictLevels)
      bytesLeft -= json?.length ?? 0
      return json
    }
    const annotations = { conflicts: annotationJson(conflicts), issues: annotationJson(issues) }
    shown = { ...shown, annotations }
  } catch (error) {
    shown = {
      ...shown,
      error: isStoreError(error) ? error : notShown('has no form in JSON', error)
    }
  }
  if (shown.error !== undefined) call.reportHidden(item, shown.error)
  return shown
}

/**
 * Renders an entry's row. A feed (`isChange`) also has rows for deleted entries. An entry that
 * cannot be read is not shown as deleted.
 */
export function entryRow(
  call: Call,
  collection: Collection<unknown>,
  item: RangeEntry,
  isChange: boolean
): Row {
  const id = item.itemText
  if (id === undefined) {
    if (item.values.length > 0)
      call.reportHidden(
        item,
        new StoreError('ERR_KEY_NOT_UTF8', 'The id of an entry must be UTF-8.')
      )
    return {}
  }
  const { value, annotations, error } = shownEntry(call, collection, id, item)
  const hasRow = value !== undefined || (isChange && error === undefined)
  return {
    shown: hasRow
      ? jsonObject({
          id,
          value,
          ...annotations,
          expiresAt: keptExpiryMs(item.siblings) || undefined,
          deleted: isChange ? value === undefined : undefined
        })
      : undefined,
    unreadable: error && jsonObject({ id, ...plainError(error) })
  }
}

export function plainError(error: StoreError): object {
  return { code: error.code, message: shortMessage(error) }
}

/**
 * Encodes a value as JSON. It throws for a Map, a Set or a number that is not finite, which
 * `JSON.stringify` would silently change. It also throws as soon as the value proves too large or
 * too deep.
 */
function valueJson(value: unknown, bytesMax = valueBytesMax, depthMax = jsonDepthMax): Uint8Array {
  const ancestors: unknown[] = []
  let length = 0
  const text = JSON.stringify(
    value,
    function (this: unknown, name: string, part: unknown): unknown {
      // `this` is the object that holds `part`, so the stack is unwound to that object.
      while (ancestors.length > 0 && ancestors.at(-1) !== this) ancestors.pop()
      length += (Array.isArray(this) ? 0 : lengthOf(name)) + lengthOf(part)
      if (length > bytesMax) throw tooLargeToShow()
      if (typeof part === 'object' && part !== null) ancestors.push(part)
      if (ancestors.length > depthMax)
        throw notShown(`is nested deeper than ${jsonDepthMax} levels`)
      if (typeof part === 'number' && !Number.isFinite(part))
        throw notShown('has a number that is not finite')
      if (part instanceof Map || part instanceof Set)
        throw notShown('has a Map or a Set, which JSON cannot hold')
      return Object.is(part, -0) ? (JSON as JSON & RawJson).rawJSON('-0') : part
    }
  )
  const bytes = utf8(text)
  if (bytes.length > bytesMax) throw tooLargeToShow()
  return bytes
}

interface RawJson {
  rawJSON(text: string): unknown
}

/** A lower bound for the characters that a value takes in JSON, without those of its children. */
function lengthOf(part: unknown): number {
  if (typeof part === 'string')
    return part.length > valueBytesMax ? part.length : JSON.stringify(part).length
  // `JSON.stringify` writes a byte array as an object, with a field of at least six characters for
  // each byte, like `"7":0,`. It allocates all those names before the replacer sees any, so a large
  // array must be refused here.
  if (ArrayBuffer.isView(part) && part.byteLength * 6 > valueBytesMax) return Infinity
  return typeof part === 'number' ? String(part).length : 2
}
