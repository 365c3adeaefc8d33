/**
 * A bounded cache of the *parts*, which are records and maps, that a page has created recently. An
 * app may move a value by putting it in its new place, and then deleting it from the old one. Only
 * the delete shows that the put was half of a move, so the page must still know what it has
 * created, in order to add the deleted value's hidden CRDT state there (`moves.ts`).
 */
import { createdKeysMax, createdPartsMax } from '../../dynamo/core/limits.ts'
import { isRecent, type NodeAddress } from './moves.ts'

/** How many records or maps are remembered under one id, each at another path. */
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
