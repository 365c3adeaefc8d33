/**
 * `peer.presence` in the calling tab: who is online in a named *room*, with ephemeral state such as
 * a cursor position. A participant is a *visitor*, and the field `said` is its encoded state.
 *
 * This tab's own visitor is shown at once, and the others as the running peer reports them
 * (`../service/visit.ts`). How rooms work between peers is in `dynamo/protocol/presence/`.
 *
 * The running peer, which may be in another tab, calls back with two kinds of messages
 * (`VisitQuestion`). One is a long poll, which asks for this visitor's state `after` a version. The
 * other reports changes of the other visitors, and needs no answer.
 */
import { equalBytes, toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { presenceBytesMax, visitorsMax, visitorsOfPeerMax } from '../../../dynamo/core/limits.ts'
import { presencePrefix } from '../../../dynamo/core/room-key.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Peer } from '../../api/peer.ts'
import type { Presence, Visitor, Visitors } from '../../api/presence.ts'
import { keyBytes } from '../../support/key-input.ts'
import { live } from '../../support/live.ts'
import { untilStopped, withReason } from '../../engine/runtime/stop-reason.ts'
import { kindOf, utf8, utf8Bytes } from '../../support/text.ts'
import { compare } from '../../crdt/dot-store.ts'
import { jsonCopy } from './json-codec.ts'
import {
  decodeVisitorState,
  encodeVisitorState,
  type VisitorState
} from '../service/visitor-state.ts'
import type { RoomUpdate, VisitAnswer, VisitQuestion } from '../service/visit.ts'

/**
 * - `heartbeat`: the time between two heartbeats to the running peer.
 * - `takeover`: how long the visitors that an earlier leading tab reported are shown, while the new
 *   one connects.
 */
const visitMs = { heartbeat: 1000, takeover: 5000 } as const

interface IdentifiedVisitor extends VisitorState {
  readonly id: string
  readonly peerId: string
}

interface VisitDependencies {
  readonly peer: Pick<Peer, 'peerId' | 'stopped'>
  readonly clock: Clock
  readonly random: { bytes(count: number): Uint8Array }
  /** Enters the room at the running peer, which calls `back` until the visit ends. */
  call(room: Uint8Array, back: (question: VisitQuestion) => Promise<VisitAnswer>): Promise<void>
}

export function presenceOf<State>(dependencies: VisitDependencies, room: string): Presence<State> {
  if (typeof room !== 'string')
    throw new StoreError(
      'ERR_KEY_TYPE',
      `the name of a room must be a string, got ${kindOf(room)}.`
    )
  // The name must fit into the room's key.
  keyBytes(presencePrefix + room)
  let own: VisitorState | undefined
  let visit: Visit | undefined
  const running = live<Visitors<State>>([], (set, signal) => {
    visit = new Visit(dependencies, room, visitors => set(visitors as Visitors<State>))
    visit.set(own)
    void visit.run(signal)
  })
  return {
    ...untilStopped(dependencies.peer.stopped(), running, reason => withReason([], reason)),
    set: given => {
      // A pointer's position is -0 after `Math.round(-0.25)`.
      const { name, state } = jsonCopy(given ?? { name: '', state: undefined })
      if (typeof name !== 'string')
        throw new StoreError(
          'ERR_VALUE_TYPE',
          `the name of a visitor must be a string, got ${kindOf(name)}.`
        )
      if (utf8Bytes(JSON.stringify([name, state])) > presenceBytesMax)
        throw new StoreError(
          'ERR_VALUE_TOO_LARGE',
          `A visitor's name and state may have ${presenceBytesMax} bytes. ` +
            'Put the rest into a collection.'
        )
      own = given === undefined ? undefined : { name, state }
      visit?.set(own)
    }
  }
}

/** One session in a room, until its last subscriber has gone or the peer stops. */
class Visit {
  readonly #dependencies: VisitDependencies
  readonly #room: string
  readonly #notify: (visitors: Visitors<unknown>) => void
  readonly #visitId: string
  #ownState: VisitorState | undefined
  /** Counts the changes of `#ownState`. */
  #version = 0
  #hasLeft = false
  /** Ends the running peer's long poll for this visitor's state: at a change, or at a heartbeat. */
  #pollWakeup = Promise.withResolvers<void>()
  #others = new Map<string, IdentifiedVisitor>()
  /** The visitors that earlier leading tabs reported, until the current leader reports them too. */
  #fromEarlierLeaders = new Map<string, IdentifiedVisitor>()
  #earlierLeadersUntilMs = 0
  #status: RoomUpdate['status'] = 'ok'
  #shown: Visitors<unknown> | undefined
  #cancelTick: () => void = () => undefined

  constructor(
    dependencies: VisitDependencies,
    room: string,
    notify: (visitors: Visitors<unknown>) => void
  ) {
    this.#dependencies = dependencies
    this.#room = room
    this.#notify = notify
    this.#visitId = toHex(dependencies.random.bytes(8))
  }

  set(own: VisitorState | undefined): void {
    if (this.#hasLeft) return
    if (!equalBytes(encodeVisitorState(own), encodeVisitorState(this.#ownState))) {
      this.#ownState = own
      this.#version += 1
      this.#endPoll()
    }
    this.#show()
  }

  async run(signal: AbortSignal): Promise<void> {
    signal.addEventListener('abort', () => this.#leave())
    this.#tick()
    try {
      await this.#dependencies.call(utf8(this.#room), async question =>
        'after' in question ? this.#pollOwnState(question.after) : this.#applyUpdate(question)
      )
    } catch {
      // The peer does not run, so nobody is here.
    }
    this.#leave()
    this.#notify([])
  }

  /** This tab's visitor id. It equals the id under which the running peer reports this visitor. */
  get #id(): string {
    return `${this.#dependencies.peer.peerId}/${this.#visitId}`
  }

  #leave(): void {
    if (this.#ownState !== undefined) this.#version += 1
    this.#ownState = undefined
    this.#hasLeft = true
    this.#cancelTick()
    this.#endPoll()
  }

  #tick(): void {
    const { clock } = this.#dependencies
    this.#cancelTick = clock.schedule(visitMs.heartbeat, () => this.#tick())
    this.#endPoll()
    // If the peer has taken a new identity, the list still shows this visitor under its old id.
    const hasNewId = this.#ownState !== undefined && this.#shown?.every(({ id }) => id !== this.#id)
    if (hasNewId) this.#show()
    this.#endTakeoverIfDue()
  }

  /** Drops the visitors whom the new leading tab has not reported in time. */
  #endTakeoverIfDue(): void {
    const { clock } = this.#dependencies
    if (this.#fromEarlierLeaders.size === 0 || clock.monotonicMs() < this.#earlierLeadersUntilMs)
      return
    this.#fromEarlierLeaders.clear()
    this.#show()
  }

  #endPoll(): void {
    this.#pollWakeup.resolve()
    this.#pollWakeup = Promise.withResolvers()
  }

  async #pollOwnState(after: number): Promise<VisitAnswer> {
    if (this.#version <= after && !this.#hasLeft) await this.#pollWakeup.promise
    return {
      id: this.#visitId,
      version: this.#version,
      said: encodeVisitorState(this.#ownState),
      hasLeft: this.#hasLeft
    }
  }

  #applyUpdate({ isFirst, changed, gone, status }: RoomUpdate): undefined {
    if (this.#hasLeft) return
    if (isFirst) this.#beginTakeover()
    for (const id of gone) this.#others.delete(id)
    for (const { id, peerId, said } of changed) {
      const state = decodeVisitorState(said)
      if (state === undefined) this.#others.delete(id)
      else this.#others.set(id, { id, peerId, ...state })
      this.#fromEarlierLeaders.delete(id)
    }
    this.#status = status
    this.#show()
  }

  /**
   * Ada closes her leading tab, and the next leader starts with an empty room. Ben stays on her
   * screen for a while, so that his cursor does not flicker.
   */
  #beginTakeover(): void {
    this.#fromEarlierLeaders = new Map([...this.#fromEarlierLeaders, ...this.#others])
    this.#earlierLeadersUntilMs = this.#dependencies.clock.monotonicMs() + visitMs.takeover
    this.#others = new Map()
  }

  /** A visitor that has not changed stays the same object, and so does the list. */
  #show(): void {
    if (this.#hasLeft) return
    const self =
      this.#ownState === undefined
        ? []
        : [{ id: this.#id, peerId: this.#dependencies.peer.peerId, ...this.#ownState }]
    const all = [...this.#fromEarlierLeaders.values(), ...this.#others.values(), ...self]
    const before = new Map(this.#shown?.map(visitor => [visitor.id, visitor]))
    const visitors = [...new Map(all.map(each => [each.id, each])).values()]
      .map(each => visitorOf(each, each === self[0], before.get(each.id)))
      .sort((a, b) => compare(a.name, b.name) || compare(a.id, b.id))
    const error = this.#error()
    const isSame =
      visitors.length === this.#shown?.length &&
      visitors.every((visitor, index) => visitor === this.#shown?.[index])
    if (isSame && error === this.#shown?.error) return
    this.#shown = error === undefined ? visitors : Object.assign(visitors, { error })
    this.#notify(this.#shown)
  }

  /** The same object while the reason is the same. */
  #error(): StoreError | undefined {
    const refusal = refusalOf(this.#status, this.#room, this.#ownState !== undefined)
    const known = this.#shown?.error
    if (refusal === undefined) return undefined
    const [code, message] = refusal
    return message === known?.message ? known : new StoreError(code, message)
  }
}

function visitorOf(
  { id, peerId, name, state }: IdentifiedVisitor,
  self: boolean,
  known: Visitor<unknown> | undefined
): Visitor<unknown> {
  const isSame =
    known?.name === name &&
    (known.state === state || JSON.stringify(known.state) === JSON.stringify(state))
  return isSame ? known : { id, peerId, name, state, self }
}

function refusalOf(
  status: RoomUpdate['status'],
  room: string,
  hasOwnState: boolean
): readonly [code: 'ERR_FORBIDDEN' | 'ERR_OVERLOADED', message: string] | undefined {
  const name = JSON.stringify(room)
  if (status === 'forbidden')
    return [
      'ERR_FORBIDDEN',
      `The ticket has no grant to read the room ${name}. Give it one that covers that name.`
    ]
  if (status === 'overloaded')
    return [
      'ERR_OVERLOADED',
      `The server of the room ${name} has no place left. It is asked again by itself.`
    ]
  if (!hasOwnState) return undefined
  if (status === 'read-only')
    return [
      'ERR_FORBIDDEN',
      `Others do not see you: the ticket has no grant to write to the room ${name}.`
    ]
  if (status !== 'full') return undefined
  const limits = `A room takes ${visitorsMax} visitors, and ${visitorsOfPeerMax} of one peer.`
  return [
    'ERR_OVERLOADED',
    `Others may not see you until somebody leaves the room ${name}. ${limits}`
  ]
}
