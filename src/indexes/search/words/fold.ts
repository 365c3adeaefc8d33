/**
 * Folds a text, which removes the differences that a search and a sort key ignore: case, accents,
 * width, the kind of kana, and the script of digits.
 */
import {
  digits,
  ignorables,
  marks,
  symbols,
  unsettled,
  unspacedLetters,
  valueOfDigit
} from './characters.ts'

const nonAscii = /[^\0-\x7f]/
const otherDigits = new RegExp(`(?!\\d)[${digits}]`, 'gu')
/**
 * Where a space belongs. NFKD would turn 1½ into 11⁄2, 10³ into 103, and Acme™ into AcmeTM. A
 * zero-width space ends a word, but not in a script without spaces, where a query must match the
 * letters on both its sides.
 */
const gaps = new RegExp(
  `(?=[¼-¾⅐-⅟™℠])|(?<=[™℠])|(?<=\\d)(?=[²³¹⁰-₉①-⒛])|\\u200b(?![${unspacedLetters}])`,
  'gu'
)
/**
 * Persian joins the parts of a word with U+200C, and Catalan with the dot of l·l, as French does with
 * an apostrophe. Hebrew has two signs for abbreviations, and people type a quotation mark for one of
 * them. Unicode counts the signs in ʿAli and Gorʹkij as letters, but no keyboard has them.
 */
