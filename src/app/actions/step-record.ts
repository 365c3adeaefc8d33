/**
 * Serialises the result of a step of an action or a job, so that a later run can replay it and gets
 * the same value. A *step* is a call in the app's function that must not be repeated, such as
 * sending a mail. When the function is run again after a failure, the step returns its stored
 * result (its *record*) instead.
 *
 * A result that is JSON is stored as `result`. Any other is stored as `exact`, a tagged encoding,
 * and `result` then has what `JSON.stringify` makes of it. A replay reads `exact` if the record has
 * it, and otherwise `result`. The records of release 0.4.0 have only `result`.
 *
 * Some things cannot be stored, such as the methods of a mailer's response. Most apps never look at
 * them, so a later run gets a placeholder there, and fails only if it uses that.
 */
import { fromBase64Url, toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { stepBytesMax } from '../../dynamo/core/limits.ts'
import { utf8Bytes } from '../../store/support/text.ts'

type Fields = readonly (readonly [name: string, value: Tagged])[]
/**
 * The fields of an object, the names of its other members (such as methods), which are *lost*
 * because they cannot be stored, and what its `toJSON` has returned.
 */
type Members = readonly [fields: Fields, lost: readonly string[], json?: Tagged]
type Tagged =
  | string
  | number
  | boolean
  | null
  | readonly ['undefined' | 'lost' | 'lost bytes']
  | readonly ['number' | 'bigint' | 'Date' | 'URL' | BytesKind, string]
  | readonly ['Set', readonly Tagged[]]
  | readonly ['Map', readonly (readonly [Tagged, Tagged])[]]
  | readonly ['array', readonly Tagged[], Members]
  | readonly ['object' | 'bare object' | 'instance', Members]
type BytesKind = 'Buffer' | 'Uint8Array' | 'ArrayBuffer'

export interface StepRecord {
  readonly text: string
  /** How much of the result a later run can get from `text`. */
  readonly has: 'all' | 'a part' | 'nothing'
}

/** `exact` is longer than the JSON of the same value, and both must fit into one stored value. */
const exactBytesMax = 2 * stepBytesMax

/** A record which says only that the step has ended. */
export const recordWithoutResult: string = JSON.stringify({ exact: ['lost'] satisfies Tagged })

export function recordOf(result: unknown): StepRecord {
  // This is the record's field `result` as text, if the JSON of the result is small enough.
  let json: string | undefined
  try {
    const writer = new TaggedWriter()
    const exact = JSON.stringify(writer.write(result))
    const text = JSON.stringify(result, (_name, value: unknown) =>
      typeof value === 'bigint' ? String(value) : value
    ) as string | undefined
    if (text !== undefined && utf8Bytes(text) <= stepBytesMax) json = `"result":${text}`
    const isJsonEnough = result === undefined || (writer.isJson && json !== undefined)
    if (isJsonEnough) return { text: `{${json ?? ''}}`, has: 'all' }
    if (!writer.isJson && utf8Bytes(exact) <= exactBytesMax)
      return { text: withExact(json, exact), has: writer.isWhole ? 'all' : 'a part' }
  } catch {
    // The effect has happened, so a result that cannot be stored must not fail the step.
  }
  return { text: withExact(json, JSON.stringify(['lost'] satisfies Tagged)), has: 'nothing' }
}

function withExact(json: string | undefined, exact: string): string {
  return `{${json === undefined ? '' : `${json},`}"exact":${exact}}`
}

/**
 * Decodes a record. `fail` is called when the app's function later uses something that the record
 * lacks.
 */
export function resultOf(text: string, fail: () => never): unknown {
  const { result, exact } = JSON.parse(text) as { result?: unknown; exact?: Tagged }
  return exact === undefined ? result : read(exact, fail)
}

class TaggedWriter {
  /** True while plain JSON would give back the same value as all that was written. */
  isJson = true
  /** True while the tagged encoding has lost nothing, such as a function or an object's class. */
  isWhole = true
  /** The objects that contain the value which is being written. */
  readonly #ancestors = new Set<object>()
  /** Each value takes at least one byte, so a huge result is given up early. */
  #bytesLeft = exactBytesMax

  write(value: unknown): Tagged {
    this.#spend(1)
    if (value === null || typeof value === 'string' || typeof value === 'boolean') return value
    if (typeof value === 'number' && Number.isFinite(value) && !Object.is(value, -0)) return value
    if (typeof value === 'object') {
      // A result with a cycle is not recorded at all. It is typically an HTTP response with its
      // socket, which also holds secrets that must not be stored.
      if (this.#ancestors.has(value)) throw new TypeError('The result has a cycle.')
      if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) this.#spend(value.byteLength)
      this.#ancestors.add(value)
      const exact = this.#builtIn(value) ?? this.#object(value)
      this.#ancestors.delete(value)
      this.isJson &&= exact[0] === 'array' || exact[0] === 'object'
      return exact
    }
    this.isJson = false
    if (value === undefined) return ['undefined']
    if (typeof value === 'bigint') return ['bigint', String(value)]
    if (typeof value === 'number') return ['number', value === 0 ? '-0' : String(value)]
    this.isWhole = false
    return ['lost']
  }

  #spend(bytes: number): void {
    this.#bytesLeft -= bytes
    if (this.#bytesLeft < 0) throw new RangeError('The result is too large.')
  }

  /** Classes are recognised by their names, because a test runner may have globals of its own. */
  #builtIn(value: object): Extract<Tagged, object> | undefined {
    const prototype = Object.getPrototypeOf(value) as { constructor?: { name: string } } | null
    const kind = prototype?.constructor?.name
    if (kind === 'Date') return [kind, String((value as Date).getTime())]
    if (kind === 'URL') return [kind, (value as URL).href]
    if (kind === 'Set') return [kind, [...(value as Set<unknown>)].map(each => this.write(each))]
    if (kind === 'Map')
      return [
        kind,
        [...(value as Map<unknown, unknown>)].map(([a, b]) => [this.write(a), this.write(b)])
      ]
    if (kind !== 'Buffer' && kind !== 'Uint8Array' && kind !== 'ArrayBuffer') return undefined
    const bytes =
      kind === 'ArrayBuffer' ? new Uint8Array(value as ArrayBuffer) : (value as Uint8Array)
    return [kind, toBase64Url(bytes)]
  }

  #object(value: object): Extract<Tagged, object> {
    const prototype = Object.getPrototypeOf(value) as object | null
    if (Array.isArray(value)) {
      const items = Array.from(value as readonly unknown[], each => this.write(each))
      const members = this.#members(value, name => name !== 'length' && !/^\d+$/.test(name))
      this.isJson &&= members[0].length === 0
      return ['array', items, members]
    }
    const members = this.#members(value, () => true)
    if (prototype === null) return ['bare object', members]
    const isPlainObject = Object.getPrototypeOf(prototype) === null
    if (isPlainObject) return ['object', members]
    this.isWhole = false
    return ['instance', members]
  }

  /**
   * Encodes an object's members. The row object of a database library may keep its fields hidden,
   * so its `toJSON` tells their names.
   */
  #members(value: object, isMember: (name: string) => boolean): Members {
    const source = value as Readonly<Record<string, unknown>>
    // This has the result of `toJSON`, or is empty if the object has no such method.
    const json =
      typeof source['toJSON'] === 'function'
        ? [JSON.parse(JSON.stringify(value) ?? 'null') as unknown]
        : []
    const visible = json.length === 0 ? value : json[0]
    const visibleNames = typeof visible === 'object' && visible !== null ? Object.keys(visible) : []
    const names = new Set(visibleNames.filter(name => isMember(name) && name in value))
    // Every other member, own or inherited, is recorded by its name, so that a use of it fails.
    const lost = new Set(allNamesOf(value).filter(name => isMember(name) && !names.has(name)))
    // For some objects, such as an id of MongoDB or a decimal, `toString` and `toJSON` return the
    // same string. Their `toString` is not lost, because `withMembers` rebuilds it from the JSON.
    if (typeof visible === 'string') {
      const { toString } = value as { toString?: () => unknown }
      if (toString?.call(value) === visible) lost.delete('toString')
      else lost.add('toString')
    }
    if (lost.size + json.length > 0) this.isJson = this.isWhole = false
    const fields = [...names].map(name => [name, this.write(source[name])] as const)
    return json.length === 0 ? [fields, [...lost]] : [fields, [...lost], this.write(json[0])]
  }
}

