/**
 * Spells Korean syllables as the keys that are pressed for them. On the way to 장바구니, a search box
 * shows 장ㅂ, 장바, 장박 and 장바군. As keystrokes, each of those is a prefix of the word.
 */

/** NFKD turns the letters of a keyboard into those of which Unicode composes syllables. */
const listOf = (letters: string): readonly string[] => letters.normalize('NFKD').split(',')

/** The vowels and the final consonants are in the order of Unicode's syllables. */
const vowels = listOf(
  'ㅏ,ㅐ,ㅑ,ㅒ,ㅓ,ㅔ,ㅕ,ㅖ,ㅗ,ㅗㅏ,ㅗㅐ,ㅗㅣ,ㅛ,ㅜ,ㅜㅓ,ㅜㅔ,ㅜㅣ,ㅠ,ㅡ,ㅡㅣ,ㅣ'
)
/**
 * A space follows each final consonant, so that 물 (water) is no prefix of 무료 (free). A query that
 * is still being typed drops its last space, since that consonant may begin the next syllable.
 */
const finals = listOf(
  ',ㄱ,ㄲ,ㄱㅅ,ㄴ,ㄴㅈ,ㄴㅎ,ㄷ,ㄹ,ㄹㄱ,ㄹㅁ,ㄹㅂ,ㄹㅅ,ㄹㅌ,ㄹㅍ,ㄹㅎ,ㅁ,ㅂ,ㅂㅅ,ㅅ,ㅆ,ㅇ,ㅈ,ㅊ,ㅋ,ㅌ,ㅍ,ㅎ'
).map(consonants => consonants.replace(/./g, '$& '))
const firstInitial = 0x1100
const firstSyllable = 0xac00

export const keystrokesOf = (text: string): string =>
  text.replace(/[가-힣]/g, syllable => {
    const number = syllable.charCodeAt(0) - firstSyllable
    const open = Math.floor(number / finals.length)
    const initial = String.fromCharCode(firstInitial + Math.floor(open / vowels.length))
    return `${initial}${vowels[open % vowels.length]}${finals[number % finals.length]}`
  })
