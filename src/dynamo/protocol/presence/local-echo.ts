/**
 * Presence while offline. A room normally lives at its host, and a peer learns who is there by a
 * subscription (`room-link.ts`), which fills the peer's *visitor table* with everybody who is in
 * the room, its *visitors*. This class stands in for that subscription while the peer reaches no
 * host. It echoes the peer's own visitors into the table, so that its tabs still see each other.
 *
 * `holder` is the room on this peer, which has the table. Each of this peer's visitors has a
 * session in the room, which the code calls a `stay`.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { visitorsOfPeerMax } from '../../core/limits.ts'
import { Timer, type Io } from '../machine/io.ts'
import type { LinkHolder } from './room-link.ts'
import { nameOf, presenceMs, type Source } from './visitor-table.ts'

export class LocalEcho {
  readonly host: PeerId
  readonly #holder: LinkHolder
  readonly #timer: Timer
  #source: Source

  constructor(io: Io, holder: LinkHolder, self: PeerId) {
    this.host = self
    this.#holder = holder
    this.#source = holder.visitorTable.open()
    this.#timer = new Timer(io, () => this.renew())
    this.renew()
  }

  /** Copies the current sessions of this peer's visitors into the visitor table. */
  publish(): void {
    const holder = this.#holder
    const peer = this.host
    const stays = holder.sessionsToPublish()
    for (const stay of stays.slice(0, visitorsOfPeerMax))
      holder.visitorTable.set(this.#source, nameOf(peer, stay.id), {
        ...stay,
        peer,
        isRelayed: false
      })
    holder.answered(stays.length > visitorsOfPeerMax ? 'full' : 'ok')
  }

  /**
   * Publishes the visitors again, into a new *source*, which is one contributor's part of the
   * visitor table. The old source is removed a few seconds later (it *fades*). A visitor whose tab
   * has gone is only in the old source, and disappears with it.
   */
  renew(): void {
    this.end()
    this.#source = this.#holder.visitorTable.open()
    this.#timer.after(presenceMs.renewal)
    this.publish()
  }

  end(): void {
    this.#timer.stop()
    this.#holder.visitorTable.fade(this.#source)
  }
}