/**
 * The names of an object's own and inherited members, without those that all objects or arrays
 * have.
 */
function allNamesOf(value: object): string[] {
  const names: string[] = []
  let owner: object | null = value
  do {
    for (const name of Object.getOwnPropertyNames(owner)) names.push(name)
    owner = Object.getPrototypeOf(owner) as object | null
  } while (!isBuiltInPrototype(owner))
  return names
}

/** True for `Array.prototype`, for `Object.prototype`, and for the end of a prototype chain. */
function isBuiltInPrototype(prototype: object | null): boolean {
  return prototype === null || Array.isArray(prototype) || Object.getPrototypeOf(prototype) === null
}

function read(exact: Tagged, fail: () => never): unknown {
  if (exact === null || typeof exact !== 'object') return exact
  const each = (part: Tagged): unknown => read(part, fail)
  switch (exact[0]) {
    case 'undefined':
      return undefined
    case 'number':
      return Number(exact[1])
    case 'bigint':
      return BigInt(exact[1])
    case 'Date':
      return new Date(Number(exact[1]))
    case 'URL':
      return new URL(exact[1])
    case 'Uint8Array':
    case 'ArrayBuffer':
    case 'Buffer':
      return bytesOf(exact[0], exact[1]) ?? fail()
    case 'Set':
      return new Set(exact[1].map(each))
    case 'Map':
      return new Map(exact[1].map(([key, value]) => [each(key), each(value)]))
    case 'array':
      return withMembers(exact[1].map(each), exact[2], fail)
    case 'object':
      return withMembers({}, exact[1], fail)
    case 'bare object':
      return withMembers(Object.create(null) as object, exact[1], fail)
    case 'instance':
      // The instance's class is unknown, so `instanceof` fails the run instead of answering
      // wrongly.
      return withMembers(
        Object.create(new Proxy({}, { getPrototypeOf: fail })) as object,
        exact[1],
        fail
      )
    // `'lost bytes'` occurs only in the records that release 0.5.0 has stored.
    case 'lost bytes':
    case 'lost':
      return placeholder(fail)
  }
}

