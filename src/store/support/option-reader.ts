/**
 * Reads and copies an options object once, and reports all its problems together.
 *
 * Only own properties of a plain object count, so a class instance, a Map or a polluted prototype
 * cannot supply options. A getter that throws is reported as an invalid option, not as an internal
 * error.
 */
import { eventTag } from './event-tag.ts'
import { writeStep } from './write-step.ts'
import { didYouMean } from '../../dynamo/core/text/did-you-mean.ts'
import { StoreError, type ErrorCode } from '../../dynamo/core/errors.ts'
import { kindOf, reasonOf, utf8Bytes } from './text.ts'
import { droppedRelays } from './dropped-relays.ts'
import { checkLink, formerLinks } from './link-change.ts'
import { madeHere } from './made-here.ts'
import { omitsExpiry } from './named-expiry.ts'
import { networkGate } from './network-gate.ts'
import { resolutionOption } from './resolution-option.ts'
import { startsFrozen } from './starts-frozen.ts'

/** Options that the library passes to itself. They are symbols, and are not reported as unknown. */
const privateOptions: readonly symbol[] = [
  writeStep,
  eventTag,
  omitsExpiry,
  resolutionOption,
  startsFrozen,
  networkGate,
  droppedRelays,
  madeHere,
  formerLinks,
  checkLink
]

/** A problem of one option. */
interface Problem {
  readonly code: ErrorCode
  readonly message: string
}

export class OptionReader {
  readonly #what: string
  /**
   * Names and values of the given options, as parallel arrays: they are few, and are read for every
   * request.
   */
  readonly names: string[] = []
  readonly #values: unknown[] = []
  readonly #problems: Problem[] = []

  /**
   * Reads the properties of `options` that are in `known`, each once; others are reported with the
   * nearest known name. `what` names the options object in error messages.
   */
  constructor(what: string, options: unknown, known: readonly string[]) {
    this.#what = what
    if (options === undefined) return
    if (typeof options !== 'object' || options === null)
      throw new StoreError('ERR_OPTIONS', `${what} must be an object, got ${kindOf(options)}.`)
    try {
      if (!isPlain(options))
        throw new StoreError(
          'ERR_OPTIONS',
          `${what} must be a plain object, ` +
            `got ${Array.isArray(options) ? 'an array' : 'an instance of a class'}.`
        )
      for (const name of Reflect.ownKeys(options)) this.#read(options, name, known)
    } catch (error) {
      if (error instanceof StoreError) throw error
      throw new StoreError('ERR_OPTIONS', `${what} could not be read: ${reasonOf(error)}.`, {
        cause: error
      })
    }
  }

  #read(options: object, name: string | symbol, known: readonly string[]): void {
    if (typeof name === 'symbol' && privateOptions.includes(name)) return
    if (typeof name === 'symbol') this.problem('ERR_OPTIONS', `${String(name)} is not an option`)
    else if (!known.includes(name))
      this.problem(
        'ERR_OPTIONS',
        `${JSON.stringify(name)} is not an option${suggestion(name, known)}`
      )
    else {
      const value = this.check<unknown>(name, () => Reflect.get(options, name))
      if (value === undefined) return
      this.names.push(name)
      this.#values.push(value)
    }
  }

  /** The value as it was given, or `undefined`. */
  get(name: string): unknown {
    const index = this.names.indexOf(name)
    return index < 0 ? undefined : this.#values[index]
  }

  problem(code: ErrorCode, message: string): void {
    this.#problems.push({ code, message })
  }

  /** Runs a check of the option `name`. If it throws, records a problem and returns `undefined`. */
  check<Result>(name: string, look: () => Result): Result | undefined {
    try {
      return look()
    } catch (error) {
      this.problem(
        'ERR_OPTIONS',
        `${name} could not be read: ${reasonOf(error).replace(/\.$/, '')}`
      )
      return undefined
    }
  }

  text(name: string, fallback: string, bytesMax: number, value: unknown = this.get(name)): string {
    if (value === undefined) return fallback
    const bytes = typeof value === 'string' && value.isWellFormed() ? utf8Bytes(value) : 0
    if (bytes > 0 && bytes <= bytesMax) return value as string
    this.problem('ERR_OPTIONS', `${name} must be a text of 1..${bytesMax} bytes`)
    return fallback
  }

  integer<Fallback extends number | undefined>(
    name: string,
    fallback: Fallback,
    min: number,
    max: number,
    code: ErrorCode = 'ERR_OPTIONS'
  ): number | Fallback {
    const value = this.get(name)
    if (value === undefined) return fallback
    if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max)
      return value
    const got = typeof value === 'number' ? String(value) : kindOf(value)
    this.problem(code, `${name} must be an integer in ${min}..${max}, got ${got}`)
    return fallback
  }

  boolean(name: string, fallback: boolean): boolean {
    const value = this.get(name)
    if (value === undefined || typeof value === 'boolean') return value ?? fallback
    this.problem('ERR_OPTIONS', `${name} must be true or false, got ${kindOf(value)}`)
    return fallback
  }

  texts(name: string, fallback: readonly string[], countMax: number): readonly string[] {
    const value = this.get(name)
    if (value === undefined) return fallback
    const texts = this.check(name, () =>
      Array.isArray(value) && value.length <= countMax ? Array.from(value as unknown[]) : undefined
    )
    if (texts?.every(item => typeof item === 'string') === true) return texts
    this.problem('ERR_OPTIONS', `${name} must be an array of at most ${countMax} texts`)
    return fallback
  }

  signal(name: string): AbortSignal | undefined {
    const value = this.get(name)
    if (value === undefined) return undefined
    // Reading `aborted` fails for an object that only inherits from AbortSignal.
    const isSignal = this.check(
      name,
      () => value instanceof AbortSignal && typeof value.aborted === 'boolean'
    )
    if (isSignal === true) return value as AbortSignal
    this.problem('ERR_OPTIONS', `${name} must be an AbortSignal, got ${kindOf(value)}`)
    return undefined
  }

  /**
   * Reads an option that must be an object with the given methods. Returns `undefined` if it is
   * missing or lacks a method, and leaves it to the caller to report that.
   */
  parts<Value>(name: string, functions: readonly string[]): Value | undefined {
    const value = this.get(name)
    if (typeof value !== 'object' || value === null) return undefined
    const complete = this.check(name, () =>
      functions.every(part => typeof Reflect.get(value, part) === 'function')
    )
    return complete === true ? (value as Value) : undefined
  }

  /**
   * Throws one error that lists everything that is wrong; its code is that of the first problem.
   */
  finish(): void {
    const [first] = this.#problems
    if (first === undefined) return
    const messages = this.#problems.map(problem => problem.message)
    throw new StoreError(first.code, `${this.#what}: ${messages.join('; ')}.`, {
      details: { problems: messages }
    })
  }
}

/**
 * True for an object literal, also one from another realm, such as an iframe. That realm has its
 * own `Object.prototype`, which is recognised by having no prototype and an own `isPrototypeOf`.
 */
function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value)
  if (prototype === null || prototype === Object.prototype) return true
  return (
    Object.getPrototypeOf(prototype) === null && Object.hasOwn(prototype as object, 'isPrototypeOf')
  )
}

function suggestion(name: string, known: readonly string[]): string {
  const meant = didYouMean(name, known)
  return meant === undefined ? '' : `; did you mean ${meant}?`
}
