/**
 * The call by which a tab stays in a presence room, as the running peer serves it. That peer may be
 * in another tab. A *visitor* is a participant of the room, who shares a small state such as a
 * cursor position.
 *
 * While the call is open, the peer sends the tab two kinds of *question* through the callback
 * `askTab`. The next question of a kind waits for the answer to the last:
 *
 * - `serveVisit` asks for the visitor's next state, in a long poll, and passes it to the room.
 * - `UpdateSender` hands the tab the next update of the other visitors. The tab's answer is only
 *   an acknowledgement.
 *
 * Only one question of each kind is open at a time, so nothing queues up for a slow side. A tab
 * that is closed or frozen simply stops answering. And a new leader that gets the call again learns
 * all that it needs from the first answer.
 *
 * A `Stay` is the wire form of a visitor's session: an id, a version, and the encoded state in the
 * field `said`.
 */
import { equalBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { nameOf } from '../../../dynamo/protocol/presence/visitor-table.ts'
import type { RoomState } from '../../../dynamo/protocol/presence/visited-room.ts'
import type { Stay } from '../../../dynamo/protocol/wire/messages.ts'
import type { Run } from '../../engine/driver/run.ts'
import { untilAborted } from '../../support/wait.ts'

interface RemoteVisitor {
  readonly id: string
  readonly peerId: string
  readonly said: Uint8Array
}

export interface RoomUpdate extends Pick<RoomState, 'status'> {
  /** True for the first update from this leader, which may know nothing of the room yet. */
  readonly isFirst: boolean
  /** Other visitors that have come or changed. */
  readonly changed: readonly RemoteVisitor[]
  readonly gone: readonly string[]
}

/**
 * The tab answers with its visitor's state once that state's version is above `after`, and within a
 * second in any case. A `RoomUpdate` only informs the tab, which answers it with `undefined`.
 */
export type VisitQuestion = { readonly after: number } | RoomUpdate
export type VisitAnswer = (Stay & { readonly hasLeft: boolean }) | undefined

interface VisitedPeer {
  readonly run: Pick<Run, 'protocol'>
  readonly stopped: AbortSignal
}

type AskTab = (question: VisitQuestion) => Promise<VisitAnswer>

/** Ends when the visitor has left, the caller is gone, or the peer stops. */
export async function serveVisit(
  peer: VisitedPeer,
  room: Uint8Array,
  askTab: AskTab,
  signal: AbortSignal | undefined
): Promise<void> {
  // Each visit derives its own signal from the peer's. Otherwise many visits would pile up their
  // listeners on that one signal.
  const stopped = AbortSignal.any([peer.stopped])
  let sender: UpdateSender | undefined
  try {
    // `after` is the last version of the visitor's state that the tab has given, and -1 before the
    // first.
    for (let after = -1; ;) {
      const answer = await untilAborted([signal, stopped], () => askTab({ after }))
      if (answer === undefined) return
      const { hasLeft, ...session } = answer
      const { protocol } = peer.run
      sender ??= new UpdateSender(
        () => peer.run.protocol.roomState(room),
        () => nameOf(peer.run.protocol.peerId, session.id),
        askTab
      )
      protocol.showVisitor(room, session, sender.wake)
      if (hasLeft) return
      sender.wake()
      after = session.version
    }
  } finally {
    sender?.end()
  }
}

/** Sends a tab the difference between the room and what the tab was sent before. */
class UpdateSender {
  readonly #state: () => RoomState | undefined
  readonly #self: () => string
  readonly #askTab: AskTab
  #sent = new Map<string, RemoteVisitor>()
  #sentStatus: RoomState['status'] | undefined
  #isDue = false
  #isSending = false
  #hasEnded = false

  constructor(state: () => RoomState | undefined, self: () => string, askTab: AskTab) {
    this.#state = state
    this.#self = self
    this.#askTab = askTab
  }

  /** Call when the room may have changed. If an update is on its way, another one follows it. */
  readonly wake = (): void => {
    this.#isDue = true
    // A failure only ends the sending. If the tab is gone, the long poll in `serveVisit` fails too,
    // and that ends the call.
    if (!this.#isSending) this.#send().catch(() => this.end())
  }

  end(): void {
    this.#hasEnded = true
  }

  async #send(): Promise<void> {
    this.#isSending = true
    // `wake` may be called within a step of the protocol, so the room is read only after that step.
    await Promise.resolve()
    while (this.#isDue && !this.#hasEnded) {
      this.#isDue = false
      const state = this.#state()
      const update = state && this.#updateOf(state)
      if (update !== undefined) await this.#askTab(update)
    }
    this.#isSending = false
  }

  #updateOf({ visitors, status }: RoomState): RoomUpdate | undefined {
    const others = new Map<string, RemoteVisitor>(
      [...visitors].map(([id, { peer, said }]) => [id, { id, peerId: peer, said }])
    )
    others.delete(this.#self())
    const gone = [...this.#sent.keys()].filter(id => !others.has(id))
    const changed = [...others.values()].filter(
      ({ id, said }) => !isSame(this.#sent.get(id)?.said, said)
    )
    const before = this.#sentStatus
    this.#sent = others
    this.#sentStatus = status
    return gone.length + changed.length === 0 && status === before
      ? undefined
      : { isFirst: before === undefined, changed, gone, status }
  }
}

function isSame(sent: Uint8Array | undefined, said: Uint8Array): boolean {
  return sent === said || (sent !== undefined && equalBytes(sent, said))
}
