/**
 * From words on the command line to an {@link Invocation}. `node:util` splits the words; this file
 * interprets them. Each error names the flag and the value that was typed.
 */
import { parseArgs } from 'node:util'
import { suggestion } from '../../../dynamo/core/text/did-you-mean.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { exactMark, withoutExactMark } from '../../../store/support/exact-mark.ts'
import { removeOrMark, strayCharacters } from '../terminal/stray-characters.ts'
import { Invocation, type Command, type Flag, type Flags, type FlagValue } from './command.ts'

const DURATION_UNITS_MS: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000
}

/**
 * The most words of a command line. The time that `node:util` takes grows with the square of their
 * number.
 */
const wordsMax = 4096

interface OptionToken {
  readonly name: string
  readonly rawName: string
  readonly value: string | undefined
  readonly inlineValue: boolean | undefined
}

export function usageError(message: string): StoreError {
  return new StoreError('ERR_USAGE', message)
}

/** Parses the words after the command's name. */
export function parseInvocation(command: Command, words: readonly string[]): Invocation {
  // A word of short flags, such as `-abc`, counts as one word for each flag.
  const count = words.reduce((sum, word) => sum + (/^-[^-]/.test(word) ? word.length - 1 : 1), 0)
  if (count > wordsMax)
    throw usageError(
      `The command line has more than ${wordsMax} flags and arguments. Write a value that begins with a dash as --value=-x.`
    )
  const tokens = tokenize(command.flags, words)
  const values = new Map<string, FlagValue>()
  const positionals: string[] = []
  for (const token of tokens) {
    if (token.kind === 'positional') positionals.push(token.value)
    else if (token.kind === 'option') addOption(values, command.flags, token)
  }
  if (!values.has('help')) checkPositionals(command, positionals)
  return new Invocation(command, values, positionals)
}

/**
 * The value of a flag from its text; `where` is how the flag was written, for the error message.
 */
export function parseFlagText(flag: Flag, where: string, text: string): FlagValue {
  if (flag.takesAll === true && text === 'all') return text
  if (flag.kind === 'integer') return parseInteger(flag, where, text)
  if (flag.kind === 'duration') return parseDuration(flag, where, text)
  return flag.isName === true ? parseName(where, text) : text
}

/**
 * Refuses a name with characters that look like a mistake, such as quotes around it. A user who
 * means those characters writes `dynamesh-exact:` (`exactMark`) before the name, and the mark is
 * removed here.
 */
function parseName(where: string, text: string): string {
  const stray = text.startsWith(exactMark) ? undefined : strayCharacters(text)
  if (stray !== undefined)
    throw usageError(
      `${where} ${JSON.stringify(text.slice(0, 100))} has ${stray}. ${removeOrMark}.`
    )
  return withoutExactMark(text)
}

function tokenize(flags: Flags, words: readonly string[]): ReturnType<typeof parseTokens> {
  const options: Record<string, { type: 'string' | 'boolean'; multiple: true; short?: string }> = {}
  for (const [name, flag] of Object.entries(flags)) {
    options[name] = {
      type: flag.kind === 'switch' ? 'boolean' : 'string',
      multiple: true,
      ...(flag.short === undefined ? {} : { short: flag.short })
    }
  }
  return parseTokens(words, options)
}

type Token =
  | { readonly kind: 'positional'; readonly value: string }
  | ({ readonly kind: 'option' } & OptionToken)
  | { readonly kind: 'option-terminator' }

function parseTokens(
  words: readonly string[],
  options: Record<string, { type: 'string' | 'boolean'; multiple: true; short?: string }>
): readonly Token[] {
  return parseArgs({
    args: [...words],
    options,
    strict: false,
    allowPositionals: true,
    tokens: true
  }).tokens
}

