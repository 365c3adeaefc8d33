/**
 * Caches a step's result in memory for later runs, if its record cannot hold all of it.
 *
 * The run that got the result may change it, as when it takes each user off a list before it mails
 * her. A later run must not go on with what is left of that list. An instance cannot be copied, so
 * this file takes a shallow snapshot of each object in the result, and gives only a result that is
 * unchanged.
 */

export class CachedResult {
  readonly result: unknown
  readonly #record: string
  readonly #contents = new Map<object, readonly unknown[]>()

  constructor(result: unknown, record: string) {
    this.result = result
    this.#record = record
    this.#snapshot(result)
    // The iterator also visits the objects that are added meanwhile.
    for (const contents of this.#contents.values())
      for (const part of contents) this.#snapshot(part)
  }

  /** True if it is the result of this record, and is as its step has returned it. */
  isTrueFor(record: string): boolean {
    if (record !== this.#record) return false
    for (const [object, before] of this.#contents) {
      const now = contentsOf(object)
      if (now.length !== before.length || now.some((part, at) => !Object.is(part, before[at])))
        return false
    }
    return true
  }

  #snapshot(value: unknown): void {
    if (typeof value === 'object' && value !== null && !this.#contents.has(value))
      this.#contents.set(value, contentsOf(value))
  }
}

function contentsOf(object: object): readonly unknown[] {
  try {
    if (ArrayBuffer.isView(object) || object instanceof ArrayBuffer) return [object.byteLength]
    // A row of a database's library keeps its fields elsewhere.
    if ('toJSON' in object) return [JSON.stringify(object)]
  } catch {
    // With a cycle or a BigInt there is no JSON, so the fields must tell.
  }
  try {
    if (Array.isArray(object) || object instanceof Set) return [...(object as Iterable<unknown>)]
    if (object instanceof Map) return [...object.keys(), ...object.values()] as readonly unknown[]
    // The socket of a response changes by itself.
    if ('emit' in object && typeof object.emit === 'function') return []
    return Object.entries(Object.getOwnPropertyDescriptors(object)).flatMap(([name, field]) => [
      name,
      field.value as unknown
    ])
  } catch {
    // The effect has happened, so a result that cannot be looked into must not fail the step.
    return []
  }
}
