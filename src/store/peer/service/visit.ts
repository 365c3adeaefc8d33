/**
 * The call by which a tab stays in a presence room, and its work at the running peer.
 *
 * The peer keeps two requests open at the tab, and repeats each as soon as it is answered: a long
 * poll for the visitor's state, and the next update of the room. So neither side queues anything
 * for a slow other side, a tab that is closed or frozen simply stops answering, and a new leader
 * that gets the call again learns all that it needs.
 */
import { equalBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { nameOf } from '../../../dynamo/protocol/presence/roster.ts'
import type { RoomState } from '../../../dynamo/protocol/presence/visited-room.ts'
import type { Stay } from '../../../dynamo/protocol/wire/messages.ts'
import type { Run } from '../../engine/driver/run.ts'
import { untilAborted } from '../../engine/runtime/wait.ts'

interface Somebody {
  readonly id: string
  readonly peerId: string
  readonly said: Uint8Array
}

export interface RoomNews extends Pick<RoomState, 'status'> {
  /** True for the first update from this leader, which may know nothing of the room yet. */
  readonly isFirst: boolean
  /** Other visitors that have come or changed. */
  readonly changed: readonly Somebody[]
  readonly gone: readonly string[]
}

/**
 * The tab answers with its stay when that is newer than `after`, and within a second in any case.
 * An update needs no answer.
 */
export type VisitQuestion = { readonly after: number } | RoomNews
export type VisitAnswer = (Stay & { readonly hasLeft: boolean }) | undefined

interface VisitedPeer {
  readonly run: Pick<Run, 'protocol'>
  readonly stopped: AbortSignal
}

type Back = (question: VisitQuestion) => Promise<VisitAnswer>

/** Ends when the visitor has left, the caller is gone, or the peer stops. */
export async function serveVisit(
  peer: VisitedPeer,
  room: Uint8Array,
  back: Back,
  signal: AbortSignal | undefined
): Promise<void> {
  // A signal of its own, so that many visits do not all listen to the peer's.
  const stopped = AbortSignal.any([peer.stopped])
  let teller: Teller | undefined
  try {
    for (let after = -1; ;) {
      const answer = await untilAborted([signal, stopped], () => back({ after }))
      if (answer === undefined) return
      const { hasLeft, ...stay } = answer
      const { protocol } = peer.run
      teller ??= new Teller(
        () => peer.run.protocol.roomState(room),
        nameOf(protocol.peerId, stay.id),
        back
      )
      protocol.showVisitor(room, stay, teller.wake)
      if (hasLeft) return
      teller.wake()
      after = stay.version
    }
  } finally {
    teller?.end()
  }
}

/** Sends a tab the difference between the room and what the tab was sent before. */
class Teller {
  readonly #state: () => RoomState | undefined
  readonly #self: string
  readonly #back: Back
  #told = new Map<string, Somebody>()
  #toldStatus: RoomState['status'] | undefined
  #isDue = false
  #isTelling = false
  #hasEnded = false

  constructor(state: () => RoomState | undefined, self: string, back: Back) {
    this.#state = state
    this.#self = self
    this.#back = back
  }

  readonly wake = (): void => {
    this.#isDue = true
    // A tab that is gone fails the call's other question too.
    if (!this.#isTelling) this.#tell().catch(() => this.end())
  }

  end(): void {
    this.#hasEnded = true
  }

  async #tell(): Promise<void> {
    this.#isTelling = true
    // The protocol is in the middle of a step.
    await Promise.resolve()
    while (this.#isDue && !this.#hasEnded) {
      this.#isDue = false
      const state = this.#state()
      const news = state && this.#newsOf(state)
      if (news !== undefined) await this.#back(news)
    }
    this.#isTelling = false
  }

  #newsOf({ visitors, status }: RoomState): RoomNews | undefined {
    const others = new Map<string, Somebody>(
      [...visitors].map(([id, { peer, said }]) => [id, { id, peerId: peer, said }])
    )
    others.delete(this.#self)
    const gone = [...this.#told.keys()].filter(id => !others.has(id))
    const changed = [...others.values()].filter(
      ({ id, said }) => !isSame(this.#told.get(id)?.said, said)
    )
    const before = this.#toldStatus
    this.#told = others
    this.#toldStatus = status
    return gone.length + changed.length === 0 && status === before
      ? undefined
      : { isFirst: before === undefined, changed, gone, status }
  }
}

function isSame(told: Uint8Array | undefined, said: Uint8Array): boolean {
  return told === said || (told !== undefined && equalBytes(told, said))
}
