/**
 * The change log of a presence channel (a *room*), on the peer that hosts it. It has one entry for
 * each participant (a *visitor*), and computes the delta since an earlier version of the room.
 *
 * Each visitor has a short id, its *slot*, which is the room's version at which it joined. A delta
 * has the visitor's full identity only if the reader does not know the slot yet.
 */
import { messageEntriesMax, visitorsMax } from '../../core/limits.ts'
import type { RoomChanges } from '../wire/messages.ts'
import type { Entry } from './visitor-table.ts'
import { costOf, expiredEntry } from './room-flow.ts'

/** The changes from one version of the room to the present. */
export interface Batch {
  /** The version after which the changes begin, or 0 if the batch has the whole room. */
  readonly from: number
  readonly changes: RoomChanges
  /** The approximate size in bytes, for flow control. */
  readonly cost: number
}

export class RoomLog {
  version: number
  readonly #nextVersion: () => number
  readonly #slots = new Map<
    string,
    { readonly slot: number; readonly changedAt: number; readonly entry: Entry }
  >()
  /** The slots of the latest visitors that have gone, each with the version at which it went. */
  readonly #departures: { readonly slot: number; readonly changedAt: number }[] = []
  /**
   * The oldest version from which a delta can be computed. Earlier departures are forgotten, so a
   * reader with an older version gets the whole room.
   */
  #oldestVersion: number
  /** Readers with the same version get the same object, which is encoded once. */
  readonly #batches = new Map<number, Batch>()

  /**
   * `nextVersion` is a counter that all rooms of the host share. A room is forgotten when it is
   * empty, and a reader's old version must not match one of a later room of that name.
   */
  constructor(nextVersion: () => number) {
    this.#nextVersion = nextVersion
    this.version = nextVersion()
    this.#oldestVersion = this.version
  }

  /** Records that a visitor has joined or changed, or with `undefined` that it has gone. */
  set(name: string, entry: Entry | undefined): void {
    const known = this.#slots.get(name)
    // `entry.version` is the version of the visitor's state, and not that of the room. `isRelayed`
    // says that the entry has come from another host of the room, and not from the visitor. If both
    // are the same as before, nothing has changed.
    if (known?.entry.version === entry?.version && known?.entry.isRelayed === entry?.isRelayed)
      return
    if (known === undefined && this.#slots.size >= messageEntriesMax) return
    const changedAt = this.#nextVersion()
    this.version = changedAt
    const slot = known?.slot ?? changedAt
    this.#batches.clear()
    if (entry !== undefined) return void this.#slots.set(name, { slot, changedAt, entry })
    this.#slots.delete(name)
    this.#departures.push({ slot, changedAt })
    if (this.#departures.length > visitorsMax)
      this.#oldestVersion = this.#departures.shift()?.changedAt ?? changedAt
  }

  /**
   * Returns the changes since this version of the room. The batch also suits a reader who has a
   * later version already, because each change carries a visitor's whole state.
   */
  since(version: number): Batch {
    const from = version < this.#oldestVersion ? 0 : version
    const batch = this.#batches.get(from) ?? this.#batchFrom(from)
    this.#batches.set(from, batch)
    return batch
  }

  #batchFrom(from: number): Batch {
    // `said` is the state that the visitor publishes. A slot above `from` was given out after the
    // reader's version, so only then does the reader need to be told `who` it stands for.
    const entries = [...this.#slots.values()]
      .filter(({ changedAt }) => changedAt > from)
      .map(({ slot, entry: { peer, id, version, said, isRelayed } }) => ({
        slot,
        version,
        said,
        isRelayed,
        who: slot > from ? { peer, id } : undefined
      }))
    const gone =
      from === 0
        ? []
        : this.#departures
            .filter(({ changedAt }) => changedAt > from)
            .map(({ slot }) => expiredEntry(slot))
    // The gone ones come first, because the same visitor may be back in a new slot.
    const changes = { entries: [...gone, ...entries] }
    return { from, changes, cost: costOf(changes) }
  }
}
