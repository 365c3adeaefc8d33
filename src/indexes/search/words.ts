/**
 * The tokenizer of a search. A text gets *keys*, and a query gets *prefixes*. The query finds the
 * text if each of its prefixes begins one of the keys. Where people type a thing in several ways,
 * the text gets a key for each. `words/` has a file for each kind of word.
 *
 * It uses neither `Intl.Segmenter` nor `Intl.Collator`, whose results change with a browser's
 * updates. Of the platform it takes only case and normalization, which Unicode keeps stable.
 */
import { fold } from './words/fold.ts'
import { datesOf, keysOfNumbers, prefixesOfNumbers } from './words/numbers.ts'
import { keysOfWords, prefixesOfWords } from './words/spaced-words.ts'
import { keysOfSymbols, prefixesOfSymbols } from './words/symbols.ts'
import { cut } from './words/texts.ts'
import { keysOfRuns, prefixesOfRuns } from './words/unspaced-runs.ts'

/** Stored indexes hold the keys, so raise this with each change of them. */
export const wordsVersion = 2

/** In code points. */
const keyLengthMax = 40

function distinctKeys(...lists: readonly (readonly string[])[]): string[] {
  const keys = new Set<string>()
  for (const list of lists) for (const key of list) keys.add(cut(key, keyLengthMax))
  return [...keys]
}

export function keysOfText(given: string): readonly string[] {
  const text = fold(given)
  return distinctKeys(keysOfWords(text), keysOfNumbers(text), keysOfSymbols(text), keysOfRuns(text))
}

/** The longest prefix comes first, since it is the most selective. */
export function prefixesOfQuery(query: string): readonly string[] {
  const { prefixes, rest } = datesOf(fold(query))
  return distinctKeys(
    prefixes,
    prefixesOfWords(rest),
    prefixesOfNumbers(rest),
    prefixesOfSymbols(rest),
    prefixesOfRuns(rest)
  ).sort((a, b) => b.length - a.length)
}
