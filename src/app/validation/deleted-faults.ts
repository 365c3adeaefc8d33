/**
 * Remembers invalid entries that clients have deleted, so that such a delete can be undone.
 *
 * A *fault* is a way in which a value breaks its schema. The server lets a write keep a fault that
 * the entry already had, but not add one. Say that Ada deletes a task whose title is longer than
 * today's schema allows, and clicks "Undo". Her put only brings an old fault back, so it should be
 * allowed. But the server has only a tombstone by then, and would take the fault for a new one.
 *
 * So the server's validator (`server-check.ts`) keeps the deleted values in this cache, in memory.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import type { SiblingInfo } from '../../store/api/requests.ts'
import { schemaErrorOf, writeToValidate, type WriteToValidate } from '../model/validate.ts'

type Siblings = readonly SiblingInfo[]

const bytesMax = 16 * 1024 * 1024
/** Roughly what a sibling takes in memory beside its value. */
const overheadBytes = 2000

const bytesOf = (siblings: Siblings = []): number =>
  siblings.reduce((sum, { value }) => sum + overheadBytes + (value?.length ?? 0), 0)

export class DeletedFaults {
  /**
   * The deleted values, by client and key (`nameOf`). The oldest come first, and are evicted first.
   */
  readonly #entries = new Map<string, Siblings>()
  #bytes = 0

  /** What this client has last deleted under the key. */
  of(client: string, key: Uint8Array): Siblings | undefined {
    return this.#entries.get(nameOf(client, key))
  }

  noteDelete(key: Uint8Array, write: WriteToValidate): void {
    if (!wasInvalid(write)) return
    const name = nameOf(write.peerId, key)
    this.#forget(name)
    // Each value is copied, because it may be a view that keeps a much larger buffer in memory.
    const siblings = write.before.map(each => ({
      ...each,
      value: each.value && Uint8Array.from(each.value)
    }))
    this.#entries.set(name, siblings)
    this.#bytes += bytesOf(siblings)
    for (const oldest of this.#entries.keys()) {
      if (this.#bytes <= bytesMax) return
      this.#forget(oldest)
    }
  }

  #forget(name: string): void {
    this.#bytes -= bytesOf(this.#entries.get(name))
    this.#entries.delete(name)
  }
}

const nameOf = (client: string, key: Uint8Array): string => `${client} ${toMapKey(key)}`

/** True if the entry before the write would be refused as a new one. */
function wasInvalid(write: WriteToValidate): boolean {
  const written = write.before.find(({ value }) => value !== undefined)
  if (written === undefined) return false
  try {
    const added = writeToValidate({ ...write, before: [], after: write.before, written })
    return schemaErrorOf(added) !== undefined
  } catch {
    // A schema that throws for the entry must not keep it from being deleted.
    return false
  }
}
