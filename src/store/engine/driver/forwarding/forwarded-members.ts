/**
 * A client's sessions with the members that it has no connection to. A *session* is a virtual
 * connection. Its messages go in *envelopes* through the client's *gateway*, the one server that it
 * is connected to (`forwarding-network.ts`).
 *
 * The first message for a member starts a session: the client sends its handshake (*hello*), and
 * queues its messages until the member's hello has come back. A session that stays unused is
 * closed.
 *
 * If the gateway fails to reach a member, the client dials that member directly at the next
 * attempt. The member may well be running: the gateway may be the one that is cut off, or the
 * member may be of an earlier release, which does not understand envelopes.
 */
import type { Writer } from '../../../../dynamo/core/bytes/codec.ts'
import type { PeerId } from '../../../../dynamo/core/identifiers.ts'
import { forwardedIdleMs, parcelsMax } from '../../../../dynamo/core/limits.ts'
import type { Lane } from '../../../../dynamo/ports/network.ts'
import { waits } from '../../../../dynamo/protocol/partition/routing.ts'
import type { Envelope } from '../../../../dynamo/protocol/wire/envelope.ts'
import { encoded, noBytes, post, type ForwardingDependencies } from './role.ts'

/** How many times a hello is sent before the member counts as out of reach. */
const hellosMax = 2

interface Session {
  readonly gateway: PeerId
  readonly number: number
  isOpen: boolean
  /** Messages that wait until it is open. */
  readonly waiting: Uint8Array[]
  /** Something was sent since the last idle check. */
  isUsed: boolean
  cancelTimer: () => void
}

export class ForwardedMembers {
  readonly #dependencies: ForwardingDependencies
  readonly #gateway: () => PeerId | undefined
  readonly #sessions = new Map<PeerId, Session>()
  /** The members that the gateway has failed to reach. The next attempt dials them directly. */
  readonly #toDial = new Set<PeerId>()

  /** `gateway` gives the one to use for a new session. */
  constructor(dependencies: ForwardingDependencies, gateway: () => PeerId | undefined) {
    this.#dependencies = dependencies
    this.#gateway = gateway
  }

  /** True if a message for this member, which has no connection, would go through a gateway. */
  takes(member: PeerId): boolean {
    if (this.#sessions.has(member)) return true
    return (
      !this.#toDial.has(member) &&
      this.#dependencies.ringPeer.neighbourhood.isDistant(member) &&
      this.#gateway() !== undefined
    )
  }

  send(member: PeerId, lane: Lane, encode: (out: Writer) => void): boolean {
    const session =
      this.#sessions.get(member) ?? (this.takes(member) ? this.#open(member) : undefined)
    if (session === undefined) return this.#dependencies.network.send(member, lane, encode)
    session.isUsed = true
    if (session.isOpen) return this.#post(member, session, 'frame', encoded(encode))
    if (session.waiting.length >= parcelsMax) return false
    session.waiting.push(encoded(encode))
    return true
  }

  received(
    gateway: PeerId,
    lane: Lane,
    { kind, peer: member, session: number, bytes }: Envelope
  ): void {
    const { handlers } = this.#dependencies
    const session = this.#sessions.get(member)
    if (session?.gateway !== gateway || session.number !== number) return
    if (kind === 'closed') return this.#lost(member, session)
    if (kind === 'frame') return session.isOpen ? handlers.frame(member, lane, bytes) : undefined
    // The envelope is the member's hello.
    if (session.isOpen) return
    if (!handlers.admit(member, bytes.slice()).admit) return this.#lost(member, session)
    session.isOpen = true
    this.#closeWhenIdle(member, session)
    for (const frame of session.waiting.splice(0)) this.#post(member, session, 'frame', frame)
    handlers.connected(member)
  }

  /**
   * A part of a large message has moved on the link to the gateway. That counts as progress for
   * every member behind it.
   */
  partMoved(gateway: PeerId): void {
    for (const [member, session] of this.#sessions)
      if (session.gateway === gateway && session.isOpen)
        this.#dependencies.handlers.partMoved(member)
  }

  /**
   * Call when a direct dial of the member has succeeded or failed. The next time that the member
   * has no connection, the gateway is tried again.
   */
  dialled(member: PeerId): void {
    this.#toDial.delete(member)
  }

  close(member: PeerId): void {
    const session = this.#sessions.get(member)
    if (session === undefined) return
    this.#post(member, session, 'closed', noBytes)
    session.cancelTimer()
    this.#sessions.delete(member)
    if (session.isOpen) this.#dependencies.handlers.disconnected(member)
  }

  /** Without a `gateway`, all sessions end. */
  closeAll(gateway?: PeerId): void {
    for (const [member, session] of this.#sessions)
      if (gateway === undefined || session.gateway === gateway) this.close(member)
    this.#toDial.clear()
  }

  #open(member: PeerId): Session | undefined {
    const gateway = this.#gateway()
    if (gateway === undefined) return undefined
    const number = this.#dependencies.random.bytes(4).reduce((sum, byte) => sum * 256 + byte, 0)
    const session: Session = {
      gateway,
      number,
      isOpen: false,
      waiting: [],
      isUsed: true,
      cancelTimer: () => undefined
    }
    this.#sessions.set(member, session)
    this.#greet(member, session, 1)
    return session
  }

  /**
   * Sends this client's hello, for the `hellos`-th time. If no answer comes in time, the failure
   * detector counts that against the gateway, and the hello is repeated or the session given up.
   */
  #greet(member: PeerId, session: Session, hellos: number): void {
    const { clock, handlers, ringPeer } = this.#dependencies
    const nowMs = clock.monotonicMs()
    this.#post(member, session, 'hello', handlers.hello())
    session.cancelTimer = clock.schedule(
      ringPeer.detector.times.dueMs(session.gateway, nowMs, waits.replyMs) - nowMs,
      () => {
        handlers.step(() => ringPeer.detector.missed(session.gateway, nowMs))
        if (hellos < hellosMax) this.#greet(member, session, hellos + 1)
        else this.#lost(member, session)
      }
    )
  }

  #closeWhenIdle(member: PeerId, session: Session): void {
    session.cancelTimer()
    session.isUsed = false
    session.cancelTimer = this.#dependencies.clock.schedule(forwardedIdleMs, () =>
      session.isUsed ? this.#closeWhenIdle(member, session) : this.close(member)
    )
  }

  /** Requests under way are lost with a session, so the protocol must ask others at once. */
  #lost(member: PeerId, { isOpen }: Session): void {
    this.close(member)
    if (!isOpen) this.#toDial.add(member)
    this.#dependencies.handlers.unreachable(member)
  }

  #post(
    peer: PeerId,
    { gateway, number }: Session,
    kind: Envelope['kind'],
    bytes: Uint8Array
  ): boolean {
    return post(this.#dependencies, gateway, 'request', {
      kind,
      peer,
      session: number,
      isForClient: false,
      bytes
    })
  }
}
