/**
 * Turns stored bytes into something that a person can read, for tools that do not know an
 * application's collections.
 *
 * The stored state of a data type (a CRDT) is a tree that describes itself (`dot-store.ts`), so it
 * can be merged and read without its type. Only what the type alone knows is missing: the default
 * value of a register that was never set, and a counter, set or map that holds nothing. The
 * collection's `upgrade` function does not run either.
 */
import type { Conflicts } from '../../api/conflicts.ts'
import type { DataType, DotNode } from '../../api/data-types.ts'
import type { Json } from '../../api/json.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import { conflictsIn, mayHaveConflicts } from '../../crdt/conflicts.ts'
import { counter, map, record, register, set } from '../../crdt/data-types.ts'
import { decodeStore, isEntry } from '../../crdt/dot-store.ts'
import { isCandidate, multiValue } from '../../crdt/multi-value.ts'
import { mergeStores } from '../../crdt/merge.ts'
import { json } from '../collections/json-codec.ts'
import { textOf } from '../../support/text.ts'

/** What some stored bytes are, as far as the bytes themselves tell. */
export type ReadableValue =
  /**
   * An entry of a collection with a data type, or JSON text, as the codec `json()` writes it. Only an
   * entry may have `conflicts`.
   */
  | { readonly kind: 'entry' | 'json'; readonly value: Json; readonly conflicts?: Conflicts }
  /** Any other UTF-8 text. */
  | { readonly kind: 'text'; readonly value: string }
  /** A value of an `encrypted` collection. */
  | { readonly kind: 'encrypted'; readonly keyId: string; readonly value: Uint8Array }
  | { readonly kind: 'bytes'; readonly value: Uint8Array }

/**
 * Says what the `values` of a key hold, without knowing a collection's type. Use it in tools that
 * show any key. The siblings of a data type are merged into one `entry`, which comes first; other
 * values stay one each. A counter, set or map that holds nothing is left out of an entry, or is
 * `null`. A delete is left out too. Among the values of a refused write, a delete is `undefined`.
 * It never throws.
 *
 * @example for (const { kind, value } of readableValues((await peer.get(['items', 'milk'])).values)) console.log(kind, value)
 */
export function readableValues(
  given: readonly (Uint8Array | Pick<SiblingInfo, 'value'> | undefined)[]
): readonly ReadableValue[] {
  const values = given.flatMap(one => (ArrayBuffer.isView(one) ? [one] : (one?.value ?? [])))
  const each = values.map(bytes => entryOf([bytes]) ?? plainValue(bytes))
  const entries = values.filter((_bytes, index) => each[index]?.kind === 'entry')
  const merged = entries.length > 1 ? entryOf(entries) : undefined
  return merged === undefined ? each : [merged, ...each.filter(({ kind }) => kind !== 'entry')]
}

function entryOf(values: readonly Uint8Array[]): ReadableValue | undefined {
  return attempt(() => {
    const store = mergeStores(values.map(decodeStore))
    const value = checked(valueIn(store.root))
    const conflicts = mayHaveConflicts(store.root)
      ? conflictsIn<unknown>(anyType, store, (_path, loser) => loser)
      : undefined
    return { kind: 'entry', value, ...(conflicts && { conflicts }) }
  })
}

/**
 * A data type that reads any node. A *loser* is a concurrent value that the merge does not show.
 * One that cannot be encoded as JSON is left out of the conflicts.
 */
const anyType: DataType<Json> = {
  needsDots: false,
  read: valueIn,
  write: unchanged => unchanged,
  accepts: value => attempt(() => json().encode(value as Json)) !== undefined,
  typeAt: name => (name.startsWith('.') || isEntry(name) ? anyType : undefined)
}

function plainValue(bytes: Uint8Array): ReadableValue {
  const text = textOf(bytes)
  if (text !== undefined)
    return (
      attempt(() => ({
        kind: 'json',
        value: checked(JSON.parse(text, refuseRoundedNumber) as Json)
      })) ?? {
        kind: 'text',
        value: text
      }
    )
  const keyId = keyIdOf(bytes)
  return keyId === undefined
    ? { kind: 'bytes', value: bytes }
    : { kind: 'encrypted', keyId, value: bytes }
}

/**
 * Reads a node of the state's tree without its type. The first character of its children's names
 * tells the type: `.` a record (a struct with named fields), `/` a map, `+` a set, and `#` a
 * counter. A *candidate* child is one of the concurrent values of a multi-value register, and any
 * other node is a plain register. A field whose type has changed has two kinds of children, and the
 * kind that is tested first here is shown.
 */
function valueIn(node: DotNode): Json {
  const names = [...node.children.keys()]
  const has = (kind: string): boolean => names.some(name => name.startsWith(kind))
  if (has('.'))
    return record(
      Object.fromEntries(
        names.filter(name => name.startsWith('.')).map(name => [name.slice(1), anyType])
      )
    ).read(node)
  if (has('/')) return map(anyType).read(node)
  if (names.some(isCandidate)) return multiValue(register<Json>(null)).read(node) as unknown as Json
  if (has('+')) return set<string | number>().read(node)
  return has('#') ? counter().read(node) : register<Json>(null).read(node)
}

/**
 * Throws for a value that could not be shown as JSON again: one that is nested too deeply, or has a
 * number that is too large.
 */
function checked(value: Json): Json {
  json().encode(value)
  return value
}

/**
 * Other languages write integers that JavaScript would round. Their text is shown, so that no digit
 * is wrong.
 */
function refuseRoundedNumber(_name: string, value: unknown): unknown {
  if (typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER)
    throw new RangeError('The number may have been rounded.')
  return value
}

/**
 * Returns the id of the encryption key, if the bytes are an encrypted value. Such a value begins
 * with the version 1, the length of the key id, and the id. At least 40 bytes follow, for the nonce
 * and the tag.
 */
function keyIdOf(bytes: Uint8Array): string | undefined {
  const end = 2 + (bytes[1] ?? 0)
  const keyId = textOf(bytes.subarray(2, end)) ?? ''
  return bytes[0] === 1 && bytes.length >= end + 40 && /^[\w.-]{1,32}$/.test(keyId)
    ? keyId
    : undefined
}

function attempt<Result>(read: () => Result): Result | undefined {
  try {
    return read()
  } catch {
    // The bytes are of another kind.
    return undefined
  }
}