function addOption(values: Map<string, FlagValue>, flags: Flags, token: OptionToken): void {
  const flag = Object.hasOwn(flags, token.name) ? flags[token.name] : undefined
  if (flag === undefined) throw unknownFlag(flags, token)
  const value = optionValue(flag, token)
  if (flag.kind === 'list') {
    const before = values.get(token.name)
    values.set(token.name, [...(typeof before === 'object' ? before : []), String(value)])
    return
  }
  if (flag.kind !== 'switch' && values.has(token.name))
    throw usageError(`${token.rawName} is given more than once; it takes one value.`)
  values.set(token.name, value)
}

function optionValue(flag: Flag, token: OptionToken): FlagValue {
  if (flag.kind === 'switch') {
    if (token.value === undefined) return true
    throw usageError(`${token.rawName} takes no value, but '${token.value}' was given.`)
  }
  const placeholder = flag.value ?? 'VALUE'
  if (token.value === undefined)
    throw usageError(`${token.rawName} needs a value: ${token.rawName} ${placeholder}.`)
  if (token.inlineValue !== true && token.value.startsWith('--')) {
    throw usageError(
      `${token.rawName} needs a value, but '${token.value}' follows; if that is the value, write ${token.rawName}=${token.value}.`
    )
  }
  return parseFlagText(flag, token.rawName, token.value)
}

function parseInteger(flag: Flag, where: string, text: string): number {
  const { min = 0, max = Number.MAX_SAFE_INTEGER } = flag
  const value = /^-?\d{1,16}$/.test(text) ? Number(text) : Number.NaN
  if (Number.isSafeInteger(value) && value >= min && value <= max) return value
  const all = flag.takesAll === true ? "'all' or " : ''
  throw usageError(
    `${where} takes ${all}a whole number from ${min} to ${max}, and '${text}' is not one.`
  )
}

function parseDuration({ max = Infinity }: Flag, where: string, text: string): number {
  const [, digits, unit = ''] = /^(\d{1,9}(?:\.\d{1,3})?)(ms|s|m|h|d)$/.exec(text) ?? []
  const valueMs = Math.round(Number(digits) * (DURATION_UNITS_MS[unit] ?? Number.NaN))
  if (valueMs > max)
    throw new StoreError(
      'ERR_TIMEOUT_RANGE',
      `${where} takes at most ${max / 60_000}m, and '${text}' is longer.`
    )
  if (Number.isSafeInteger(valueMs)) return valueMs
  throw usageError(
    `${where} takes a time with its unit, like 500ms, 5s or 1m, and '${text}' is not one.`
  )
}

/**
 * Quotes a word for an error message. A long word that is not a path or an address may be a
 * misplaced secret, and is not echoed, because the message ends up in a log when the command runs
 * as a system service.
 */
function shown(word: string): string {
  if (word.includes('secret=')) return 'an invite link, which belongs in the file of --invite-file'
  if (word.length >= 16 && !/[/.:]/.test(word)) return `a word of ${word.length} characters`
  return word.startsWith('-') ? word : `'${word}'`
}

function unknownFlag(flags: Flags, token: OptionToken): StoreError {
  const names = Object.keys(flags)
  const help = 'Add --help to see the flags of this command.'
  return usageError(
    `There is no flag ${shown(token.rawName)}.${suggestion(token.name, names, '--') || ` ${help}`}`
  )
}

function checkPositionals(command: Command, positionals: readonly string[]): void {
  const missing = command.arguments.find(
    (argument, index) => argument.required && positionals[index] === undefined
  )
  if (missing !== undefined)
    throw usageError(`${command.name} needs ${missing.name}: ${usageLine(command)}`)
  const extra = positionals[command.arguments.length]
  if (extra !== undefined && command.arguments.at(-1)?.repeated !== true)
    throw usageError(
      `There is one argument too many: ${shown(extra)}. Usage: ${usageLine(command)}`
    )
}

/** `dynamesh name ARGUMENTS [flags]`. */
export function usageLine(command: Command): string {
  const parts = command.arguments.map(({ name, required, repeated }) => {
    const word = repeated === true ? `${name}…` : name
    return required ? word : `[${word}]`
  })
  return ['dynamesh', command.name, ...parts, '[flags]'].join(' ')
}
