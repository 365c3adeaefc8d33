/**
 * Implements `searchOf`, a word search, as an inverted index on top of `indexOf`.
 *
 * An entry has the key `['word', word]` for each of its words (`words.ts`). A search for "oat mi"
 * asks for the entries that have a word beginning with "oat", and also one beginning with "mi".
 * With `orderBy`, an entry also has the key `['order', x]`, where x is what `orderBy` returns for
 * it. The query then walks those keys in order, and the words only filter them.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { kindOf } from '../../store/support/text.ts'
import type { CountQuery, IndexableCollection } from '../types.ts'
import { searchIndexOf } from './search-index.ts'
import type { Search, SearchOptions, SearchTexts } from './types.ts'
import { prefixesOfQuery } from './words.ts'

/** A query has a bounded number of ranges, and a text that a user pastes must not be an error. */
const wordsMax = 256

/**
 * Returns a word search of a collection on this device. It finds the beginnings of words, and
 * ignores case and accents. It finds dates, amounts and symbols in the forms that people type, and
 * gives the same results on every device.
 *
 * In Chinese, Japanese, Korean, Thai, Lao, Khmer and Burmese, it finds any part of a text. A query
 * without words finds nothing. Only the first 40 letters of a word count, and only the 256 longest
 * words of a query. An entry with over 10,000 different words, or letters of those languages, is
 * found by the first 10,000 of them, shorter texts first, and is also listed in `unreadable`.
 *
 * @example const notes = searchOf(log, entry => [entry.title, entry.note])
 */
export function searchOf<Value>(
  collection: IndexableCollection<Value>,
  textsOf: (value: Value) => SearchTexts,
  options: SearchOptions<Value> = {}
): Search<Value> {
  const index = searchIndexOf(collection, textsOf, options)
  const { orderBy } = options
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
    entries: async (text, query) => {
      new OptionReader('entries options', query, ['limit', 'reverse', 'signal']).finish()
      return index.entries({ ...query, ...orderedRangesOf(text) })
    },
    count: async (text, query) => {
      new OptionReader('count options', query, ['signal']).finish()
      return index.count({ ...query, ...rangesOf(text) })
    },
    live: (text, query) => {
      new OptionReader('live options', query, ['limit', 'reverse']).finish()
      return index.live({ ...query, ...orderedRangesOf(text) })
    },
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
