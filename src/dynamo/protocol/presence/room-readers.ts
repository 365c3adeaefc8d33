/**
 * Sends the changes of a presence channel (a *room*) from its host to its readers. A *reader* is a
 * peer that subscribes to the room and keeps a copy of it.
 *
 * The host's `log` numbers the room's states with a rising *version*. A *batch* has the changes
 * from one version to a later one. The reader answers with `visit` messages, which acknowledge the
 * version that it has, and renew its subscription. No further batch is sent while the
 * unacknowledged ones fill the flow-control window (`room-flow.ts`).
 */
import type { PeerId } from '../../core/identifiers.ts'
import { Machine, Timer, type Io } from '../machine/io.ts'
import type { MessageOf, VisitStatus } from '../wire/messages.ts'
import type { RoomLog } from './room-log.ts'
import { flow } from './room-flow.ts'
import { presenceMs } from './visitor-table.ts'

/**
 * The least time between two batches. It is below 100 ms, so that readers see every state of a
 * visitor who publishes ten times a second.
 */
const batchEveryMs = 80
/**
 * The slowest link that is assumed. The small answer to a renewal can overtake a large batch, so a
 * reader may report a batch as missing that is still on its way. A batch is therefore sent again
 * only after even this link would have had time for it.
 */
const slowBytesPerMs = 4

export interface Reader {
  readonly peer: PeerId
  readonly id: number
  /**
   * True if the reader hosts this room too. A room can have several hosts, which read each other.
   */
  readonly isHost: boolean
  /** When its subscription (its *lease*) ends, unless it is renewed. */
  untilMs: number
  /** The version that it has once all batches have arrived. */
  sentVersion: number
  /**
   * The unacknowledged batches. Each has the version that it leads to, its approximate size in
   * bytes (`cost`), which counts against the window, and the time from which it may be sent again.
   */
  underWay: readonly { readonly to: number; readonly cost: number; readonly dueMs: number }[]
}

interface ReaderDependencies {
  readonly io: Io
  readonly log: RoomLog
  mayRead(peer: PeerId): boolean
}

export class RoomReaders extends Machine<ReaderDependencies> {
  /** By peer and id. */
  readonly all: Map<string, Reader> = new Map()
  readonly #timer = new Timer(this.io, () => this.#sendBatches())
  #sentMs = Number.NEGATIVE_INFINITY

  find(peer: PeerId, id: number): Reader | undefined {
    return this.all.get(`${peer}/${id}`)
  }

  add(peer: PeerId, { id, isHost }: MessageOf<'visit'>): Reader {
    const reader = { peer, id, isHost, untilMs: 0, sentVersion: 0, underWay: [] }
    this.all.set(`${peer}/${id}`, reader)
    return reader
  }

  /** Renews a reader's lease, and handles its acknowledgement or its request to retransmit. */
  heard(
    reader: Reader,
    { version, isBehind, isRenewal }: MessageOf<'visit'>,
    status: VisitStatus
  ): void {
    reader.untilMs = this.nowMs + presenceMs.lease
    reader.underWay = reader.underWay.filter(({ to }) => to > version)
    // The reader reports a missed batch. If the oldest unacknowledged batch has had time to arrive,
    // it counts as lost, and sending begins again at the reader's version.
    if (isBehind && this.nowMs >= (reader.underWay[0]?.dueMs ?? 0)) {
      reader.sentVersion = version
      reader.underWay = []
    }
    // The answer to a renewal has no changes. Its `to` tells the reader which version it should
    // have, so that it notices a lost batch.
    if (isRenewal)
      this.io.send(reader.peer, {
        type: 'visitors',
        id: reader.id,
        status,
        from: 0,
        to: reader.sentVersion,
        changes: undefined
      })
    if (reader.sentVersion !== this.dependencies.log.version) this.changed()
  }

  /** Call when the log may have changed. */
  changed(): void {
    this.#timer.by(Math.max(this.nowMs, this.#sentMs + batchEveryMs))
  }

  #sendBatches(): void {
    const { log } = this.dependencies
    for (const reader of this.all.values()) {
      const isFull = reader.underWay.reduce((sum, { cost }) => sum + cost, 0) >= flow.window
      // The grant is checked for each batch, because a lease may outlive the ticket that it was
      // taken under.
      if (reader.sentVersion === log.version || isFull || !this.dependencies.mayRead(reader.peer))
        continue
      const { from, changes, cost } = log.since(reader.sentVersion)
      this.io.send(reader.peer, {
        type: 'visitors',
        id: reader.id,
        status: 'ok',
        from,
        to: log.version,
        changes
      })
      reader.sentVersion = log.version
      reader.underWay = [
        ...reader.underWay,
        { to: log.version, cost, dueMs: this.nowMs + cost / slowBytesPerMs }
      ]
      this.#sentMs = this.nowMs
    }
  }
}
