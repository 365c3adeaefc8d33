/**
 * Implements `searchOf`, a word search, as an inverted index on top of `indexOf`.
 *
 * An entry has the key `['word', word]` for each of its words (`words.ts`). A search for "oat mi"
 * asks for the entries that have a word beginning with "oat", and also one beginning with "mi".
 * With `orderBy`, an entry also has the key `['order', x]`, where x is what `orderBy` returns for
 * it. The query then walks those keys in order, and the words only filter them.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { kindOf } from '../../store/support/text.ts'
import { indexOf } from '../index-of.ts'
import type { CountQuery, IndexableCollection, IndexKey } from '../types.ts'
import type { Search, SearchOptions, SearchTexts } from './types.ts'
import { keysOfText, prefixesOfQuery, tokenizerVersion } from './words.ts'

/**
 * The app's version and the tokenizer's are packed into one number, so that either rebuilds the
 * index.
 */
const tokenizerVersionsMax = 100
/** A query has a bounded number of ranges, and a text that a user pastes must not be an error. */
const wordsMax = 256

/**
 * Returns a word search of a collection on this device. It finds the beginnings of words, and
 * ignores case and accents.
 *
 * In Chinese, Japanese, Korean, Thai, Lao, Khmer and Burmese, it finds any part of a text. A query
 * without words finds nothing. Only the first 40 letters of a word count, and only the 256 longest
 * words of a query. An entry with over 10,000 different words, or letters of those languages, is
 * listed as `unreadable`.
 *
 * @example const notes = searchOf(log, entry => [entry.title, entry.note])
 */
export function searchOf<Value>(
  collection: IndexableCollection<Value>,
  textsOf: (value: Value) => SearchTexts,
  { name = '', version = 1, orderBy }: SearchOptions<Value> = {}
): Search<Value> {
  if (typeof textsOf !== 'function' || (orderBy !== undefined && typeof orderBy !== 'function'))
    throw new StoreError(
      'ERR_OPTIONS',
      'searchOf needs functions for the texts and for orderBy, as in searchOf(log, entry => entry.note).'
    )
  const index = indexOf<Value, IndexKey>(collection, {
    name: `${orderBy ? 'ordered search' : 'search'}:${name}`,
    version: version * tokenizerVersionsMax + tokenizerVersion,
    keys: value => {
      const words = keysOfText(joinedTexts(textsOf(value))).map(word => ['word', word])
      return orderBy ? [...words, ['order', orderBy(value)]] : words
    }
  })
  const rangesOf = (text: string): CountQuery => {
    const [first, ...and] = wordRanges(text)
    // A text without words finds nothing, so it gets a prefix that no key has. The index is still
    // asked, so that the result says whether the index is complete.
    return first ? { ...first, and } : { prefix: ['nothing'] }
  }
  const orderedRangesOf = (text: string): CountQuery => {
    const and = wordRanges(text)
    return orderBy && and.length > 0 ? { prefix: ['order'], and } : rangesOf(text)
  }
  return {
    entries: async (text, query) => index.entries({ ...query, ...orderedRangesOf(text) }),
    count: async (text, options) => index.count({ ...options, ...rangesOf(text) }),
    live: (text, query) => index.live({ ...query, ...orderedRangesOf(text) }),
    liveCount: text => index.liveCount(rangesOf(text)),
    progress: () => index.progress()
  }
}

function wordRanges(text: string): readonly CountQuery[] {
  if (typeof text !== 'string')
    throw new StoreError('ERR_OPTIONS', `A search needs a text to look for, got ${kindOf(text)}.`)
  return prefixesOfQuery(text)
    .slice(0, wordsMax)
    .map(startsWith => ({ prefix: ['word'], startsWith }))
}

function joinedTexts(texts: SearchTexts): string {
  const given = [texts].flat().filter(text => text !== undefined && text !== null)
  const other = given.find(text => typeof text !== 'string')
  if (other !== undefined)
    throw new StoreError(
      'ERR_VALUE_TYPE',
      `The function of searchOf must return a text or an array of texts, got ${kindOf(other)}.`
    )
  return given.join(' ')
}
