/**
 * Caches the result of an action's step in memory for retries, if the step's stored record
 * (`step-record.ts`) cannot hold all of it.
 *
 * A *step* is a call in the app's function that a retry does not repeat: the retry gets the step's
 * earlier result instead. But the first run may have mutated that result. Say that a step returns a
 * list of users, and the function takes each off the list before it mails her, and then fails. A
 * retry must not go on with what is left of that list. Giving the retry a copy would not work,
 * because the result may have class instances, which cannot be copied. So this file takes a shallow
 * snapshot of each object in the result, and a retry uses the result only if it is unchanged.
 */

export class CachedResult {
  readonly result: unknown
  readonly #record: string
  readonly #contents = new Map<object, readonly unknown[]>()

  constructor(result: unknown, record: string) {
    this.result = result
    this.#record = record
    this.#snapshot(result)
    // A map's iterator also visits the entries that are added during the loop, so this walks the
    // whole object graph.
    for (const contents of this.#contents.values())
      for (const part of contents) this.#snapshot(part)
  }

  /**
   * True if a retry may use the cached result. `record` is the step's stored record, as text. It
   * must be the record that was made from this result, and nothing may have mutated the result
   * since the step returned.
   */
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

/** Returns a shallow snapshot of an object: the values to compare in order to detect a mutation. */
function contentsOf(object: object): readonly unknown[] {
  try {
    if (ArrayBuffer.isView(object) || object instanceof ArrayBuffer) return [object.byteLength]
    // The row object of a database library may keep its fields hidden, and only `toJSON` shows
    // them.
    if ('toJSON' in object) return [JSON.stringify(object)]
  } catch {
    // With a cycle or a BigInt there is no JSON, so the fields must tell.
  }
  try {
    if (Array.isArray(object) || object instanceof Set) return [...(object as Iterable<unknown>)]
    if (object instanceof Map) return [...object.keys(), ...object.values()] as readonly unknown[]
    // An event emitter, such as the socket of a response, changes by itself, so it is not compared.
    if ('emit' in object && typeof object.emit === 'function') return []
    return Object.entries(Object.getOwnPropertyDescriptors(object)).flatMap(([name, field]) => [
      name,
      field.value as unknown
    ])
  } catch {
    // The step has had its effect, so a result that cannot be inspected must not fail it.
    return []
  }
}
