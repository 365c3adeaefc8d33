/**
 * Notices a put with a delete that loses fields. A script reads an order, puts that very object into
 * an archive, and deletes the order. Unknown fields do not follow a put to another collection or id
 * (`unknown-fields.ts`), so the developer should hear of `moveEntry`.
 */
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { createdKeysMax } from '../../dynamo/core/limits.ts'
import { collectionOf, type NodeAddress } from './moves.ts'

type Half = 'put' | 'delete'

export class DroppedFields {
  /** Where each value with unknown fields was read. */
  readonly #origins = new WeakMap<object, NodeAddress>()
  /** By the path of such an entry: the half of a move that this page has made. */
  readonly #halves = new RecentMap<string, Half>(createdKeysMax)
  readonly #onDropped: (list: string) => void

  constructor(onDropped: (list: string) => void) {
    this.#onDropped = onDropped
  }

  noteRead(place: NodeAddress, value: unknown): void {
    this.#origins.set(Object(value) as object, place)
  }

  notePut(list: string, id: unknown, value: unknown): void {
    const from = this.#origins.get(value as object)
    if (from !== undefined && (from.id !== id || collectionOf(from) !== collectionOf({ list })))
      this.noteHalf(from, 'put')
  }

  noteHalf({ list, path }: NodeAddress, half: Half): void {
    if ((this.#halves.get(path) ?? half) !== half) this.#onDropped(list)
    this.#halves.set(path, half)
  }
}
