/**
 * Reads the names and options in a request's URL.
 *
 * A *name* is a variable part of the path, such as a key. Names are bytes, so they are
 * percent-decoded here and not by `URL`, which would replace what is not UTF-8. No URL can have `.`
 * or `..` as a part of its path, and some proxies change `%2F` there. So any name can also be given
 * in the query, with a dash in its place in the path: for the key `..`, the path has `-` and the
 * query has `key=..`.
 */
import { suggestion } from '../../dynamo/core/text/did-you-mean.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { textOf, utf8 } from '../../store/support/text.ts'

const TYPES = {
  r: 'integer',
  w: 'integer',
  timeoutMs: 'integer',
  expiresAt: 'integer',
  limit: 'integer',
  sloppy: 'boolean',
  force: 'boolean',
  reverse: 'boolean',
  requestId: 'text',
  cursor: 'text',
  from: 'bytes',
  to: 'bytes'
} as const

type Option = keyof typeof TYPES
type ValueOf<Name extends Option> = {
  integer: number
  boolean: boolean
  text: string
  bytes: Uint8Array
}[(typeof TYPES)[Name]]
type Options = { readonly [Name in Option]?: ValueOf<Name> }

/** A parameter of the query. Only `group` may be repeated. */
export type Parameter = Option | 'group'

/**
 * `EventSource` can send no header, so an app's login may take its token from this query parameter
 * (RFC 6750). It is therefore allowed on every route, and ignored here.
 */
const loginParameter = 'access_token'
/** Splits a parameter at its first `=`, if it has one. */
const nameAndValue = /^([^=]*)=?(.*)$/s

export class Target {
  /** The options of the query, under the names that the peer's calls have for them. */
  readonly options: Options
  readonly #names = new Map<string, Uint8Array>()
  readonly #query: readonly (readonly [name: string, value: Uint8Array])[]

  /**
   * `segments` maps each placeholder of the route's path, such as `key`, to its text, still
   * encoded. `taken` lists the other parameters that the route accepts. Throws `ERR_OPTIONS` if the
   * query has a parameter that is in neither.
   */
  constructor(
    segments: Readonly<Record<string, string>>,
    search: string,
    taken: readonly Parameter[]
  ) {
    const pairs = search.slice(1).replaceAll('+', ' ').split('&')
    this.#query = pairs
      .filter(pair => pair !== '')
      .map(pair => nameAndValue.exec(pair) ?? [])
      .filter(([, name]) => name !== loginParameter)
      .map(([, name = '', value = '']) => [name, decoded(value)] as const)
    const known = [...taken, ...Object.keys(segments)]
    for (const [name] of this.#query) {
      if (!known.includes(name))
        throw wrong(`This route has no parameter "${name.slice(0, 64)}".${suggestion(name, known)}`)
      if (name !== 'group' && this.#all(name).length > 1)
        throw wrong(`The parameter ${name} is there twice.`)
    }
    for (const [name, segment] of Object.entries(segments)) {
      const [given] = this.#all(name)
      if (given !== undefined && segment !== '-')
        throw wrong(`The ${name} is in the query, so the path must have a dash in its place.`)
      this.#names.set(name, given ?? decoded(segment))
    }
    this.options = Object.fromEntries(
      this.#query
        .filter(([name]) => name in TYPES)
        .map(([name, value]) => [name, option(name, value)])
    )
  }

  /**
   * Returns the value of a placeholder in the route's path, such as `key`, or `undefined` if the
   * path has none of that name.
   */
  name(name: string): Uint8Array | undefined {
    return this.#names.get(name)
  }

  text(name: string): string {
    return asText(name, this.name(name) ?? new Uint8Array())
  }

  /** The values of the parameter `group`, which is the public name for a collection's scope. */
  scopes(): readonly string[] {
    return this.#all('group').map(scope => asText('group', scope))
  }

  /**
   * Returns this request's URL with another value for one parameter. The result is relative: it is
   * only the query, from the `?` on.
   */
  with(name: Option, value: Uint8Array): string {
    const query = [...this.#query.filter(([other]) => other !== name), [name, value] as const]
    return `?${query.map(([each, bytes]) => `${each}=${encoded(bytes)}`).join('&')}`
  }

  #all(name: string): readonly Uint8Array[] {
    return this.#query.filter(([each]) => each === name).map(([, value]) => value)
  }
}

/** Bytes as a part of a URL. */
export function encoded(bytes: Uint8Array): string {
  const character = (byte: number): string => String.fromCharCode(byte)
  const escape = (byte: number): string => `%${byte.toString(16).toUpperCase().padStart(2, '0')}`
  return Array.from(bytes, byte =>
    /[\w.~-]/.test(character(byte)) ? character(byte) : escape(byte)
  ).join('')
}

function decoded(text: string): Uint8Array {
  if (/%(?![\da-f]{2})/i.test(text))
    throw wrong('The URL has a % without two hexadecimal digits. Write a percent sign as %25.')
  const parts = text.match(/%..|[^%]+/gs) ?? []
  return Uint8Array.from(
    parts.flatMap(part =>
      part.startsWith('%') ? [Number.parseInt(part.slice(1), 16)] : [...utf8(part)]
    )
  )
}

/** Only the form is checked here. The peer checks the ranges. */
function option(name: string, bytes: Uint8Array): ValueOf<Option> {
  const type = TYPES[name as Option]
  if (type === 'bytes') return bytes
  const text = asText(name, bytes)
  if (type === 'text') return text
  if (name === 'expiresAt' && text === 'Infinity') return Infinity
  if (type === 'integer' && /^\d+$/.test(text) && Number.isSafeInteger(Number(text)))
    return Number(text)
  // Python writes its booleans with a capital letter.
  if (type === 'boolean' && /^(true|false)$/i.test(text)) return text.toLowerCase() === 'true'
  throw wrong(
    `The parameter ${name} must be ` +
      `${type === 'integer' ? 'a whole number below 2^53' : 'true or false'}.`
  )
}

function asText(name: string, bytes: Uint8Array): string {
  const text = textOf(bytes)
  if (text === undefined)
    throw new StoreError('ERR_KEY_NOT_UTF8', `The ${name} must be text, percent-encoded as UTF-8.`)
  return text
}

function wrong(message: string): StoreError {
  return new StoreError('ERR_OPTIONS', message)
}
