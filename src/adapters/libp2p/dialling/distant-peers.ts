/**
 * Manages the connections to *distant* peers, for `../network.ts`. In a large cluster, a peer keeps
 * no standing connection to some members, and those are called distant.
 *
 * Say that Ben is distant for Ada. Her first message for him waits while she dials him
 * (`../../dial-on-demand.ts`). The connection then stays until it has been idle for a while, or
 * until she is near her limit of connections (`idle-connections.ts`).
 */
import type { Writer } from '../../../dynamo/core/bytes/codec.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Lane } from '../../../dynamo/ports/network.ts'
import { DialOnDemand } from '../../dial-on-demand.ts'
import type { Dialler } from './dialler.ts'
import { IdleConnections } from './idle-connections.ts'
import type { Session } from '../sessions/session.ts'
import type { SessionTable } from '../sessions/session-table.ts'

/** Timeout of an on-demand dial. */
const demandDialMs = 10_000
/** The number of connections below the limit that are kept free for newcomers. */
export const spareConnections = 8

export interface DistantPeersDependencies {
  readonly clock: Clock
  readonly table: SessionTable
  readonly dialler: Dialler
  readonly connectionsMax: number
  /** Returns the addresses of a distant peer, and `undefined` for a peer that is not distant. */
  addresses(peer: PeerId): readonly string[] | undefined
  /** True for a peer whose connection stays, such as a relay that forwards for this peer. */
  isKept(peer: PeerId): boolean
  unreachable(peer: PeerId): void
}

export class DistantPeers {
  readonly #dependencies: DistantPeersDependencies
  readonly #demand: DialOnDemand
  readonly #idle = new IdleConnections()

  constructor(dependencies: DistantPeersDependencies) {
    this.#dependencies = dependencies
    this.#demand = new DialOnDemand({
      dial: peer => this.#dial(peer),
      send: (peer, lane, encode) => dependencies.table.send(peer, lane, encode),
      failed: peer => dependencies.unreachable(peer)
    })
  }

  /**
   * Queues a message for a distant peer, and dials that peer. Returns false if the peer is not
   * distant, or if too many messages are waiting.
   */
  send(peer: PeerId, lane: Lane, encode: (out: Writer) => void): boolean {
    return this.#dependencies.addresses(peer) !== undefined && this.#demand.send(peer, lane, encode)
  }

  /** Records traffic with a connected peer. */
  used(peer: PeerId): void {
    this.#idle.used(peer)
  }

  connected(peer: PeerId): void {
    this.#demand.connected(peer)
  }

  /**
   * Closes the idle connections to distant peers. `connections` is how many this peer has in all.
   * If that leaves fewer than `spareConnections` free, some that are not idle are closed too.
   */
  closeIdle(connections: number): void {
    const { clock, table, connectionsMax } = this.#dependencies
    const surplus = connections - connectionsMax + spareConnections
    const closable = table
      .currents()
      .flatMap(session => (this.#mayClose(session, surplus > 0) ? [session.peer] : []))
    for (const peer of this.#idle.toClose(clock.monotonicMs(), closable, surplus))
      void table.current(peer)?.close()
  }

  /**
   * An idle connection is normally closed by the end that has dialled it. When connections are
   * scarce, either end may close it. A connection for which `isKept` holds, such as one to a relay,
   * always stays.
   */
  #mayClose({ peer, isOpener }: Session, isScarce: boolean): boolean {
    return (
      (isOpener || isScarce) &&
      this.#dependencies.addresses(peer) !== undefined &&
      !this.#dependencies.isKept(peer)
    )
  }

  async #dial(peer: PeerId): Promise<void> {
    await this.#dependencies.dialler.dial(
      peer,
      this.#dependencies.addresses(peer) ?? [],
      // This argument says how the peer is connected now. The dialler tries only addresses that
      // would be better, and with `'not'` that is all of them.
      'not',
      AbortSignal.timeout(demandDialMs)
    )
  }
}
