/** Validates the fields of a request from the console's page. */
import { fromBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'

export class Fields {
  readonly #given: ReadonlyMap<string, unknown>

  constructor(given: unknown) {
    this.#given = new Map(Object.entries(Object(given) as object))
  }

  has(name: string): boolean {
    return this.#given.has(name)
  }

  json(name: string): unknown {
    return this.has(name) ? this.#given.get(name) : refuse(name, 'given')
  }

  flag(name: string): boolean {
    return this.#given.get(name) === true
  }

  text(name: string): string {
    const value = this.#given.get(name)
    return typeof value === 'string' && value.isWellFormed() ? value : refuse(name, 'a text')
  }

  bytes(name: string): Uint8Array {
    return fromBase64Url(this.text(name)) ?? refuse(name, 'base64url')
  }
}

function refuse(name: string, what: string): never {
  throw new StoreError('ERR_USAGE', `The field ${name} of the question must be ${what}.`)
}
