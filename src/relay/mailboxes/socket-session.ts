/**
 * The relay's end of one member's WebSocket to a mailbox, which is her group's log of encrypted
 * *segments*. It answers her requests to list, read and append, and pushes the other members'
 * appends to her. The mailbox's *head* is the name of its newest segment.
 *
 * The same class serves on Node.js and on Cloudflare, and the `SocketHost` is what differs. On
 * Cloudflare, an idle Durable Object *hibernates*: it keeps the socket, and a new session is made
 * for it later. That session knows only the mailbox's id and the caller's address. It has forgotten
 * how many pushed bytes are unacknowledged, and which head the caller was last told, and begins
 * anew with both: it counts from zero, and tells her the head again at her next ping.
 *
 * The socket has no frame for a refusal. The relay closes it, and the member repeats her request by
 * HTTP, where she is told the reason.
 *
 * An append is a compare-and-swap. A writer who has lost that race joins a queue, and waits for her
 * *turn* to append (`writer-queues.ts`).
 */
import { fromBase64Url, toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import type { Clock } from '../../dynamo/ports/clock.ts'
import type { AppendResult, MailboxPort } from '../../dynamo/ports/mailbox.ts'
import { readEnvelope } from '../../relay-formats/envelope.ts'
import {
  headIn,
  heartbeat,
  parseMemberFrame,
  proofNumber,
  pushWindowBytes,
  socketSegmentBytesMax,
  unaskedId,
  type MemberFrame,
  type RelayEvent,
  type SocketAnswer,
  type SocketRequest
} from '../../relay-formats/frames.ts'
import { headOf, segmentBytesOf } from '../../relay-formats/listing.ts'
import { isSignedFor } from '../../relay-formats/signature.ts'
import { Mutex } from '../../store/support/mutex.ts'
import type { Appended, MailboxServer } from './mailbox-server.ts'
import { refusal } from './refusal.ts'
import type { Writer, WriterQueues } from './writer-queues.ts'

/**
 * The limit of a socket's unfinished tasks. A member has at most seven requests under way. The
 * other tasks are pushed frames that wait for a slow admission check, the operator's option
 * `admit`.
 */
const tasksMax = 64

/** `'event'` stands for a frame that the relay sends without a request. */
export type SocketCall = SocketRequest['type'] | 'queue' | 'event'

export interface SocketHost {
  readonly store: MailboxServer
  readonly queues: WriterQueues
  readonly clock: Pick<Clock, 'wallMs'>
  /** Runs `work` if the host's limits and its admission check allow the call. Otherwise it rejects. */
  guard<Result>(call: SocketCall, work: () => Promise<Result>): Promise<Result>
  /** Sends a frame. Throws a refusal if the member exceeds a limit or reads too slowly. */
  send(text: string): void
  /**
   * Tells the host that a frame is about to be pushed, and `told` settles once it is sent.
   * Cloudflare answers pings by itself, and a member takes a pong as proof that she knows the head.
   * If Ben got a pong before the frame with Ada's append, he would believe that he is up to date.
   * So a host that answers pings by itself must pass them to this session until `told` settles.
   */
  readonly whileTelling?: ((told: Promise<void>) => void) | undefined
  /** Closes the socket. */
  refuse(error: unknown): void
}

export class SocketSession implements Writer {
  readonly #host: SocketHost
  readonly #id: string
  readonly #mailbox: MailboxPort
  readonly #unsubscribe: () => void
  /**
   * This mutex keeps frames in order, so a writer knows all earlier appends when her turn comes.
   */
  readonly #outgoing = new Mutex()
  /** The segments that this socket has appended, which need not be pushed back to it. */
  readonly #ownSegments = new WeakSet<Uint8Array>()
  #toldHead: string | undefined
  #unacknowledgedBytes = 0
  #runningTasks = 0
  #isClosed = false

  constructor(host: SocketHost, id: string, address: string) {
    this.#host = host
    this.#id = id
    this.#mailbox = host.store.mailbox(id, address)
    this.#unsubscribe = host.store.subscribe(id, appended => {
      if (!this.#ownSegments.has(appended.segment))
        this.#sendEvent(async () => this.#eventOf(appended))
    })
  }

  /**
   * Sends `hello` with the name of the newest segment. The host calls this once for a new socket.
   * `confirmsHead` promises the member that a pong proves her head to be current (see `#pong`).
   */
  greet(): void {
    this.#sendEvent(async () => ({ type: 'hello', head: await this.#head(), confirmsHead: true }))
  }

  receive(text: string): void {
    this.#spawn(async () => {
      if (text === heartbeat.ping) return this.#pong()
      const frame = parseMemberFrame(text)
      if (frame === undefined) throw refusal('malformed')
      await this.#handle(frame)
    })
  }

  grantTurn(): void {
    this.#spawn(() => this.#send(async () => ({ type: 'turn' })))
  }

  closed(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#unsubscribe()
    this.#host.queues.leave(this.#id, this)
  }

  async #handle(frame: MemberFrame): Promise<void> {
    const host = this.#host
    if (frame.type === 'ack')
      this.#unacknowledgedBytes = Math.max(this.#unacknowledgedBytes - frame.bytes, 0)
    else if (frame.type === 'release') host.queues.leave(this.#id, this)
    else if (frame.type === 'queue')
      await host.guard('queue', async () => this.#joinQueue(frame.proof))
    else {
      const answer = await host.guard(frame.type, () => this.#answer(frame))
      await this.#send(async () => ({
        type: 'answer',
        id: frame.id,
        head: await this.#head(),
        ...answer
      }))
    }
  }

  /**
   * A member takes a pong as proof that she knows the head. So the pong waits behind the frames
   * that are due. The head is also read anew, and is sent first if she has not been told it. It can
   * change without an append, when the relay's storage is emptied or restored.
   */
  #pong(): Promise<void> {
    return this.#outgoing.run(async () => {
      if (this.#isClosed) return
      // This head would be outdated if another relay process had taken over the storage. The store
      // checks for that in the background.
      this.#host.store.checkFreshness()
      const head = await this.#head()
      if (head !== this.#toldHead) this.#write({ type: 'answer', id: unaskedId, head })
      this.#host.send(heartbeat.pong)
    })
  }

  async #head(): Promise<string> {
    return headOf(await this.#host.store.names(this.#id))
  }

  async #answer(request: SocketRequest): Promise<SocketAnswer> {
    if (request.type === 'list') return { names: await this.#mailbox.list(request.known) }
    if (request.type === 'append') return { result: await this.#append(segmentIn(request.segment)) }
    if (segmentBytesOf(request.name) > socketSegmentBytesMax) throw refusal('malformed')
    const segment = await this.#mailbox.read(request.name)
    return { segment: segment && toBase64Url(segment) }
  }

  async #append(segment: Uint8Array): Promise<AppendResult> {
    const { queues } = this.#host
    if (!queues.mayAppend(this.#id, this)) return { status: 'conflict' }
    this.#ownSegments.add(segment)
    const result = await this.#mailbox.append(segment)
    if (result.status === 'stored') queues.leave(this.#id, this)
    return result
  }

  /**
   * Queues for the writer's turn. The *proof* is a dummy segment with the mailbox's signature,
   * which a viewer with a read-only link cannot make. Otherwise she could take turns and block the
   * writers.
   */
  #joinQueue(encodedProof: string): void {
    const proof = segmentIn(encodedProof)
    if (readEnvelope(proof)?.header.number !== proofNumber || !isSignedFor(this.#id, proof))
      throw refusal('proof')
    if (!this.#isClosed) this.#host.queues.join(this.#id, this)
  }

  /**
   * Makes the frame that tells this member of another member's append. She acknowledges the pushed
   * bytes by `ack` frames. While too many are unacknowledged, she gets only the segment's name, and
   * fetches the segment later, unless a newer one has replaced it by then.
   */
  #eventOf({ name, header, segment }: Appended): RelayEvent {
    const fits = this.#unacknowledgedBytes + segment.length <= pushWindowBytes
    if (fits) this.#unacknowledgedBytes += segment.length
    const change = { previous: header.previousDigest, replaces: header.replaces, name }
    return { type: 'appended', ...change, segment: fits ? toBase64Url(segment) : undefined }
  }

  #sendEvent(makeEvent: () => Promise<RelayEvent>): void {
    this.#spawn(() => {
      const told = this.#send(() => this.#host.guard('event', makeEvent))
      this.#host.whileTelling?.(told)
      return told
    })
  }

  #send(makeEvent: () => Promise<RelayEvent>): Promise<void> {
    return this.#outgoing.run(async () => {
      if (this.#isClosed) return
      this.#write(await makeEvent())
    })
  }

  #write(event: RelayEvent): void {
    this.#toldHead = headIn(event) ?? this.#toldHead
    this.#host.send(JSON.stringify({ ...event, wallMs: this.#host.clock.wallMs() }))
  }

  /**
   * Runs a task in the background. If the task fails, or too many are running, the socket closes.
   */
  #spawn(task: () => Promise<void>): void {
    if (this.#isClosed) return
    if (++this.#runningTasks > tasksMax) return this.#fail(refusal('busy'))
    task().then(
      () => (this.#runningTasks -= 1),
      (error: unknown) => this.#fail(error)
    )
  }

  #fail(error: unknown): void {
    if (this.#isClosed) return
    this.closed()
    this.#host.refuse(error)
  }
}

function segmentIn(encoded: string): Uint8Array {
  const segment = fromBase64Url(encoded)
  if (segment === undefined || segment.length > socketSegmentBytesMax) throw refusal('malformed')
  return segment
}
