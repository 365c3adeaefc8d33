/**
 * Runs everything that a Node.js relay stores. It connects the bucket, the routes, the sockets, the
 * albums and push, maintains them every minute, and flushes them at a stop.
 *
 * The *bucket* is the folder or S3 bucket that holds the data. The *gate* says which sites may use
 * the relay, and how much traffic an IP address may cause. *Push* sends Web Push notifications to a
 * group's devices.
 */
import { randomUUID } from 'node:crypto'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Bucket } from '../../../store/support/bucket.ts'
import { pause } from '../../../store/support/pause.ts'
import { reasonOf } from '../../../store/support/text.ts'
import type { Gate } from '../../admission/gate.ts'
import { MailboxStore } from '../../mailboxes/mailbox-store.ts'
import type { AlbumRoute } from '../../routes/albums/url.ts'
import { MailboxRoutes } from '../../routes/mailboxes/routes.ts'
import { MailboxSockets, socketSilenceMsMax } from '../../routes/mailboxes/sockets.ts'
import type { Route } from '../../routes/mailboxes/url.ts'
import type { HostSocket, SocketHandler } from '../../transport/socket.ts'
import { FileService } from '../albums/service.ts'
import { BucketPush } from '../push/bucket-push.ts'
import { mailboxMetrics } from './metrics.ts'
import { NodejsTransfer } from './nodejs-transfer.ts'
import type { MailboxSettings } from './options.ts'
import { openBucket } from './storage.ts'

const maintainEveryMs = 60_000
const reportEveryMs = 60_000
const flushMsMax = 5000
/** How long a stop waits for the pushes that are not sent yet. */
const lastPushesMsMax = 2000

interface NodejsGate extends Gate {
  readonly addressOf: (request: IncomingMessage) => string
  /** The gate for albums, which counts their traffic apart from the mailboxes' traffic. */
  readonly filesGate: Gate
}
type Warn = (kind: string, message: string) => void

export class MailboxService {
  readonly #sockets: MailboxSockets
  readonly #bucket: Bucket
  readonly #onError: MailboxSettings['onError']
  readonly #gate: NodejsGate
  readonly #clock: Clock
  readonly #store: MailboxStore
  readonly #routes: MailboxRoutes
  readonly #files: FileService | undefined
  readonly #push: BucketPush | undefined
  /** The latest response of each connection that has a request under way. */
  readonly #responses = new Map<Socket, ServerResponse>()
  readonly #stopping = new AbortController()
  #reportedAtMs = -Infinity

  private constructor(
    bucket: Bucket,
    settings: MailboxSettings,
    gate: NodejsGate,
    clock: Clock,
    warn: Warn
  ) {
    const { limits, admit, onError } = settings
    const report = (failure: unknown): void => this.#report(failure)
    this.#bucket = bucket
    this.#onError = onError
    this.#gate = gate
    this.#clock = clock
    this.#store = new MailboxStore({ bucket, clock, limits, warn, runId: randomUUID() })
    const hasMailbox = (id: string): Promise<boolean> => this.#store.has(id)
    const push =
      settings.push &&
      new BucketPush({ bucket, settings: settings.push, hasMailbox, clock, report })
    this.#push = push
    this.#routes = new MailboxRoutes({ store: this.#store, gate, admit, push, report })
    this.#sockets = new MailboxSockets({ store: this.#store, routes: this.#routes, gate, clock })
    const dependencies = {
      bucket,
      mailboxes: this.#store,
      gate: gate.filesGate,
      clock,
      admit,
      report,
      warn
    }
    this.#files = settings.files && new FileService({ ...dependencies, limits: settings.files })
  }

  /**
   * Opens the bucket, but does not claim it yet. That is left to `start`, because a *claim* makes
   * this process the bucket's only writer, and any other relay on that bucket then refuses its
   * calls.
   */
  static async create(
    settings: MailboxSettings,
    gate: NodejsGate,
    clock: Clock,
    warn: Warn
  ): Promise<MailboxService> {
    return new MailboxService(await openBucket(settings), settings, gate, clock, warn)
  }

