/**
 * A *lane* is one long-lived stream to one peer, with write batching and credit-based flow control.
 * A connection (`session.ts`) has two: one for requests, and one for bulk transfers. The stream
 * carries *frames*. Some hold the store's messages, and the others are *control frames*, such as
 * pings and credit.
 *
 * `send` adds a message to the outgoing batch; the batch leaves once per macrotask, or earlier when
 * it is large. Compared with this batching, opening a stream for each message costs 57 times as
 * much, and writing each message by itself costs 7 times as much.
 *
 * *Credit* is the receiver's acknowledgement of the bytes that it has consumed. It bounds memory on
 * both sides, because the unacknowledged bytes stay below a *window* (`send-window.ts`). Further
 * messages wait here, up to a limit; past the limit `send` answers false. A batch is written whole,
 * even if it overshoots the window. Control frames do not count against the window. If they did,
 * two ends with full windows could not send each other the credit that both wait for. Streams over
 * WebRTC have no backpressure of their own, so there credit is the only limit.
 *
 * A large message travels in *parts*, so small messages, credit and heartbeats can overtake it.
 *
 * So outgoing bytes wait in three places: the open batch, the queue of full batches, and the queue
 * of parts. `flush` empties them as far as the window allows, and `#receive` handles what arrives.
 *
 * Between two members, either of which may be a phone on a slow link, a lane may be *paced*. It
 * then has a congestion window (`paced-window.ts`), which may be as small as one packet of 1 KiB. A
 * whole batch would overshoot that by far, so a paced lane cuts its batches into *slices*, and the
 * receiver credits each packet.
 */
import { pooledCopy } from '../../../dynamo/core/bytes/pooled-bytes.ts'
import { Reader, Writer } from '../../../dynamo/core/bytes/codec.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { frameBytesMax, laneQueueBytesMax } from '../../../dynamo/core/limits.ts'
import { borrowWriter, giveBack } from '../../../dynamo/core/bytes/scratch.ts'
import { coalesceFrameWrites } from '../patches/data-channel.ts'
import { FrameDecoder } from './frame-decoder.ts'
import { FrameKind, frameHeaderBytes } from '../frame.ts'
import { readCredit, writeCredit } from './hello.ts'
import type { PacedWindow, PacedWindowFactory } from './paced-window.ts'
import { packetBytes, SendWindow, windowBytesMin, type LaneWindow } from './send-window.ts'

/** A batch of this size leaves at once. */
const earlyFlushBytes = 48 * 1024
const smallestBatchBytes = 1024
/** Space for the usual control frames. */
const controlBytes = 64
/** A message with a longer frame travels in parts. */
const wholeFrameBytesMax = 32 * 1024
/**
 * A part is a quarter of the window, so it is small on a slow link, but has at most this size. That
 * still fits into one message of Noise, the encryption below.
 */
const partBytesMax = 63 * 1024
/** One write of a paced lane fits into one message of a data channel. */
const pacedWriteBytesMax = 15 * packetBytes
/** Bytes that the receiver consumes before it returns credit. */
const creditStepBytes = windowBytesMin / 4
/**
 * Time after which a large message counts as slow, and the interval between its progress reports.
 */
const slowMs = 250

/** What arrives: a `Uint8Array`, or a list of them (libp2p's `Uint8ArrayList`). */
export type StreamData = Uint8Array | Iterable<Uint8Array>

/** What a lane needs of a libp2p stream. */
export interface LaneStream {
  readonly writableNeedsDrain: boolean
  send(data: Uint8Array): boolean
  close(options?: { readonly signal?: AbortSignal }): Promise<void>
  abort(error: Error): void
  addEventListener(name: 'message', listener: (event: { readonly data: StreamData }) => void): void
  addEventListener(
    name: 'drain' | 'close' | 'remoteCloseWrite',
    listener: (event: object) => void
  ): void
}

export interface LaneOptions {
  /** Bytes of messages that may be under way in each direction; the same at both ends. */
  readonly creditBytes: number
  nowMs(): number
  /** Reports progress of a slow large message: a part arrived or was acknowledged. */
  readonly partMoved: () => void
  /** Called on any received data. */
  readonly heard: () => void
  /** Called once that data has been handled. */
  readonly read?: () => void
  readonly ponged?: () => void
  /** Runs a function once, after the events of this turn of the event loop. */
  readonly afterTurn: (run: () => void) => void
  /**
   * A frame other than credit or a heartbeat arrived. `body` is valid during the call only.
   * Throwing resets the stream.
   */
  readonly frame: (kind: number, body: Uint8Array) => void
  /**
   * Called once when the stream ends. `error` is set only for a protocol violation by the other
   * peer.
   */
  readonly closed: (error: StoreError | undefined) => void
}

