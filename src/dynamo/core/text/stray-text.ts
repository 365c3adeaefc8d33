/**
 * Finds what a secret, a name or a path seems to have picked up when it was saved or pasted. It may
 * be meant, so the caller asks or warns.
 */
import { COMMENT_AT_END, exactMark, isCommentLine, QUOTE, SHELL_WORDS } from './pasted-text.ts'

const QUOTED = new RegExp(`^${QUOTE}.*${QUOTE}[,;]?$`, 's')
/**
 * Matches the start of `export NAME=value`, `SOME_NAME=value`, YAML's `name: value`, or a JSON
 * object. A generated password may have `=` in it by chance, so only names that people give to
 * variables count.
 */
const ASSIGNMENT = new RegExp(
  String.raw`^(?:${SHELL_WORDS}\w+|[A-Z][A-Z\d_]{3,}|[\w.-]*(?:[Ss]ecret|[Pp]assword|[Zz]one))\s*=\s*[^=\s]|^[\w-]+:\s|^\{\s*"`
)

/**
 * What a file's name seems to have picked up, to follow "has"; `undefined` if nothing. The answer
 * does not quote the text.
 */
export function strayCharacters(text: string): string | undefined {
  if (text.includes('\0')) return 'zero bytes in it, as UTF-16 has when it is read as UTF-8'
  if (text.includes('\r')) return 'a carriage return in it, as a line of a Windows file has'
  if (text !== text.trim()) return 'a space or a line break at its start or end'
  if (/[\t\n]/.test(text)) return 'a tab or a line break in it'
  // Other scripts and emoji need joiners, which are invisible too.
  const isAsciiOtherwise = /^[ -~\p{Cf}\p{Z}]*$/u.test(text)
  if (/[\p{Cc}\p{Bidi_Control}]/u.test(text) || (isAsciiOtherwise && /[^ -~]/.test(text)))
    return 'an invisible character in it'
  return QUOTED.test(text) ? 'quotes around it' : undefined
}

/** The same for a secret or a name, which people also copy together with the rest of its line. */
export function strayParts(text: string): string | undefined {
  if (ASSIGNMENT.test(text)) return 'a name before it, as in NAME=value'
  return (
    strayCharacters(text) ??
    (isCommentLine(text) || COMMENT_AT_END.test(text) ? 'a comment in it' : undefined)
  )
}

/** How to state either meaning of a text with stray parts. */
export const eitherMeaning: string = `Take that away, or, if the cluster already runs with the text as it is, write ${exactMark} directly before it`

/**
 * Why the name of a zone or a cluster is in doubt, to follow the name of its option; `undefined` if
 * it is not.
 */
export function nameDoubt(text: string): string | undefined {
  const stray = text.startsWith(exactMark) ? undefined : strayParts(text)
  return stray === undefined
    ? undefined
    : `${JSON.stringify(text.slice(0, 100))} has ${stray}. ${eitherMeaning}`
}