function bytesOf(kind: BytesKind, text: string): unknown {
  const bytes = fromBase64Url(text)?.slice()
  if (bytes === undefined || kind === 'Uint8Array') return bytes
  const { Buffer: buffers } = globalThis as { Buffer?: { from(bytes: Uint8Array): unknown } }
  return kind === 'ArrayBuffer' ? bytes.buffer : buffers?.from(bytes)
}

/** Gives `target` the recorded members. A read of one that was lost calls `fail`. */
function withMembers(target: object, [fields, lost, json]: Members, fail: () => never): object {
  const attributes = { configurable: true, writable: true }
  if (typeof json === 'string')
    Object.defineProperty(target, 'toString', { ...attributes, value: () => json })
  for (const name of lost) Object.defineProperty(target, name, { configurable: true, get: fail })
  for (const [name, value] of fields)
    Object.defineProperty(target, name, {
      ...attributes,
      enumerable: true,
      value: read(value, fail)
    })
  if (json !== undefined)
    Object.defineProperty(target, 'toJSON', { ...attributes, value: () => read(json, fail) })
  return target
}

/** Stands for a lost value. Any use of it fails, except `await`, which looks for `then`. */
function placeholder(fail: () => never): object {
  const traps = Object.fromEntries(Object.getOwnPropertyNames(Reflect).map(trap => [trap, fail]))
  return new Proxy({}, { ...traps, get: (_target, name) => (name === 'then' ? undefined : fail()) })
}
