/**
 * Input sanitising. Strips what editors, shells and mail programs add to a text that people save or
 * paste: comments, quotes, `NAME=`, line breaks and spaces.
 *
 * A key, a ticket or an address has a fixed form, so the additions can be told from it and are
 * taken off. A secret or a name may be any text. There an addition may be a mistake, or may be what
 * a running cluster was founded with, so it is only detected (`stray-text.ts`).
 */

/** Put before a secret or a name, this says that all the rest is meant as it is written. */
export const exactMark = 'dynamesh-exact:'

export const QUOTE: string = `["'\`“”„‘’«»]`
/** What precedes a variable's name in sh, cmd and PowerShell. */
export const SHELL_WORDS: string = String.raw`(?:export\s+|set\s+|\$env:)`
const COMMENT_MARK = String.raw`(?:#+|\/\/+|\/\*+|;+|--|::|<!--|REM)`

const COMMENT_LINE = new RegExp(String.raw`^${COMMENT_MARK}(?:\s|$)`)
export const COMMENT_AT_END: RegExp = /\s(?:#|\/\/)/
/**
 * An assignment's left side, such as `export KEY=` or `{ "key":`. It does not match base64 padding
 * at the end, a URL's `://`, or a `:port`.
 */
const LEADING_NAME = new RegExp(
  String.raw`^(?:\{\s*)?${SHELL_WORDS}?${QUOTE}?[\w.-]+${QUOTE}?\s*(?:=(?!$)|:(?!\/\/|\d+$))`
)
/** Quotes, brackets and separators. */
const PUNCTUATION = new RegExp(String.raw`${QUOTE}|[<>(){}[\],;\\]`, 'g')

/** The lines of a text without the spaces around them, whichever system ended them. */
export function trimmedLines(text: string): readonly string[] {
  return text.split(/\r\n|[\r\n]/).map(line => line.trim())
}

/** True for a trimmed line that begins with the mark of a comment and a space. */
export function isCommentLine(line: string): boolean {
  return COMMENT_LINE.test(line)
}

/**
 * A key, ticket or peer id without comments, `NAME=`, punctuation, whitespace, invisible characters
 * and a final full stop. The result is not validated.
 */
export function bareToken(text: string): string {
  const lines = trimmedLines(text)
    .filter(line => !isCommentLine(line) && !/^(#|\/\/)/.test(line))
    .map(line => line.split(COMMENT_AT_END, 1).join(''))
  return lines
    .join('')
    .replace(LEADING_NAME, '')
    .replace(PUNCTUATION, '')
    .replace(/[\s\p{Cc}\p{Cf}]/gu, '')
    .replace(/\.$/, '')
}

export function withoutExactMark(text: string): string {
  return text.startsWith(exactMark) ? text.slice(exactMark.length) : text
}
