/**
 * The tokenizer of a search. It folds a text, splits it into words, and says which words a query
 * finds. Stored indexes hold its output, so a change here needs a new `tokenizerVersion`.
 *
 * It does not use `Intl.Segmenter`, whose dictionaries change with a browser's updates. In a script
 * without spaces, a whole run of letters counts as one word, and a query finds any part of that run.
 */

export const tokenizerVersion = 1

/**
 * The marks that people leave out when they type: the accents of Latin, Greek and Cyrillic, and the
 * vowel points of Hebrew and Arabic. Other marks spell another word, as the vowels of Hindi, the
 * tones of Thai and the dakuten of Japanese do, so they stay.
 */
const accents =
  // oxlint-disable-next-line no-misleading-character-class -- each mark is meant by itself
  /[\u0300-\u036f\u1ab0-\u1aff\u1dc0-\u1dff\u20d0-\u20ff\ufe20-\ufe2f]|[\u0591-\u05bd\u05bf\u05c1\u05c2\u05c7]|[\u064b-\u065f\u0670]|\u0640/gu
/** Persian joins the parts of a word with U+200C, as French does with an apostrophe. */
const apostrophes = /[‘’ʻʼ´`\u200c]/gu
/** NFKD would join a fraction to the digit before it, and turn 1½ into 11⁄2. */
const fractions = /[¼-¾⅐-⅟]/gu
/**
 * The Arabic and the Persian digits, which are folded to 0 to 9 because keyboards differ in which
 * they have. Both ranges begin at a multiple of 16, so a digit's value is its code modulo 16.
 */
const arabicDigits = /[\u0660-\u0669\u06f0-\u06f9]/gu
const invisibles = /\p{Default_Ignorable_Code_Point}/gu

/** Letters that Unicode does not decompose, and letters that have a second form. */
const plainLetters: Readonly<Record<string, string>> = {
  æ: 'ae',
  đ: 'd',
  ð: 'd',
  ħ: 'h',
  ł: 'l',
  ŋ: 'n',
  ø: 'o',
  œ: 'oe',
  ŧ: 't',
  þ: 'th',
  ς: 'σ',
  // Arabic and Persian keyboards have different forms of yeh and kaf.
  '\u0649': '\u064a',
  '\u06cc': '\u064a',
  '\u06a9': '\u0643'
}
const specialLetters = new RegExp(`[${Object.keys(plainLetters).join('')}]`, 'gu')
const katakana = /[ァ-ヶ]/gu
const katakanaOffset = 0x60

/**
 * The scripts that are written without spaces between words. Korean (Hangul) has spaces, but is
 * listed too, because it attaches particles to words and joins compounds.
 */
const unspacedLetters = ['Han', 'Hiragana', 'Katakana', 'Hangul', 'Thai', 'Lao', 'Khmer', 'Myanmar']
  .map(script => `\\p{Script=${script}}`)
  .join('')
const unspacedRun = new RegExp(`([${unspacedLetters}ー][${unspacedLetters}ー\\p{M}]*)`, 'u')
/**
 * A zero-width space ends a word. But before a letter of a script without spaces it is ignored: a
 * user would not type it, and her query must still match the letters on both sides as one run.
 */
const zeroWidthBreaks = new RegExp(`\\u200b(?![${unspacedLetters}])`, 'gu')
const wordOrEmoji =
  /[\p{L}\p{N}][\p{L}\p{N}\p{M}']*|\p{Extended_Pictographic}|\p{Regional_Indicator}{2}/gu

/**
 * The index stores a word under a *key*, which is the word cut to this many code points. A run in a
 * script without spaces has shorter keys, but several of them (`keysOfText`).
 */
const keyLengthMax = { word: 40, run: 8 } as const

/** Removes the differences that a search ignores: case, accents, width, and the kind of kana. */
function fold(text: string): string {
  return text
    .replace(apostrophes, "'")
    .replace(fractions, ' $&')
    .replace(zeroWidthBreaks, ' ')
    .replace(arabicDigits, digit => String(digit.charCodeAt(0) % 16))
    .normalize('NFKD')
    .replace(accents, '')
    .replace(invisibles, '')
    // The way through upper case turns ẞ and ß into ss, and the dotless ı into i.
    .toLowerCase()
    .toUpperCase()
    .toLowerCase()
    .replace(specialLetters, letter => plainLetters[letter] ?? letter)
    .replace(katakana, kana => String.fromCharCode(kana.charCodeAt(0) - katakanaOffset))
    .normalize('NFC')
}

/** Splits at spaces and punctuation, and around each run of a script without spaces. */
function split(text: string): readonly string[] {
  return (fold(text).match(wordOrEmoji) ?? []).flatMap(word => word.split(unspacedRun))
}

const distinct = (words: readonly string[]): string[] => [...new Set(words)].filter(Boolean)
const joined = (word: string): string => word.replaceAll("'", '')

/**
 * The words of an entry's text. A word with an apostrophe, such as "l'eau", gives two words, "leau"
 * and "eau", so that a query for either finds it.
 */
const wordsOfText = (text: string): readonly string[] =>
  distinct(split(text).flatMap(word => [joined(word), ...word.split("'").slice(1)]))

/** The words of a query, all of which an entry must have. */
const wordsOfQuery = (query: string): readonly string[] => distinct(split(query).map(joined))

/** The first code points of a text. Each has at most two code units, so the slice saves work. */
function cut(text: string, lengthMax: number): string {
  if (text.length <= lengthMax) return text
  return Array.from(text.slice(0, 2 * lengthMax))
    .slice(0, lengthMax)
    .join('')
}

/**
 * Returns the index keys of a text. An ordinary word is one key. A run without spaces gets a key at
 * each of its letters, which goes on for up to eight letters, as in a suffix array. So 東京都 has the
 * keys 東京都, 京都 and 都, and one lookup of a prefix finds any part of the run. Keys of only two
 * letters, such as Lucene's CJK bigrams, would let a search for 東京都 find 東京と京都 too.
 */
export const keysOfText = (text: string): readonly string[] =>
  distinct(wordsOfText(text).flatMap(keysOfWord))

function keysOfWord(word: string): readonly string[] {
  if (!unspacedRun.test(word)) return [cut(word, keyLengthMax.word)]
  return Array.from(word.matchAll(/\P{M}/gu), ({ index }) =>
    cut(word.slice(index), keyLengthMax.run)
  )
}

/**
 * Returns the texts that must each begin a key of an entry, with the longest and so the most
 * selective first. A run that is longer than a key is looked up in overlapping pieces.
 */
export function prefixesOfQuery(query: string): readonly string[] {
  const pieces = wordsOfQuery(query).flatMap(word =>
    // Near the end of a run, each key is only a suffix of the key before it, and would narrow the
    // search no further.
    keysOfWord(word).filter((key, at, keys) => !keys[at - 1]?.endsWith(key))
  )
  return distinct(pieces).sort((a, b) => b.length - a.length)
}
