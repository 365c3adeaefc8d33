/**
 * A member's calls to one *mailbox*, the encrypted log of a group's data at a relay. The files of
 * the log are *segments*. This class gets the *listing*, which is their names, reads segments, and
 * appends them. Small requests go over a WebSocket if there is one (`transport.ts`), and large
 * segments always by HTTP (`remote`).
 *
 * With a socket, the relay also pushes the appends of other members, the *news* (`news.ts`).
 *
 * An append is a compare-and-swap, and fails with a conflict if somebody else has appended first.
 * If Ben types on a fast link, Ada on a slow one would lose every time. So after a conflict she
 * joins the relay's *writers' queue*. During her *turn*, the appends of other sockets fail instead.
 *
 * A `handover` has the downloads that the page has begun before the peer's code had loaded
 * (`handover.ts`).
 */
import { fromBase64Url, toBase64Url } from '../../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { AppendResult, RemoteMailbox, ResumedRead } from '../../../dynamo/ports/mailbox.ts'
import { printableMessage } from '../../../dynamo/core/relay-message.ts'
import {
  pushWindowBytes,
  socketSegmentBytesMax,
  unaskedId,
  type RelayFrame,
  type SocketAnswer
} from '../../../relay-formats/frames.ts'
import {
  headOf,
  listingDigest,
  segmentBytesOf,
  segmentNumberOf
} from '../../../relay-formats/listing.ts'
import { withChildSignal } from './child-signal.ts'
import type { Handover } from './handover.ts'
import { News } from './news.ts'
import { Transport } from './transport.ts'

export interface MailboxClientOptions {
  readonly id: string
  readonly clock: Clock
  readonly remote: RemoteMailbox
  readonly handover: Handover | undefined
  readonly signal: () => AbortSignal
  readonly isHidden: () => boolean
}

/**
 * `'news'`: the listing may have changed. `'lost'`: an open socket has closed.
 * `'unopened'`: a socket has failed to open.
 */
export type ClientEvent = 'news' | 'lost' | 'unopened'

/** A relay may have forgotten its queue, so a writer who has waited this long tries anyway. */
const turnWaitMsMax = 30_000

export class MailboxClient {
  onEvent: (event: ClientEvent) => void = () => undefined
  readonly #options: MailboxClientOptions
  readonly #transport: Transport
  readonly #news = new News()
  /**
   * On a device's first visit, the page shows rows from the mailbox before the peer runs. This is
   * the listing that those rows came from, until the first `list` has returned it.
   */
  #shownNames: readonly string[] | undefined
  /**
   * This member's place in the writers' queue: not in it, waiting for the turn, holding the turn,
   * or having spent the turn on an append. For another turn it must then queue again.
   */
  #turn: 'none' | 'awaited' | 'held' | 'used' = 'none'
  #turnWait: { readonly ended: Promise<void>; readonly end: () => void } | undefined
  /** The append under way that is too large for the socket, and goes by HTTP. */
  #largeUpload: { readonly name: string; readonly controller: AbortController } | undefined
  /** Flow control: the bytes of pushed segments that the relay has had no `ack` for. */
  #unacknowledgedBytes = 0
  #socketWallMs: number | undefined

