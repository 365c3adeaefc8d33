/** Notices a secret that is accepted, but was probably pasted with something around it. */
import { exactMark } from '../../../dynamo/core/text/pasted-text.ts'
import { eitherMeaning, strayParts } from '../../../dynamo/core/text/stray-text.ts'
import { LETTERS, groups, groupLetters, secretLengthMax } from './secret.ts'

const GROUP = `[${LETTERS}]{${groupLetters}}`
const CREATED = new RegExp(`^${GROUP}(-${GROUP}){${groups - 1}}$`)
/**
 * Output of `newSecret` between punctuation or after `name=`, perhaps with the dashes of a word
 * processor.
 */
const DECORATED = new RegExp(
  String.raw`^(\w+=)?[^\p{L}\p{N}]*${GROUP}(\p{Pd}${GROUP}){${groups - 1}}[^\p{L}\p{N}]*$`,
  'u'
)

/** True for a text of exactly the form that `newSecret` gives. */
export function isCreatedSecret(text: string): boolean {
  return CREATED.test(text)
}

/**
 * Why a secret may not be what its user meant, and how to state either meaning; else `undefined`.
 * The answer does not quote it.
 */
export function secretWarning(given: string): string | undefined {
  const stray = strayInSecret(given.trim())
  return stray === undefined ? undefined : `the secret has ${stray}. ${eitherMeaning}`
}

function strayInSecret(text: string): string | undefined {
  // No cluster runs with a secret that is too long or has several lines, so these have only one
  // meaning.
  if (text.startsWith(exactMark) || text.length > secretLengthMax || /[\r\n]/.test(text))
    return undefined
  const words = text.split(/\s+/)
  const isDecorated =
    !isCreatedSecret(text) && [words.join(''), ...words].some(word => DECORATED.test(word))
  return (
    strayParts(text) ??
    (isDecorated ? 'spaces, punctuation or words added to what "dynamesh secret" makes' : undefined)
  )
}