  get isSuperseded(): boolean {
    return this.#store.isSuperseded
  }

  get isFull(): boolean {
    return this.#store.isFull
  }

  async start(): Promise<void> {
    await this.#store.open()
    void this.#keepMaintaining()
    void this.#files?.keepMaintaining(this.#stopping.signal)
  }

  serve(route: Route, request: IncomingMessage, response: ServerResponse): void {
    this.#serveTransfer(request, response, transfer => this.#routes.serve(route, transfer))
  }

  /** Returns false, and answers nothing, if files are off. */
  serveAlbum(route: AlbumRoute, request: IncomingMessage, response: ServerResponse): boolean {
    const routes = this.#files?.routes
    if (routes) this.#serveTransfer(request, response, transfer => routes.serve(route, transfer))
    return routes !== undefined
  }

  #serveTransfer(
    request: IncomingMessage,
    response: ServerResponse,
    serve: (transfer: NodejsTransfer) => Promise<void>
  ): void {
    const { socket } = request
    // A response without a socket belongs to a pipelined request. No browser sends such requests,
    // and each would take memory while it waits.
    if (response.socket === null) return void socket.destroy()
    this.#responses.set(socket, response)
    const transfer = new NodejsTransfer(
      request,
      response,
      this.#gate.addressOf(request),
      this.#clock
    )
    void serve(transfer)
      .catch((failure: unknown) => {
        socket.destroy()
        this.#report(failure)
      })
      .finally(() => {
        if (this.#responses.get(socket) === response) this.#responses.delete(socket)
      })
  }

  accept(route: Route, socket: HostSocket, request: IncomingMessage): SocketHandler | undefined {
    request.socket.setTimeout(socketSilenceMsMax, () => socket.terminate())
    return this.#sockets.accept(route, socket, {
      address: this.#gate.addressOf(request),
      headers: request.headers
    })
  }

  metrics(): string {
    const optional = [this.#files, this.#push].map(part => part?.metrics() ?? '')
    return mailboxMetrics(this.#store.counts, this.#routes) + optional.join('')
  }

  /** Call this before {@link stop}, because a port cannot close while it has WebSockets. */
  closeSockets(): void {
    this.#sockets.stop()
  }

  /**
   * Ends the requests under way, and flushes the stores. Everything that was acknowledged is
   * durable already, so an unreachable bucket is not awaited for long.
   */
  async stop(): Promise<void> {
    this.#stopping.abort()
    for (const socket of this.#responses.keys()) socket.destroy()
    const cancel = this.#clock.schedule(flushMsMax, () => this.#bucket.close?.())
    await Promise.all([
      this.#store.flush().catch(() => undefined),
      this.#files?.flush(),
      this.#push?.stop(lastPushesMsMax)
    ])
    cancel()
    this.#bucket.close?.()
  }

  async #keepMaintaining(): Promise<void> {
    const { signal } = this.#stopping
    while (!signal.aborted) {
      await this.#store.maintain().catch((failure: unknown) => this.#report(failure))
      await this.#push?.maintain().catch((failure: unknown) => this.#report(failure))
      await pause(this.#clock, maintainEveryMs, signal)
    }
  }

  /** Passes a failure to `onError`, at most once a minute. */
  #report(failure: unknown): void {
    const nowMs = this.#clock.monotonicMs()
    if (this.#stopping.signal.aborted || nowMs - this.#reportedAtMs < reportEveryMs) return
    this.#reportedAtMs = nowMs
    const error = failure instanceof Error ? failure : new Error(reasonOf(failure))
    // A failure of the app's own handler has nowhere to go.
    Promise.resolve(error)
      .then(this.#onError)
      .catch(() => undefined)
  }
}