  constructor(options: MailboxClientOptions) {
    this.#options = options
    this.#shownNames = options.handover?.shownNames
    this.#transport = new Transport({
      ...options,
      received: frame => this.#onFrame(frame),
      closed: wasOpen => this.#onClosed(wasOpen)
    })
  }

  get hasSocket(): boolean {
    return this.#transport.socket !== undefined
  }

  get hasNews(): boolean {
    return !this.#news.isEmpty
  }

  get hasTurn(): boolean {
    return this.#turn === 'held'
  }

  get isUploadingLarge(): boolean {
    return this.#largeUpload !== undefined
  }

  get relayWallMs(): number {
    return this.#socketWallMs ?? this.#options.remote.relayWallMs()
  }

  /**
   * Resolves to the listing, or to `undefined` if it is still `known`. On a first visit, the first
   * call returns the listing that the page already shows, so the replica gets those rows even if
   * the relay is gone by now.
   */
  async list(known: readonly string[]): Promise<readonly string[] | undefined> {
    const { remote, signal } = this.#options
    const cached = this.#shownNames ?? this.#news.takeListing(known)
    this.#shownNames = undefined
    // Getting the very array `known` back means that the listing is unchanged.
    if (cached !== undefined) return cached === known ? undefined : cached
    // A heartbeat on the socket may prove that the newest segment is still the known one.
    if (await this.#transport.socket?.confirms(headOf(known))) return undefined
    const digest = listingDigest(known)
    return this.#transport.request(
      {
        frame: { type: 'list', known: digest },
        bytes: 0,
        resultOf: ({ names }) => names,
        byHttp: stopped => remote.list(digest, stopped)
      },
      signal()
    )
  }

  longPoll(known: readonly string[], signal: AbortSignal): Promise<void> {
    return this.#options.remote.wait(listingDigest(known), signal)
  }

  /** As {@link RemoteMailbox.read}. Only a segment that is too large for the socket takes `resume`. */
  async read(name: string, resume?: ResumedRead): Promise<Uint8Array | undefined> {
    const { remote, signal, handover } = this.#options
    const pageRequest = handover?.segments.get(name)
    handover?.segments.delete(name)
    const cached = this.#news.segments.take(name) ?? (await pageRequest?.catch(() => undefined))
    if (cached !== undefined) return cached.subarray(resume?.offset)
    const bytes = segmentBytesOf(name)
    if (bytes > socketSegmentBytesMax) return remote.read(name, signal(), resume)
    return this.#transport.request(
      {
        frame: { type: 'read', name },
        bytes,
        resultOf: ({ segment }) => (segment === undefined ? undefined : fromBase64Url(segment)),
        byHttp: stopped => remote.read(name, stopped)
      },
      signal()
    )
  }

  async append(name: string, segment: Uint8Array): Promise<AppendResult> {
    const { remote, signal } = this.#options
    if (this.#turn === 'held') this.#turn = 'used'
    if (segment.length > socketSegmentBytesMax) return this.#appendLarge(name, segment)
    return this.#transport.request(
      {
        frame: { type: 'append', segment: toBase64Url(segment) },
        bytes: segment.length,
        resultOf: answer => this.#resultIn(answer),
        byHttp: stopped => remote.append(segment, stopped)
      },
      signal()
    )
  }

  /**
   * Cancels a large append. It then ends as a conflict, and the next listing tells whether it was
   * stored.
   */
  cancelLargeUpload(): void {
    this.#largeUpload?.controller.abort()
  }

  /**
   * Joins the writers' queue, with a signed `proof` that this member may write. Resolves when this
   * member has the turn, or has left the queue. Without a socket there is no queue, and it resolves
   * at once.
   */
  async turn(proof: Uint8Array): Promise<void> {
    const { socket } = this.#transport
    if (socket !== undefined && (this.#turn === 'none' || this.#turn === 'used')) {
      const { promise, resolve } = Promise.withResolvers<void>()
      const cancel = this.#options.clock.schedule(turnWaitMsMax, () => this.#onTurnGranted())
      this.#turn = 'awaited'
      this.#turnWait = { ended: promise.finally(cancel), end: resolve }
      socket.send({ type: 'queue', proof: toBase64Url(proof) })
    }
    await this.#turnWait?.ended
  }

  leaveQueue(): void {
    if (this.#turn !== 'none') this.#transport.socket?.send({ type: 'release' })
    this.#turn = 'none'
    this.#turnWait?.end()
  }

  resetBackoff(): void {
    this.#transport.resetBackoff()
  }

  close(): void {
    this.#transport.close()
  }

  #appendLarge(name: string, segment: Uint8Array): Promise<AppendResult> {
    const signal = this.#options.signal()
    return withChildSignal(signal, async controller => {
      this.#largeUpload = { name, controller }
      try {
        return await this.#options.remote.append(segment, controller.signal)
      } catch (error) {
        if (signal.aborted || !controller.signal.aborted) throw error
        return { status: 'conflict' }
      } finally {
        this.#largeUpload = undefined
      }
    })
  }

  #resultIn({ result }: SocketAnswer): AppendResult {
    if (result === undefined)
      throw new StoreError(
        'ERR_MAILBOX',
        'The relay has sent an answer that breaks the protocol. Tell its operator.'
      )
    if (result.status !== 'full') return result
    return { ...result, message: printableMessage(result.message, this.#options.id) }
  }

  #onFrame(frame: RelayFrame): void {
    this.#socketWallMs = frame.wallMs
    // The transport handles the answers to requests. An unasked answer announces the newest
    // segment.
    if (frame.type === 'answer' && frame.id !== unaskedId) return
    if (frame.type === 'turn') return this.#onTurnGranted()
    if (frame.type === 'appended') {
      this.#news.appended(frame)
      if (frame.segment !== undefined)
        this.#onSegmentPushed(frame.name, fromBase64Url(frame.segment))
      if (this.#outrunsLargeUpload(frame.name)) this.cancelLargeUpload()
    } else this.#news.headAnnounced(frame.head ?? '')
    this.onEvent('news')
  }

  /** True if another segment has taken the upload's number, so that the upload can only conflict. */
  #outrunsLargeUpload(name: string): boolean {
    const own = this.#largeUpload?.name
    return own !== undefined && own !== name && segmentNumberOf(own) === segmentNumberOf(name)
  }

  #onSegmentPushed(name: string, segment: Uint8Array | undefined): void {
    if (segment === undefined || segment.length > pushWindowBytes) return
    this.#news.segments.set(name, segment)
    this.#unacknowledgedBytes += segment.length
    if (this.#unacknowledgedBytes < pushWindowBytes / 4) return
    this.#transport.socket?.send({ type: 'ack', bytes: this.#unacknowledgedBytes })
    this.#unacknowledgedBytes = 0
  }

  #onTurnGranted(): void {
    if (this.#turn !== 'awaited') return
    this.#turn = 'held'
    this.#turnWait?.end()
  }

  #onClosed(wasOpen: boolean): void {
    this.leaveQueue()
    this.#news.clear()
    this.#unacknowledgedBytes = 0
    this.#socketWallMs = undefined
    this.onEvent(wasOpen ? 'lost' : 'unopened')
  }
}