interface Pacing {
  readonly window: PacedWindow
  readonly startMs: number
  /** Joins the slices that arrive. */
  readonly decoder: FrameDecoder
  /** True if the first queued batch is the rest of one that was cut into slices. */
  isMidBatch: boolean
  /** Batches and large messages alternate. This is true if a large message is next. */
  areLargePartsNext: boolean
}

export class Lane {
  /** Counts the parts, slices and credits that have arrived. */
  progress = 0
  readonly #stream: LaneStream
  readonly #options: LaneOptions
  readonly #decoder: FrameDecoder
  /** The batch to which `send` adds small messages. */
  #openBatch = new Writer(smallestBatchBytes)
  /** Full batches that wait for credit or for the stream. */
  readonly #queuedBatches: Uint8Array[] = []
  /** Parts of large messages that wait. */
  readonly #queuedParts: Uint8Array[] = []
  /** The bytes of both queues. */
  #bytesInQueues = 0
  #window: LaneWindow
  #pacing: Pacing | undefined
  /**
   * When the lane became busy in each direction. `out` is set when a full window begins to hold up
   * messages, and `in` when the first part of a message arrives. Each is `Infinity` while its
   * direction is not busy.
   */
  readonly #busySinceMs = { out: Number.POSITIVE_INFINITY, in: Number.POSITIVE_INFINITY }
  #progressReportedMs = Number.NEGATIVE_INFINITY
  /** Parts of a message whose end has not arrived. */
  #incomingParts: Writer | undefined
  /** Bytes received for which no credit has been returned yet. */
  #uncreditedBytes = 0
  /** A ping or a pong that is due leaves with the next flush. */
  #isPingDue = false
  #isPongDue = false
  #isFlushScheduled = false
  #hasEnded = false

