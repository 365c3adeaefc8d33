/** The keys of the words in scripts that have spaces. Texts and queries are folded. */
import { letters, marks } from './characters.ts'
import { spelledOut, withoutUmlauts } from './fold.ts'
import { matchesOf } from './texts.ts'

/** What follows the first character of a word. It takes the signs of C++, C# and A+. */
const rest = `[${letters}${marks}\\d]*[+#]{0,2}`
const nextPart = `[${letters}\\d]${rest}`
/** A word, and a look at the parts that are joined to it. Each of those is a word too. */
const wordOfText = new RegExp(`[${letters}]${rest}(?=((?:['&._-]${nextPart}){0,8}))`, 'gu')
/**
 * In a query, a hyphen separates words, so that "oat-milk" finds "oat milk". But a single letter
 * would say too little by itself, so "e-mail" and "R&D" are one word each. The D of
 * "3D-printer" is no single letter.
 */
const wordOfQuery = new RegExp(
  `[${letters}](?:(?<!\\d.)[&-](?=[${letters}\\d]))?${rest}(?:'${nextPart}){0,7}`,
  'gu'
)
const joiners = /['&._-]/g
const hashtagOrMention = new RegExp(`[#@][${letters}\\d][${letters}${marks}\\d]*`, 'gu')

const hebrewOrArabic = /^[\u05d0-\u064a]/
/**
 * The *proclitics* of Arabic and Hebrew, which are small words that are written as part of the next.
 * Their letters also begin ordinary words, so enough letters must remain.
 */
const proclitics = [
  // Arabic: "and"; what precedes the article; and all of that with the article.
  /^\u0648(?=...)/,
  /^[\u0648\u0641]?[\u0628\u0643]?(?=\u0627\u0644..)/,
  /^[\u0648\u0641]?(?:[\u0628\u0643]?\u0627|\u0644)\u0644(?=..)/,
  // Hebrew, in the order in which they pile up: "and", "that" or "when", a preposition, "the".
  /^\u05d5(?=...)/,
  /^\u05d5?\u05db?\u05e9(?=...)/,
  /^\u05d5?(?:\u05db?\u05e9)?[\u05d1\u05db\u05dc\u05de](?=...)/,
  /^\u05d5?(?:\u05db?\u05e9)?[\u05d1\u05db\u05dc\u05de]?\u05d4(?=...)/
]
/**
 * A query drops the article of Arabic, and the l' of French, Italian and Catalan. A text has a key
 * without it. Other elisions stay, since D'Angelo is not Angelo.
 */
const article = /^\u0627\u0644(?=...)|^l'(?=[aehiouy])/

/**
 * A word has a key for each way to type it. "E-Müll" has "emull", "emuell", "mull" and "muell".
 */
export function keysOfWords(text: string): readonly string[] {
  const keys: string[] = []
  for (const [first, joined] of matchesOf(text, wordOfText)) {
    const word = joined ? first + joined.replace(joiners, '') : first
    for (const key of spellingsOf(word)) {
      keys.push(key)
      if (hebrewOrArabic.test(key)) keys.push(...proclitics.map(each => key.replace(each, '')))
    }
  }
  return keys.concat((text.match(hashtagOrMention) ?? []).flatMap(spellingsOf))
}

function spellingsOf(word: string): readonly string[] {
  const plain = withoutUmlauts(word)
  return plain === word ? [word] : [plain, spelledOut(word)]
}

export function prefixesOfWords(query: string): readonly string[] {
  return [...(query.match(wordOfQuery) ?? []), ...(query.match(hashtagOrMention) ?? [])].map(word =>
    withoutUmlauts(word).replace(article, '').replace(joiners, '')
  )
}
