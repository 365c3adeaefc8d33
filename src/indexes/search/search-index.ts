/**
 * Makes the index of a word search (`search-of.ts`), and computes an entry's keys for it.
 *
 * An entry may have only so many keys (`entry-rows.ts`), so they come in the order of their worth:
 * the key by which it is sorted, and then the words of its texts, the shortest text first. Minutes
 * of a hundred pages are still found by their title.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { kindOf } from '../../store/support/text.ts'
import { indexBy } from '../index-of.ts'
import type { Index, IndexableCollection, IndexKeyPart } from '../types.ts'
import type { SearchOptions, SearchTexts } from './types.ts'
import { keysOfText, wordsVersion } from './words.ts'

/** A long text is split into words piece by piece, so that the page can draw in between. */
const pieceLength = 2000
/** Pieces overlap by more than a key's length, so that each key is whole in one of them. */
const overlapLength = 100
/** A text of `orderBy` sorts by this many characters, which fit into a key even when escaped. */
const orderLengthMax = 1000

export function searchIndexOf<Value>(
  collection: IndexableCollection<Value>,
  textsOf: (value: Value) => SearchTexts,
  options: SearchOptions<Value> = {}
): Index<Value> {
  new OptionReader('searchOf options', options, ['name', 'version', 'orderBy']).finish()
  const { name = '', version, orderBy } = options
  if (typeof textsOf !== 'function' || (orderBy !== undefined && typeof orderBy !== 'function'))
    throw new StoreError(
      'ERR_OPTIONS',
      'searchOf needs functions for the texts and for orderBy, as in searchOf(log, entry => entry.note).'
    )
  return indexBy(collection, {
    name: `search.${wordsVersion}:${name}`,
    version,
    functions: [textsOf, ...(orderBy ? [orderBy] : [])],
    *keyBatches(value) {
      const given = [textsOf(value)].flat().filter(text => text !== undefined && text !== null)
      const faults: unknown[] = []
      if (orderBy) yield [['order', orderOf(() => orderBy(value), faults)]]
      const texts = given.filter(text => typeof text === 'string')
      for (const text of texts.toSorted((a, b) => a.length - b.length))
        for (const piece of piecesOf(text)) yield keysOfText(piece).map(word => ['word', word])
      const other = given.find(text => typeof text !== 'string')
      if (other !== undefined)
        throw new StoreError(
          'ERR_VALUE_TYPE',
          `The function of searchOf must return a text or an array of texts, got ${kindOf(other)}.`
        )
      if (faults.length > 0) throw faults[0]
    }
  })
}

/** An ordered search finds only entries with an order, so one that has none sorts as `null`. */
function orderOf(compute: () => unknown, faults: unknown[]): IndexKeyPart {
  try {
    const order = compute()
    if (typeof order === 'string') return order.slice(0, orderLengthMax)
    if (typeof order === 'boolean' || order === null) return order
    if (typeof order === 'number' && !Number.isNaN(order)) return order
    throw new StoreError(
      'ERR_KEY_TYPE',
      `orderBy must return a text, a number, a boolean or null, got ${Number.isNaN(order) ? 'NaN' : kindOf(order)}.`
    )
  } catch (error) {
    faults.push(error)
    return null
  }
}

function* piecesOf(text: string): Generator<string> {
  let start = 0
  while (text.length - start > pieceLength) {
    const end = breakBefore(text, start + pieceLength)
    yield text.slice(start, end)
    start = breakBefore(text, end - overlapLength)
  }
  yield text.slice(start)
}

/** The position of a space shortly before `at`, so that no word is cut, or else `at` itself. */
function breakBefore(text: string, at: number): number {
  const found = text.slice(at - overlapLength, at).search(/\s\S*$/)
  return found < 0 ? at : at - overlapLength + found
}
