/**
 * Generates cluster secrets, and checks the strength of those that users supply.
 */
import { withoutExactMark } from '../../support/exact-mark.ts'
import type { Random } from '../../../dynamo/ports/random.ts'

/** Letters and digits that are hard to confuse; 5 bits each. */
const LETTERS = '23456789abcdefghijkmnpqrstuvwxyz'
const groups = 5
const groupLetters = 5
const GROUP = `[${LETTERS}]{${groupLetters}}`
/** Finds the output of {@link newSecret} anywhere in a text. */
export const CREATED_SECRET: RegExp = new RegExp(`${GROUP}(-${GROUP}){${groups - 1}}`)
/** Enough entropy to resist brute force, even with cheap guesses. */
const bitsMin = 90
/**
 * The fewest words that a passphrase must have. An attacker guesses whole words from a dictionary,
 * so long words are hardly safer than short ones.
 */
const wordsMin = 6
/** Rows and columns of the usual keyboards. */
const KEYBOARD_RUNS =
  '1234567890qwertyuiopasdfghjklzxcvbnm qwertzuiop yxcv azertyuiopqsdfghjklmwxcv !@#$%^&*() ' +
  '1qaz2wsx3edc4rfv5tgb6yhn7ujm qazwsxedcrfvtgbyhnujm'
/** Those runs of keys, forwards and backwards. */
const WALKS = `${KEYBOARD_RUNS} ${KEYBOARD_RUNS.split('').reverse().join('')}`
/**
 * Matches {@link newSecret} output and padded base64. Such a secret is random, and may look like a
 * few words only by chance, so it is not judged as a passphrase.
 */
const GENERATED = new RegExp(`^([${LETTERS}]{${groupLetters}}(-|$)){${groups}}$|^[\\w+/]+=+$`)
/** Longest secret in characters. */
export const secretLengthMax = 1024

/** A new secret of 125 random bits, in five groups that can be read out. */
export function newSecret(random: Random): string {
  const letters = Array.from(
    random.bytes(groups * groupLetters),
    byte => LETTERS[byte % LETTERS.length] as string
  )
  return Array.from({ length: groups }, (_, group) =>
    letters.slice(group * groupLetters, (group + 1) * groupLetters).join('')
  ).join('-')
}

/** True for a secret that has the form of those from {@link newSecret}. */
export function isGeneratedSecret(secret: string): boolean {
  // `GENERATED` also matches padded base64, which `newSecret` never makes.
  return GENERATED.test(secret) && !secret.endsWith('=')
}

/**
 * The secret that a text stands for. Spaces around it do not count. Nor does the prefix
 * `dynamesh-exact:`, by which a user tells the command line that an odd-looking secret is meant.
 */
export function meantSecret(text: string): string {
  return withoutExactMark(text.trim()).trim()
}

/**
 * Checks a secret that a user has supplied. Returns a message that says why it is refused and what
 * to do, or `undefined` if it is accepted. The message never quotes the secret.
 */
export function secretRefusal(given: unknown): string | undefined {
  // A text of several lines is most likely the whole of a file, with comments or with an old secret
  // beside the new one. So it gets advice of its own, and is not told to make a new secret.
  if (typeof given === 'string' && /[\r\n]/.test(given.trim()))
    return (
      'the secret has more than one line. ' +
      'Leave out lines of comment, and give several secrets as a list'
    )
  const problem = secretProblem(typeof given === 'string' ? meantSecret(given) : given)
  return problem === undefined
    ? undefined
    : `the secret ${problem}: "npx dynamesh secret" makes a strong one`
}

/**
 * Why a text cannot protect a cluster, or `undefined` when it may. The answer tells nothing of the
 * text but its length or kind.
 */
export function secretProblem(secret: unknown): string | undefined {
  if (typeof secret !== 'string' || !secret.isWellFormed()) return 'is no text'
  if (secret.length > secretLengthMax)
    return `has ${secret.length} characters; the most is ${secretLengthMax}`
  if (/[\r\n]/.test(secret)) return 'has more than one line'
  if (isFewWords(secret)) return `is too easy to guess (fewer than ${wordsMin} plain words)`
  if (bitsOf(secret) >= bitsMin) return undefined
  return `is too easy to guess (${secret.length} characters, some of them predictable)`
}

function isFewWords(secret: string): boolean {
  // Words are recognised only in printable ASCII.
  if (GENERATED.test(secret) || /[^ -~]/.test(secret)) return false
  // `blueHorse42` and `BLUE-HORSE-42` each have three words.
  const words = secret.match(/[a-z]/.test(secret) ? /[A-Z][a-z]*|[a-z]+|\d+/g : /[A-Z]+|\d+/g) ?? []
  // Up to four digits, or something pronounceable: it has a vowel, and no four consonants in a row.
  const isPlain = (word: string): boolean =>
    /^\d{1,4}$|^(?=.*[aeiouy])(?!.*[^aeiouy]{4}).{1,25}$/i.test(word)
  return words.length > 0 && words.length < wordsMin && words.every(isPlain)
}

/**
 * An upper bound on entropy. Assumes that each character not predictable from earlier ones is
 * random within the character classes used.
 */
function bitsOf(secret: string): number {
  const characterClasses = [
    { pattern: /\d/, size: 10 },
    { pattern: /[a-z]/, size: 26 },
    { pattern: /[A-Z]/, size: 26 },
    { pattern: /[^\da-zA-Z]/, size: 32 }
  ]
  const alphabetSize = characterClasses
    .filter(({ pattern }) => pattern.test(secret))
    .reduce((sum, { size }) => sum + size, 0)
  // A character is predictable if it continues a run, such as `abc`, `111` or `qwe`. It is also
  // predictable if it and the two characters before it have occurred together earlier, as with the
  // last `m` of `k7m-k7m`.
  const isStep = (place: number): boolean =>
    Math.abs(secret.charCodeAt(place) - secret.charCodeAt(place - 1)) <= 1
  let unpredictable = 0
  for (let place = 0; place < secret.length; place++) {
    // Require a run of three: two adjacent characters often occur by chance.
    const three = secret.slice(place - 2, place + 1)
    const isRun =
      place >= 2 && ((isStep(place) && isStep(place - 1)) || WALKS.includes(three.toLowerCase()))
    const isRepeated = place >= 3 && secret.slice(0, place).includes(three)
    if (!isRun && !isRepeated) unpredictable += 1
  }
  return unpredictable * Math.log2(Math.max(alphabetSize, 2))
}
