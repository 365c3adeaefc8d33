/**
 * Implements `sortKeyOf`. An index stores its keys and compares their code units, so it cannot use
 * `Intl.Collator`, which gives no keys and whose order changes with a browser's updates.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { kindOf } from '../../store/support/text.ts'
import { letters, marks, symbols, unspacedLetters } from './words/characters.ts'
import { fold, withoutUmlauts } from './words/fold.ts'
import { cut } from './words/texts.ts'

/** In code points. An index key has room for several of that length. */
const keyLengthMax = 128

const word = new RegExp(`[${letters}${unspacedLetters}${marks}${symbols}\\d]+`, 'gu')
/** Japanese lists have が among the words with か. */
const voicedKana = /[が-ぽゔ]/g
/** Thai and Lao write some vowels before their consonant, and sort by the consonant. */
const leadingVowel = /([\u0e40-\u0e44\u0ec0-\u0ec4])([\u0e01-\u0e2e\u0e81-\u0eae])/g
/** The letters that Unicode has encoded behind their alphabet, each with the one that it follows. */
const predecessors: Readonly<Record<string, string>> = {
  ə: 'e',
  ә: 'а',
  ґ: 'г',
  ғ: 'г',
  ђ: 'д',
  є: 'е',
  ѕ: 'з',
  і: 'и',
  ј: 'й',
  қ: 'к',
  љ: 'л',
  њ: 'н',
  ң: 'н',
  ө: 'о',
  ћ: 'т',
  ү: 'у',
  ұ: 'у',
  һ: 'х',
  џ: 'ч',
  // The Persian peh, tcheh, jeh and gaf.
  '\u067e': '\u0628',
  '\u0686': '\u062c',
  '\u0698': '\u0632',
  '\u06af': '\u0643'
}
const lateLetters = new RegExp(Object.keys(predecessors).join('|'), 'g')

/** The length comes first, so that 9 sorts before 10. The 0 keeps all numbers before the letters. */
function sortableNumber(digits: string): string {
  const significant = digits.replace(/^0+/, '')
  return `0${String.fromCharCode(0x30 + Math.min(significant.length, keyLengthMax))}${significant}`
}

/**
 * Returns a text that sorts as people expect of a name or a title, for a key of an index or for
 * `orderBy`: anna, Ärztehaus, Ben, Room 9, Room 10.
 *
 * Case, accents and punctuation do not count, and each run of digits sorts by its value. So 1.5
 * precedes 1.25, as in a version: sort amounts by a number. The order is the same on every device
 * and for every language, so the Swedish Å is among the A, and Chinese is in the order of Unicode.
 * Only about the first 128 letters count.
 *
 * @example const byName = indexOf(log, { name: 'title', keys: entry => [[sortKeyOf(entry.title)]] })
 */
export function sortKeyOf(name: string): string {
  if (typeof name !== 'string')
    throw new StoreError(
      'ERR_VALUE_TYPE',
      `sortKeyOf needs a text, got ${kindOf(name)}. For a name that may be missing, write sortKeyOf(name ?? '').`
    )
  const words = withoutUmlauts(fold(name)).replaceAll("'", '').match(word) ?? []
  const key = words
    .join(' ')
    .replace(/\d+/g, sortableNumber)
    .replace(voicedKana, kana => kana.normalize('NFD').charAt(0))
    .replace(leadingVowel, '$2$1')
    .replace(lateLetters, letter => `${predecessors[letter]}\uffff${letter}`)
  return cut(key, keyLengthMax)
}
