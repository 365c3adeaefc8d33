/**
 * Finds the characters that a script or a `.env` file leaves in a path, a name or a secret. For
 * example, `docker run --env-file` keeps the quotes of `ZONE="eu-west"`. The caller refuses such a
 * text and never cleans it. A cluster may already run with the quotes in its name or its secret,
 * and a peer that removed them would no longer be let in. `exactMark` is a prefix by which the user
 * says that the text is meant as it is.
 */
import { exactMark } from '../../../store/support/exact-mark.ts'

const QUOTED = /^["'`“”„‘’«»].*["'`“”„‘’«»][,;]?$/s

/**
 * Says what is stray in `text`, as words that complete "The name has ...". Returns `undefined` if
 * nothing is. The words never repeat `text`, because it may be a secret.
 */
export function strayCharacters(text: string): string | undefined {
  if (text.includes('\r')) return 'a carriage return in it, as a line of a Windows file has'
  if (text !== text.trim()) return 'a space or a line break at its start or end'
  if (/[\t\n]/.test(text)) return 'a tab or a line break in it'
  // Some writing systems and emoji need invisible joiners. So an invisible character counts as
  // stray only in a text that is otherwise ASCII. Control characters always count.
  const isAsciiOtherwise = /^[ -~\p{Cf}\p{Z}]*$/u.test(text)
  if (/[\p{Cc}\p{Bidi_Control}]/u.test(text) || (isAsciiOtherwise && /[^ -~]/.test(text)))
    return 'an invisible character in it'
  return QUOTED.test(text) ? 'quotes around it' : undefined
}

/** The advice for a name or a secret with stray characters. */
export const removeOrMark: string = `Take that away, or, if the cluster already runs with the text as it is, write ${exactMark} directly before it`
