/**
 * The *visitor table* is the list of participants (*visitors*) of a presence channel (a *room*). It
 * is merged from several *sources*, each of which is the list as one host reports it. They may
 * disagree, as the old and the new host do during a failover.
 *
 * Each visitor numbers its own changes, so the entry with the highest version is the latest,
 * whichever source has it. A visitor that has left stays for a while as a tombstone, and so
 * outranks the older entries that other sources still have.
 */
import type { PeerId } from '../../core/identifiers.ts'
import type { Io } from '../machine/io.ts'
import type { Stay } from '../wire/messages.ts'

/**
 * - `lease`: how long a host keeps a visitor or a subscription that is not renewed.
 * - `renewal`: the time between two renewals. Several retries fit into the rest of the lease.
 * - `fading`: how long the entries of a lost source are still shown. In that time all visitors
 *   notice the loss, and register at the next host.
 */
export const presenceMs = { lease: 7000, renewal: 2500, fading: 5000 } as const

/**
 * One visitor, as one source reports it. `Stay` has the visitor's id, the version, and its name and
 * state. An entry without a name is a tombstone, or a hidden visitor.
 */
export interface Entry extends Stay {
  /** The peer through which the visitor is connected to its host. */
  readonly peer: PeerId
  /** True if the reporting host has learnt of the visitor from another host, and not directly. */
  readonly isRelayed: boolean
}

/** Entries by {@link nameOf}. */
export type Source = Map<string, Entry>

/**
 * The unique name of a visitor. It includes the peer id, so that nobody can impersonate another
 * peer's visitor.
 */
export function nameOf(peer: PeerId, id: string): string {
  return `${peer}/${id}`
}

export class VisitorTable {
  readonly #io: Io
  readonly #changed: (name: string, best: Entry | undefined) => void
  readonly #sources = new Set<Source>()

  /** `changed` may also be called with an entry that it was given before. */
  constructor(io: Io, changed: (name: string, best: Entry | undefined) => void) {
    this.#io = io
    this.#changed = changed
  }

  /** A new, empty source. */
  open(): Source {
    const source: Source = new Map()
    this.#sources.add(source)
    return source
  }

  set(source: Source, name: string, entry: Entry | undefined): void {
    if (entry === undefined) source.delete(name)
    else source.set(name, entry)
    this.#changed(name, this.#best(name))
  }

  /** Takes the entries of a source away now. */
  close(source: Source): void {
    this.#sources.delete(source)
    for (const name of source.keys()) this.#changed(name, this.#best(name))
  }

  /** Closes a source once its visitors have had time to appear in another source. */
  fade(source: Source): void {
    if (source.size === 0) this.close(source)
    else this.#io.at(this.#io.now.ms + presenceMs.fading, () => this.close(source))
  }

  #best(name: string): Entry | undefined {
    let best: Entry | undefined
    for (const source of this.#sources) {
      const entry = source.get(name)
      if (entry !== undefined && (best === undefined || outranks(entry, best))) best = entry
    }
    return best
  }
}

/** The higher version wins. Of equal versions, one that no other host has relayed wins. */
function outranks(entry: Entry, other: Entry): boolean {
  return entry.version === other.version
    ? other.isRelayed && !entry.isRelayed
    : entry.version > other.version
}