  constructor(stream: LaneStream, options: LaneOptions) {
    coalesceFrameWrites(stream)
    this.#stream = stream
    this.#options = options
    this.#window = new SendWindow(options.creditBytes)
    this.#decoder = new FrameDecoder(frame => this.#receive(frame))
    stream.addEventListener('message', event => this.#onData(event.data))
    stream.addEventListener('drain', () => this.flush())
    stream.addEventListener('close', () => this.#end(undefined))
    stream.addEventListener('remoteCloseWrite', () => this.abort(undefined))
  }

  get isOpen(): boolean {
    return !this.#hasEnded
  }

  /** Bounds the body of a frame that may arrive. */
  limitFrames(bytesMax: number): void {
    this.#decoder.bodyBytesMax = bytesMax
  }

  /** Switches to a congestion window. Both ends must call this, before the first message. */
  pace(createWindow: PacedWindowFactory): void {
    const window = createWindow(this.#options.creditBytes, () => this.flush())
    const decoder = new FrameDecoder(frame => {
      if (frame[0] !== FrameKind.message)
        throw new StoreError('ERR_WIRE_UNEXPECTED', 'A slice has a frame that is no message.')
      if (!this.#hasEnded) this.#options.frame(FrameKind.message, frame.subarray(1))
    })
    this.#window = window
    this.#pacing = {
      window,
      decoder,
      isMidBatch: false,
      areLargePartsNext: false,
      startMs: this.#options.nowMs()
    }
    // This ping measures the round trip before the lane's own packets queue up and lengthen it.
    this.control(FrameKind.ping)
  }

  /** Bytes that wait here or for credit. */
  get undeliveredBytes(): number {
    return this.queuedBytes + this.#window.underWayBytes
  }

  /** Bytes that wait here. */
  get queuedBytes(): number {
    return this.#bytesInQueues + this.#openBatch.length
  }

  /** True while a large message, or many small ones, are on their way in either direction. */
  get isTransferring(): boolean {
    return (
      this.#incomingParts !== undefined ||
      (this.#pacing?.decoder.pendingBytes ?? 0) > 0 ||
      this.#busySinceMs.out < Number.POSITIVE_INFINITY ||
      this.undeliveredBytes >= Math.min(this.#window.bytes, creditStepBytes)
    )
  }

  /**
   * Queues a message; false when the queue is full or the lane has ended. A message that is too
   * large throws `ERR_WIRE_FRAME_TOO_LARGE`.
   */
  send(encode: (out: Writer) => void): boolean {
    if (this.#hasEnded || this.queuedBytes >= laneQueueBytesMax) return false
    const frame = borrowWriter()
    writeFrame(frame, FrameKind.message, encode)
    if (frame.length > wholeFrameBytesMax)
      this.#queueInParts(frame.view().subarray(frameHeaderBytes))
    else this.#openBatch.raw(frame.view())
    giveBack(frame)
    if (this.#openBatch.length >= earlyFlushBytes) this.#flushOrQueueBatch()
    else this.#flushSoon()
    return true
  }

  #queueInParts(body: Uint8Array): void {
    const partBytes =
      this.#pacing === undefined
        ? Math.min(Math.max(this.#window.bytes, windowBytesMin) >> 2, partBytesMax)
        : packetBytes - frameHeaderBytes
    for (let from = 0; from < body.length; from += partBytes) {
      const part = body.subarray(from, from + partBytes)
      const out = new Writer(part.length + frameHeaderBytes)
      const isLast = from + part.length >= body.length
      writeFrame(out, isLast ? FrameKind.lastPart : FrameKind.part, frame => frame.raw(part))
      this.#queuedParts.push(out.view())
      this.#bytesInQueues += out.length
    }
  }

  /** Sends a control frame at once, ahead of messages that wait. */
  control(kind: number, body: (out: Writer) => void = nothing): void {
    const out = new Writer(controlBytes)
    writeFrame(out, kind, body)
    this.#write(out.take(0))
  }

  ping(): void {
    this.#isPingDue = true
    this.#flushSoon()
  }

  /**
   * Sends what the window allows: first the queued batches, each followed by one part of a large
   * message, then the open batch with the control frames that are due, and then further parts.
   */
  flush(): void {
    this.#isFlushScheduled = false
    if (this.#hasEnded) return
    if (this.#pacing !== undefined) return this.#flushPaced(this.#pacing)
    while (this.#queuedBatches.length > 0 && this.#mayWrite()) {
      this.#writeFirstOf(this.#queuedBatches)
      // One part follows each batch, so that a stream of small messages cannot starve a large one.
      if (this.#mayWrite()) this.#writeFirstOf(this.#queuedParts)
    }
    if (this.#mayWriteOpenBatch() && this.#openBatch.length > 0) this.#writeOpenBatch()
    else this.#flushControls()
    while (this.#queuedParts.length > 0 && this.#mayWrite()) this.#writeFirstOf(this.#queuedParts)
  }

  /** Flushes before a close. No more credit will come, so a paced lane widens its window. */
  flushLast(): void {
    this.#pacing?.window.widen()
    this.flush()
  }

  /** Sends what waits, then closes, waiting at most until `signal`. */
  async close(signal: AbortSignal): Promise<void> {
    if (this.#hasEnded) return
    this.flushLast()
    try {
      await this.#stream.close({ signal })
    } catch {
      this.abort(undefined)
    }
    this.#end(undefined)
  }

  /** Ends the lane now; both ends see a reset. */
  abort(error: StoreError | undefined): void {
    if (this.#hasEnded) return
    this.#end(error)
    this.#stream.abort(error ?? new StoreError('ERR_CLOSED', 'The lane was closed.'))
  }

  #flushPaced(pacing: Pacing): void {
    while (this.queuedBytes > 0 && this.#mayWrite()) {
      if (this.#queuedBatches.length === 0 && this.#openBatch.length > 0) this.#queueBatch()
      const out = pacing.areLargePartsNext
        ? (this.#takeParts(pacing) ?? this.#takeSlice(pacing))
        : (this.#takeSlice(pacing) ?? this.#takeParts(pacing))
      if (out === undefined) break
      pacing.window.wrote(out.length)
      this.#writeControls(out)
      this.#write(out.view())
    }
    this.#flushControls()
  }

  /**
   * Takes as many parts of large messages as the window allows, or returns `undefined` for none.
   */
  #takeParts(pacing: Pacing): Writer | undefined {
    const grantedBytes = pacing.window.grant(
      Math.min(this.#queuedParts.length * packetBytes, pacedWriteBytesMax)
    )
    if (grantedBytes === 0) return undefined
    const out = new Writer(grantedBytes + controlBytes)
    for (const part of this.#queuedParts.splice(0, grantedBytes / packetBytes)) out.raw(part)
    this.#bytesInQueues -= out.length
    pacing.areLargePartsNext = false
    return out
  }

  /** Takes the next slice of the queued batches. A batch that fits the window travels unsliced. */
  #takeSlice(pacing: Pacing): Writer | undefined {
    const grantedBytes = pacing.window.grant(
      Math.min(this.#queuedBatches[0]?.length ?? 0, pacedWriteBytesMax)
    )
    if (grantedBytes === 0) return undefined
    const out = new Writer(grantedBytes + controlBytes)
    const batch = this.#queuedBatches.shift() as Uint8Array
    const slice = batch.subarray(0, grantedBytes)
    const hasRest = slice.length < batch.length
    if (hasRest) this.#queuedBatches.unshift(batch.subarray(grantedBytes))
    if (hasRest || pacing.isMidBatch) writeFrame(out, FrameKind.slice, frame => frame.raw(slice))
    else out.raw(slice)
    pacing.isMidBatch = hasRest
    this.#bytesInQueues -= slice.length
    pacing.areLargePartsNext = this.#queuedParts.length > 0
    return out
  }

  #flushControls(): void {
    if (!this.#isPingDue && !this.#isPongDue && !this.#isCreditDue) return
    const out = new Writer(controlBytes)
    this.#writeControls(out)
    this.#write(out.take(0))
  }

  /** The control frames that are due share the write, but do not count against the window. */
  #writeOpenBatch(): void {
    const messageBytes = this.#openBatch.length
    this.#writeControls(this.#openBatch)
    this.#window.wrote(messageBytes)
    this.#write(this.#takeBatch())
  }

  /** The open batch has the newest messages, so it must not overtake a queued batch. */
  #mayWriteOpenBatch(): boolean {
    return this.#queuedBatches.length === 0 && this.#mayWrite()
  }

  /** True if the stream and the window take more bytes. It also records when the window blocks. */
  #mayWrite(): boolean {
    if (this.#hasEnded || this.#stream.writableNeedsDrain) return false
    if (!this.#window.isFull) return true
    const nowMs = this.#options.nowMs()
    this.#window.onBlocked(nowMs)
    this.#busySinceMs.out = Math.min(this.#busySinceMs.out, nowMs)
    return false
  }

  #flushSoon(): void {
    if (this.#isFlushScheduled) return
    this.#isFlushScheduled = true
    this.#options.afterTurn(() => this.flush())
  }

  #flushOrQueueBatch(): void {
    if (this.#mayWriteOpenBatch()) this.flush()
    else this.#queueBatch()
  }

  /** Closes the current batch, and queues it until it may be sent. */
  #queueBatch(): void {
    this.#bytesInQueues += this.#openBatch.length
    this.#queuedBatches.push(this.#takeBatch())
  }

  /**
   * Returns the batch's bytes, and begins a new batch of about the same size. So a quiet lane holds
   * little memory, and a busy one does not grow its buffer each time.
   */
  #takeBatch(): Uint8Array {
    if (this.#openBatch.length < smallestBatchBytes) {
      const bytes = pooledCopy(this.#openBatch.view())
      this.#openBatch.reset()
      return bytes
    }
    const size = this.#openBatch.length + (this.#openBatch.length >> 1)
    return this.#openBatch.take(
      Math.min(Math.max(size, smallestBatchBytes), earlyFlushBytes + smallestBatchBytes)
    )
  }

  #writeFirstOf(queue: Uint8Array[]): void {
    const bytes = queue.shift()
    if (bytes === undefined) return
    this.#bytesInQueues -= bytes.length
    this.#window.wrote(bytes.length)
    this.#write(bytes)
  }

  #write(bytes: Uint8Array): void {
    if (this.#hasEnded) return
    try {
      this.#stream.send(bytes)
    } catch {
      this.abort(undefined)
    }
  }

  get #creditStepBytes(): number {
    return this.#pacing === undefined ? creditStepBytes : packetBytes / 2
  }

  get #isCreditDue(): boolean {
    return this.#uncreditedBytes >= Math.min(this.#creditStepBytes, this.#options.creditBytes / 4)
  }

  #writeControls(out: Writer): void {
    const consumed = this.#uncreditedBytes
    if (this.#isCreditDue) {
      writeFrame(out, FrameKind.credit, body => writeCredit(body, consumed))
      this.#uncreditedBytes = 0
    }
    if (this.#isPingDue) writeFrame(out, FrameKind.ping, nothing)
    if (this.#isPongDue) writeFrame(out, FrameKind.pong, nothing)
    this.#isPingDue = false
    this.#isPongDue = false
  }

  #onData(data: StreamData): void {
    this.#options.heard()
    try {
      if (data instanceof Uint8Array) this.#push(data)
      else for (const chunk of data) this.#push(chunk)
    } catch (error) {
      this.abort(asFault(error))
    }
    this.#options.read?.()
    if (this.#isCreditDue) this.#flushSoon()
  }

  #push(chunk: Uint8Array): void {
    if (!this.#hasEnded) this.#decoder.push(chunk)
  }

  #receive(frame: Uint8Array): void {
    if (this.#hasEnded) return
    const kind = frame[0] as number
    const body = frame.subarray(1)
    // The kinds from `part` on (`part`, `lastPart` and `slice`) carry fragments of messages.
    const isFragment = kind >= FrameKind.part
    // Only messages and their fragments use up credit, and they count with their header. The byte
    // of the kind is in both `frame` and `frameHeaderBytes`, so 1 is subtracted.
    if (kind === FrameKind.message || isFragment)
      this.#uncreditedBytes += frame.length + frameHeaderBytes - 1
    if (isFragment) this.progress++
    if (kind === FrameKind.part) this.#collectPart(body)
    else if (kind === FrameKind.lastPart) this.#completeMessage(body)
    else if (kind === FrameKind.credit) this.#credited(readCredit(body))
    else if (kind === FrameKind.ping) this.#pinged(body)
    else if (kind === FrameKind.pong) this.#ponged(body)
    else if (kind === FrameKind.slice && this.#pacing !== undefined) this.#pacing.decoder.push(body)
    else this.#options.frame(kind, body)
  }

  #pinged(body: Uint8Array): void {
    new Reader(body).finish()
    this.#isPongDue = true
    this.#flushSoon()
  }

  #ponged(body: Uint8Array): void {
    new Reader(body).finish()
    this.#pacing?.window.ponged(this.#options.nowMs() - this.#pacing.startMs)
    this.#options.ponged?.()
  }

  #collectPart(part: Uint8Array): Writer {
    const parts = (this.#incomingParts ??= borrowWriter())
    if (parts.length + part.length > this.#decoder.bodyBytesMax)
      throw new StoreError(
        'ERR_WIRE_FRAME_TOO_LARGE',
        `A message in parts has more than ${this.#decoder.bodyBytesMax} bytes.`
      )
    parts.raw(part)
    this.#reportProgress('in')
    return parts
  }

  #completeMessage(last: Uint8Array): void {
    const message = this.#collectPart(last)
    this.#incomingParts = undefined
    this.#busySinceMs.in = Number.POSITIVE_INFINITY
    this.#options.frame(FrameKind.message, message.view())
    giveBack(message)
  }

  /** Reports the progress of a transfer that has become slow, at most once in `slowMs`. */
  #reportProgress(direction: 'in' | 'out'): void {
    const nowMs = this.#options.nowMs()
    this.#busySinceMs[direction] = Math.min(this.#busySinceMs[direction], nowMs)
    if (nowMs - Math.max(this.#busySinceMs[direction], this.#progressReportedMs) < slowMs) return
    this.#progressReportedMs = nowMs
    this.#options.partMoved()
  }

  #credited(bytes: number): void {
    if (bytes > this.#window.underWayBytes)
      throw new StoreError(
        'ERR_WIRE_UNEXPECTED',
        'A peer gave credit for bytes that it was not sent.'
      )
    this.progress++
    this.#window.onAcknowledged(this.#options.nowMs(), bytes)
    if (this.queuedBytes > 0) this.#flushSoon()
    if (this.#busySinceMs.out === Number.POSITIVE_INFINITY) return
    if (this.undeliveredBytes < this.#creditStepBytes)
      this.#busySinceMs.out = Number.POSITIVE_INFINITY
    else this.#reportProgress('out')
  }

  #end(error: StoreError | undefined): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#queuedBatches.length = 0
    this.#queuedParts.length = 0
    this.#bytesInQueues = 0
    this.#openBatch.reset()
    this.#options.closed(error)
  }
}

function nothing(): void {}

/** Writes one frame; its length is known, and patched in, afterwards. */
function writeFrame(out: Writer, kind: number, encode: (out: Writer) => void): void {
  const start = out.uint32(0)
  out.varint(kind)
  encode(out)
  const bodyBytes = out.length - start - frameHeaderBytes
  if (bodyBytes > frameBytesMax)
    throw new StoreError(
      'ERR_WIRE_FRAME_TOO_LARGE',
      `A message of ${bodyBytes} bytes exceeds the ${frameBytesMax} bytes of a frame.`
    )
  out.patchUint32(start, bodyBytes + 1)
}

/**
 * Wraps an error as a protocol violation. Internal errors count too, because the frame could not be
 * processed.
 */
function asFault(error: unknown): StoreError {
  if (error instanceof StoreError) return error
  return new StoreError('ERR_WIRE_MALFORMED', 'A frame could not be used.', { cause: error })
}
