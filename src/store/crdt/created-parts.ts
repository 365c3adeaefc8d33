/**
 * A bounded cache of the *parts* that a page has created recently. A part is an object inside an
 * entry's CRDT value: a map, or a record, which here means an object with fixed fields.
 * `unknown-fields.ts` uses the cache to recognise moves (`moves.ts`).
 *
 * Say that Ada's app moves the entry `milk` by putting it into the list "bought", and then deleting
 * it from "open". The old entry has a field that a newer version of the app wrote. Her app does not
 * see that field, so her put lacks it. Only the delete shows that the put was half of a move. The
 * page then looks up the parts that it has just created under `milk`, and copies the hidden field
 * into the new entry.
 *
 * A part's `place.key` is the name under which it is looked up: the innermost map key above the
 * part, or else its entry's id. `place.path` is its full address. A part *expires* when it is too
 * old to count as half of a move (`isRecent`).
 */
import { createdKeysMax, createdPartsMax } from '../../dynamo/core/limits.ts'
import { isRecent, type NodeAddress } from './moves.ts'

/** How many parts are remembered under one key. Each of them has another path. */
export const pathsPerIdMax = 16

export class CreatedParts<Part extends { readonly place: NodeAddress; readonly atMs: number }> {
  /** The parts by their map key or entry id, the latest last. */
  readonly #byKey = new Map<string, readonly Part[]>()
  #count = 0
  #trimmedAtMs: number | undefined

  under(key: string): readonly Part[] {
    return this.#byKey.get(key) ?? []
  }

  add(part: Part): void {
    const { key, path } = part.place
    const others = this.#remove(key).filter(({ place }) => place.path !== path)
    if (this.#exceeds(1) || !isRecent(this.#trimmedAtMs, part.atMs)) this.#trim(part.atMs)
    const parts = [...others, part].slice(-pathsPerIdMax)
    this.#byKey.set(key, parts)
    this.#count += parts.length
  }

  /**
   * Evicts expired parts, and the oldest until a sixteenth of the capacity is free. Evicting one by
   * one would be slow, because a `Map` finds its oldest entry more slowly after each delete.
   */
  #trim(nowMs: number): void {
    this.#trimmedAtMs = nowMs
    for (const [key, parts] of this.#byKey) {
      if (!this.#exceeds(15 / 16) && isRecent(parts.at(-1)?.atMs, nowMs)) return
      this.#remove(key)
    }
  }

  /** True if the keys or the parts fill this share of their limit. A share of 1 means full. */
  #exceeds(share: number): boolean {
    return this.#byKey.size >= share * createdKeysMax || this.#count >= share * createdPartsMax
  }

  #remove(key: string): readonly Part[] {
    const parts = this.under(key)
    this.#byKey.delete(key)
    this.#count -= parts.length
    return parts
  }
}
