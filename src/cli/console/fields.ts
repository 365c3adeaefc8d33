/** Validates the fields of a request from the *console*, the web page of `dynamesh browse`. */
import { fromBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'

export class Fields {
  readonly #values: ReadonlyMap<string, unknown>

  constructor(body: unknown) {
    this.#values = new Map(Object.entries(Object(body) as object))
  }

  has(name: string): boolean {
    return this.#values.has(name)
  }

  json(name: string): unknown {
    return this.has(name) ? this.#values.get(name) : refuse(name, 'given')
  }

  flag(name: string): boolean {
    return this.#values.get(name) === true
  }

  text(name: string): string {
    const value = this.#values.get(name)
    return typeof value === 'string' && value.isWellFormed() ? value : refuse(name, 'a text')
  }

  bytes(name: string): Uint8Array {
    return fromBase64Url(this.text(name)) ?? refuse(name, 'base64url')
  }
}

function refuse(name: string, what: string): never {
  throw new StoreError('ERR_USAGE', `The field ${name} of the question must be ${what}.`)
}