const apostrophes =
  /[‘’‛′ʹʻ-ʿ´`\u1fef\u1ffd\u05f3\u05f4]|(?<=l)·(?=l)|(?<=[\u0620-\u06ff])\u200c|(?<=[\u05d0-\u05ea])"(?=[\u05d0-\u05ea])/g
/** A dash separates words, but after a digit it is what people type as a hyphen. */
const hyphens = /[\u2010\u2011\u05be]|(?<=\d)[‒–−]/g
/** A joiner before a symbol makes one emoji of two, and tags spell the flag of Wales. */
const invisibles = new RegExp(
  `(?!\\u200d[${symbols}]|[\\u{e0020}-\\u{e007f}])[${ignorables}]`,
  'gu'
)
/**
 * Normalization sorts the marks of a letter in quadratic time, so only the first 30 count, as in the
 * Stream-Safe Text Format of UAX #15. The two half-width signs become marks.
 */
const mark = `[${marks}\\uff9e\\uff9f]`
const tooManyMarks = new RegExp(`(${mark}{30})${mark}+`, 'gu')
const settledRun = new RegExp(`[^${unsettled}]+`, 'gu')

/**
 * The marks that people leave out when they type: the accents of Latin, Greek and Cyrillic, the
 * vowel points of Hebrew and Arabic, the nukta of Devanagari, and the question mark and its like that
 * Armenian writes inside a word. Other marks spell another word, as the vowels of Hindi, the tones of
 * Thai and the dakuten of Japanese do, so they stay. So do those of й and ≠, and of the letters in
 * `spellings`.
 */
const accents = new RegExp(
  '(?!(?<=[aouAOU])\\u0308|(?<=[aA])\\u030a|(?<=[иИ])\\u0306|(?<=[<=>←-⋿])\\u0338)' +
    '[\\u0300-\\u036f\\u1ab0-\\u1aff\\u1dc0-\\u1dff\\u20d0-\\u20ff\\ufe20-\\ufe2f' +
    '\\u055b\\u055c\\u055e\\u0591-\\u05bd\\u05bf\\u05c1\\u05c2\\u05c4\\u05c5\\u05c7' +
    '\\u0610-\\u061a\\u0640\\u064b-\\u065f\\u0670\\u06d6-\\u06ed\\u093c]',
  'g'
)

/** Characters that Unicode does not decompose, and those that have a second form. */
const plainForms: Readonly<Record<string, string>> = {
  æ: 'ae',
  ɓ: 'b',
  đ: 'd',
  ɗ: 'd',
  ð: 'd',
  ħ: 'h',
  ƙ: 'k',
  ł: 'l',
  ŋ: 'n',
  ø: 'ö',
  œ: 'oe',
  ŧ: 't',
  þ: 'th',
  ƴ: 'y',
  ς: 'σ',
  // NFKD makes եւ of the Armenian և, whose capitals are ԵՎ.
  եւ: 'եվ',
  '⁄': '/',
  // The final forms of Hebrew, since a word that is being typed ends anywhere.
  '\u05da': '\u05db',
  '\u05dd': '\u05de',
  '\u05df': '\u05e0',
  '\u05e3': '\u05e4',
  '\u05e5': '\u05e6',
  // The forms of alef, yeh, kaf and heh in Arabic, Persian and Urdu, and teh marbuta as heh.
  '\u0671': '\u0627',
  '\u0649': '\u064a',
  '\u06cc': '\u064a',
  '\u06a9': '\u0643',
  '\u06c1': '\u0647',
  '\u06d5': '\u0647',
  '\u0629': '\u0647',
  // The Arabic signs for decimals, thousands and percent.
  '\u066b': '.',
  '\u066c': ',',
  '\u066a': '%',
  // Hindi writes a nasal vowel with chandrabindu or with anusvara.
  '\u0901': '\u0902',
  // The khanda ta of Bengali and the chillus of Malayalam are also written as a letter and a virama.
  '\u09ce': '\u09a4\u09cd',
  '\u0d7a': '\u0d23\u0d4d',
  '\u0d7b': '\u0d28\u0d4d',
  '\u0d7c': '\u0d30\u0d4d',
  '\u0d7d': '\u0d32\u0d4d',
  '\u0d7e': '\u0d33\u0d4d',
  '\u0d7f': '\u0d15\u0d4d',
  // In Thai and Lao, the vowel e typed twice looks like the vowel ae.
  '\u0e40\u0e40': '\u0e41',
  '\u0ec0\u0ec0': '\u0ec1'
}
const otherForms = new RegExp(Object.keys(plainForms).join('|'), 'g')
/**
 * Thai and Lao spell a tone mark after the vowel above a letter, but before the ring of the vowel am.
 * The other order looks the same, as in น้ำ, and normalization leaves it as it is.
 */
const swappedMarks =
  /[\u0e48-\u0e4b\u0ec8-\u0ecb][\u0e31\u0e34-\u0e37\u0eb1\u0eb4-\u0eb7\u0ebb]|[\u0e4d\u0ecd][\u0e48-\u0e4b\u0ec8-\u0ecb](?=[\u0e32\u0eb2])/g
const katakana = /[ァ-ヶヽヾ]/g
const katakanaOffset = 0x60

/** The result still has ä, ö, ü and å, for which there are `withoutUmlauts` and `spelledOut`. */
export function fold(text: string): string {
  if (!nonAscii.test(text)) return text.toLowerCase().replaceAll('`', "'")
  return text
    .toWellFormed()
    .replace(otherDigits, digit => String(valueOfDigit(digit)))
    .replace(gaps, ' ')
    .replace(apostrophes, "'")
    .replace(hyphens, '-')
    .replace(invisibles, '')
    .replace(tooManyMarks, '$1')
    .replace(settledRun, foldSettled)
}

function foldSettled(text: string): string {
  return text
    .normalize('NFKD')
    .replace(accents, '')
    // The way through upper case turns ẞ and ß into ss, and the dotless ı into i.
    .toLowerCase()
    .toUpperCase()
    .toLowerCase()
    // NFKD has made new ones, as of ŉ.
    .replace(apostrophes, "'")
    .replace(otherForms, form => plainForms[form] ?? form)
    .replace(swappedMarks, pair => pair.charAt(1) + pair.charAt(0))
    .replace(katakana, kana => String.fromCharCode(kana.charCodeAt(0) - katakanaOffset))
    .normalize('NFC')
}

/** What people type for these letters where a keyboard lacks them. */
const spellings: Readonly<Record<string, string>> = { ä: 'ae', ö: 'oe', ü: 'ue', å: 'aa' }
const umlauts = /[äöüå]/g

/** Turns the folded "müller" into "mueller". */
export const spelledOut = (word: string): string =>
  word.replace(umlauts, letter => spellings[letter] ?? letter)

/** Turns the folded "müller" into "muller". */
export const withoutUmlauts = (word: string): string =>
  word.replace(umlauts, letter => spellings[letter]?.charAt(0) ?? letter)
