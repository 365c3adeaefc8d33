/**
 * Computes the *identity* of an index, a text that says where its rows are stored. It has all that
 * can be seen of how the rows come about: the source of the app's functions, and the collection's
 * data type. What an open function takes from outside cannot be seen (`closed-source.ts`).
 */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import type { DataType } from '../../store/api/data-types.ts'
import { utf8 } from '../../store/support/text.ts'
import type { Recipe } from '../entry-rows.ts'
import type { IndexableCollection } from '../types.ts'
import { isClosedSource } from './closed-source.ts'

export interface Identity {
  /** A JSON array that begins with the list's name. */
  readonly stored: string
  /** Leaves out the fields' defaults, since one such as `Date.now()` may be new in each render. */
  readonly inVisit: string
  /** Two indexes of one identity are the same if these are the same objects. */
  readonly openFunctions: readonly object[]
}

/** An inline function is new in each render, but its source is parsed and hashed only once. */
function memoized<Result>(compute: (text: string) => Result): (text: string) => Result {
  const results = new RecentMap<string, Result>(256)
  return text => {
    const result = results.get(text) ?? compute(text)
    results.set(text, result)
    return result
  }
}

const isClosed = memoized(isClosedSource)
const hashOf = memoized(text => toHex(sha256(utf8(text)).subarray(0, 16)))
const sourceOf = (each: object): string => Function.prototype.toString.call(each)

export function identityOf<Value>(
  { list, version: valueVersion = 1, type }: IndexableCollection<Value>,
  { name = '', version = 1, functions }: Recipe<Value>
): Identity {
  // A later release may call a source closed that is open here, and must not trust these rows then.
  const sources = functions.map(sourceOf).map(source => [source, isClosed(source)])
  const textOf = (hasDefaults: boolean): string => {
    const hash = hashOf(JSON.stringify([sources, outlineOf(type, hasDefaults)]))
    return JSON.stringify([list, name, version, valueVersion, hash])
  }
  return {
    stored: textOf(true),
    inVisit: textOf(false),
    openFunctions: functions.filter(each => !isClosed(sourceOf(each)))
  }
}

/**
 * What a type decides about the entry that a function gets: its fields, their defaults, and which
 * of them have conflicts.
 */
function outlineOf(type: DataType<unknown> | undefined, hasDefaults: boolean): unknown {
  if (type === undefined) return null
  const { shape = '[]', needsDots, keepsNoConflicts, leafFits, lastChange } = type
  // The shape of a record lists its nodes. A map has the same type under any key.
  const nodes = shape.startsWith('/') ? ['/key'] : (JSON.parse(shape) as string[])
  const fields = nodes.map(node => {
    const field = type.fieldAt?.(node)
    const fallback = hasDefaults && field !== undefined && type.fallbackOf?.(field)
    return [node, field, fallback, outlineOf(type.typeAt?.(node), hasDefaults)]
  })
  return [needsDots, keepsNoConflicts, !leafFits, !lastChange, fields]
}
