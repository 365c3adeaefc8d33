/**
 * Enforces the maximum number of items that a client's permission (its *grant*) allows in a list.
 * An owner calls `reserve` before it stores a put (`../requests/replica-server.ts`) or a
 * handed-over write (`../handoff/receiver.ts`) that is under such a quota. The count comes from the
 * list's *tally*, the running totals that the change feed keeps (`list-tally.ts`).
 *
 * Say that a list may have 10 items and has 9, and Ada and Ben each add one at the same time. At
 * one owner, Ada's reservation counts before her item is stored, so Ben is refused. But each owner
 * counts in its own copy. If their writes go to different owners, both may succeed, and the list
 * has 11 items.
 */
import { toMapKey } from '../../core/bytes/bytes.ts'
import { Counts } from '../../core/containers/counts.ts'
import { listPrefix, partsOf } from '../../core/ring/two-part-key.ts'
import { isDeleted } from '../../core/versions/record.ts'
import type { ListReservation } from '../access/client-writes.ts'
import { Machine } from '../machine/io.ts'
import type { Task } from '../machine/task.ts'
import { partitionOfList } from '../partition/routing.ts'
import type { Replica } from '../replica/replica.ts'
import type { ListLogs } from './list-logs.ts'
import { holdsList, type ReadinessDependencies } from './readiness.ts'

export interface ListSizesDependencies extends ReadinessDependencies {
  readonly logs: ListLogs
  readonly replica: Replica
}

export class ListSizes extends Machine<ListSizesDependencies> {
  /**
   * For each list, the new items that are being written, each with the number of its writes under
   * way. The tally has an item only once it is durable.
   */
  readonly #reserved = new Map<string, Counts<string>>()

  /** Call when a write of this key has ended, so that the tally has it or never will. */
  written(key: Uint8Array): void {
    if (this.#reserved.size > 0) this.#release(key, Number.POSITIVE_INFINITY)
  }

  /**
   * Reserves a place in its list for an item that is about to be written. An item that has a value
   * already needs no new place, because the tally counts it.
   */
  *reserve(key: Uint8Array, itemsMax: number): Task<ListReservation> {
    const { routing, logs, replica } = this.dependencies
    const prefix = prefixOf(key)
    // A peer that lacks part of the list, such as a fallback, cannot count it. `'overloaded'` makes
    // the device keep its write, and try again.
    if (!holdsList(this.dependencies, partitionOfList(routing.ring(), prefix))) return 'overloaded'
    const log = yield* logs.open(prefix)
    const tally = log?.tally
    const row = yield* replica.load(key)
    // The tally is missing, or was replaced during the load, or the disk failed. The device
    // retries.
    if (log === undefined || tally === undefined || log.tally !== tally || row === 'failed')
      return 'overloaded'
    if (row !== undefined && !isDeleted(row.record)) return { release: () => undefined }
    const item = toMapKey(key)
    const coming = this.#reserved.get(log.name) ?? new Counts<string>()
    if (!coming.has(item) && tally.itemsWithValue + coming.size >= itemsMax) return 'list-full'
    coming.add(item, 1)
    this.#reserved.set(log.name, coming)
    return { release: () => this.#release(key, 1) }
  }

  #release(key: Uint8Array, writes: number): void {
    const list = toMapKey(prefixOf(key))
    const coming = this.#reserved.get(list)
    coming?.add(toMapKey(key), -writes)
    if (coming?.size === 0) this.#reserved.delete(list)
  }
}

function prefixOf(key: Uint8Array): Uint8Array {
  return listPrefix(partsOf(key)?.[0] ?? new Uint8Array())
}
