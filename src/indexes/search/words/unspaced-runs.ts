/**
 * The keys of a *run*, which is a row of letters of the scripts without spaces. Texts and queries
 * are folded.
 *
 * A run gets a key at each of its letters, which goes on for up to eight letters, as in a suffix
 * array. So 東京都 has the keys 東京都, 京都 and 都, and one lookup of a prefix finds any part of the
 * run. Keys of only two letters, such as Lucene's CJK bigrams, would let a search for 東京都 find
 * 東京と京都 too.
 */
import { marks, unspacedLetters } from './characters.ts'
import { keystrokesOf } from './hangul.ts'
import { padded, unpadded } from './numbers.ts'
import { cut, matchesOf } from './texts.ts'

const keyLettersMax = 8
/** One less, because the last consonant of a Korean query may belong to the text's next letter. */
const prefixLettersMax = keyLettersMax - 1

const anyLetter = new RegExp(`[${unspacedLetters}]`, 'u')
/** A number of one or two digits is part of the run, so that 3月5日 does not find 5月3日. */
const run = new RegExp(`(?:(?:(?<!\\d\\.?)\\d\\d?)?[${unspacedLetters}][${marks}]*)+`, 'gu')
const keyStart = new RegExp(`\\d+|[${unspacedLetters}]`, 'gu')
/** Some write 3 月 5 日, and some 3月5日. */
const spacesAtNumbers = new RegExp(
  `(?<=[${unspacedLetters}${marks}]) (?=\\d)|(?<=\\d) (?=[${unspacedLetters}])`,
  'gu'
)
const monthOrDay = /\d+[月日월일]/g

const endsOf = (letters: string, lettersMax: number): readonly string[] =>
  matchesOf(letters, keyStart).map(({ index }) => cut(letters.slice(index), lettersMax))

export function keysOfRuns(text: string): readonly string[] {
  if (!anyLetter.test(text)) return []
  const runs = (text.replace(spacesAtNumbers, '').match(run) ?? []).flatMap(each => [
    each,
    each.replace(monthOrDay, padded),
    each.replace(monthOrDay, unpadded)
  ])
  return [...new Set(runs)].flatMap(each => endsOf(each, keyLettersMax)).map(keystrokesOf)
}

/** A run that is longer than a key is looked up in overlapping pieces. */
export function prefixesOfRuns(query: string): readonly string[] {
  return matchesOf(query, run).flatMap(({ 0: letters, index }) => {
    const pieces = endsOf(letters, prefixLettersMax)
      // Near the end of a run, each piece is only a suffix of the one before it, and would narrow
      // the search no further.
      .filter((piece, at, all) => !all[at - 1]?.endsWith(piece))
      .map(keystrokesOf)
    const isBeingTyped = index + letters.length === query.length
    if (isBeingTyped) pieces.push((pieces.pop() as string).trimEnd())
    return pieces
  })
}
