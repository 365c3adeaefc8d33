/**
 * What editors, shells and mail programs add to a text that people save or paste: comments, quotes, `NAME=`, line breaks and spaces.
 *
 * A key, a ticket or an address has a fixed form, so the additions can be told from it and are taken off. A secret or a name may be any
 * text. There an addition may be a mistake, or may be what a running cluster was founded with, so it is only found, and the caller asks.
 */

/** Put before a secret or a name, this says that all the rest is meant as it is written. */
export const exactMark = 'dynamesh-exact:'

const QUOTE = `["'\`“”„‘’«»]`
const SHELL_WORDS = String.raw`(?:export\s+|set\s+|\$env:)`
const COMMENT_MARK = String.raw`(?:#+|\/\/+|\/\*+|;+|--|::|<!--|REM)`

const QUOTED = new RegExp(`^${QUOTE}.*${QUOTE}[,;]?$`, 's')
/** A generated password may have `=` in it by chance, so only names that people give to variables count. */
const ASSIGNMENT = new RegExp(
  String.raw`^(?:${SHELL_WORDS}\w+|[A-Z][A-Z\d_]{3,}|[\w.-]*(?:[Ss]ecret|[Pp]assword|[Zz]one))\s*=\s*[^=\s]|^[\w-]+:\s|^\{\s*"`
)
const COMMENT_LINE = new RegExp(String.raw`^${COMMENT_MARK}(?:\s|$)`)
const COMMENT_AT_END = /\s(?:#|\/\/)/
const LEADING_NAME = new RegExp(String.raw`^(?:\{\s*)?${SHELL_WORDS}?${QUOTE}?[\w.-]+${QUOTE}?\s*(?:=(?!$)|:(?!\/\/|\d+$))`)
const SURROUNDINGS = new RegExp(String.raw`${QUOTE}|[<>(){}[\],;\\]`, 'g')

/** The lines of a text without the spaces around them, whichever system ended them. */
export function trimmedLines(text: string): readonly string[] {
  return text.split(/\r\n|[\r\n]/).map(line => line.trim())
}

/** True for a trimmed line that begins with the mark of a comment and a space. */
export function isCommentLine(line: string): boolean {
  return COMMENT_LINE.test(line)
}

/** A key, ticket or peer id without what was added to it. What is left is not checked. */
export function bareToken(text: string): string {
  const lines = trimmedLines(text)
    .filter(line => !isCommentLine(line) && !/^(#|\/\/)/.test(line))
    .map(line => line.split(COMMENT_AT_END, 1).join(''))
  return lines
    .join('')
    .replace(LEADING_NAME, '')
    .replace(SURROUNDINGS, '')
    .replace(/[\s\p{Cc}\p{Cf}]/gu, '')
    .replace(/\.$/, '')
}

/** What a file's name seems to have picked up, to follow "has"; `undefined` if nothing. The answer does not quote the text. */
export function strayCharacters(text: string): string | undefined {
  if (text.includes('\0')) return 'zero bytes in it, as UTF-16 has when it is read as UTF-8'
  if (text.includes('\r')) return 'a carriage return in it, as a line of a Windows file has'
  if (text !== text.trim()) return 'a space or a line break at its start or end'
  if (/[\t\n]/.test(text)) return 'a tab or a line break in it'
  // Other scripts and emoji need joiners, which are invisible too.
  const isAsciiOtherwise = /^[ -~\p{Cf}\p{Z}]*$/u.test(text)
  if (/[\p{Cc}\p{Bidi_Control}]/u.test(text) || (isAsciiOtherwise && /[^ -~]/.test(text))) return 'an invisible character in it'
  return QUOTED.test(text) ? 'quotes around it' : undefined
}

/** The same for a secret or a name, which people also copy together with the rest of its line. */
export function strayParts(text: string): string | undefined {
  if (ASSIGNMENT.test(text)) return 'a name before it, as in NAME=value'
  return strayCharacters(text) ?? (isCommentLine(text) || COMMENT_AT_END.test(text) ? 'a comment in it' : undefined)
}

/** How to state either meaning of a text with stray parts. */
export const eitherMeaning: string = `Take that away, or, if the cluster already runs with the text as it is, write ${exactMark} directly before it`

/** Why the name of a zone or a cluster is in doubt, to follow the name of its option; `undefined` if it is not. */
export function nameDoubt(text: string): string | undefined {
  const stray = text.startsWith(exactMark) ? undefined : strayParts(text)
  return stray === undefined ? undefined : `${JSON.stringify(text.slice(0, 100))} has ${stray}. ${eitherMeaning}`
}

export function withoutExactMark(text: string): string {
  return text.startsWith(exactMark) ? text.slice(exactMark.length) : text
}
