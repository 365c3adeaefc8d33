/**
 * Detects a hand-written move that loses fields, so that the peer can warn the developer.
 *
 * Say that a script reads an order, puts that very object into an archive, and deletes the order. If
 * a newer app has added a field that the script's data type lacks, the archive does not get that
 * field (`unknown-fields.ts`), and the delete then destroys it. `moveEntry` would have kept it.
 *
 * The put and the delete may come in either order. `onDropped` is called when both have happened.
 */
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { createdKeysMax } from '../../dynamo/core/limits.ts'
import { collectionOf, type NodeAddress } from './moves.ts'

type MoveStep = 'put' | 'delete'

export class DroppedFields {
  /** The entry from which each object with unknown fields was read. */
  readonly #origins = new WeakMap<object, NodeAddress>()
  /** For each of those entries, by its path: the last step of a move that this page has made. */
  readonly #lastSteps = new RecentMap<string, MoveStep>(createdKeysMax)
  readonly #onDropped: (list: string) => void

  constructor(onDropped: (list: string) => void) {
    this.#onDropped = onDropped
  }

  /** Called when an entry with unknown fields has been read as the object `value`. */
  noteRead(place: NodeAddress, value: unknown): void {
    this.#origins.set(Object(value) as object, place)
  }

  /**
   * Called for each put. It is a step of a move if `value` was read from an entry with another id,
   * or from another collection. Another scope of the same collection does not count.
   */
  notePut(list: string, id: unknown, value: unknown): void {
    const from = this.#origins.get(value as object)
    if (from !== undefined && (from.id !== id || collectionOf(from) !== collectionOf({ list })))
      this.noteStep(from, 'put')
  }

  /**
   * Records that the entry at this address was deleted, or that its value was put elsewhere. If the
   * other step came before, the move is complete.
   */
  noteStep({ list, path }: NodeAddress, step: MoveStep): void {
    if ((this.#lastSteps.get(path) ?? step) !== step) this.#onDropped(list)
    this.#lastSteps.set(path, step)
  }
}
