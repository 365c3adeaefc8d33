/**
 * The parts of Cloudflare's runtime that the relay uses. They are declared here, so that an app
 * needs no package with Cloudflare's types.
 *
 * An *object* here is a Durable Object: one named instance of a class, with its own storage. When
 * it is idle, it *hibernates*, which means that it loses its memory while its WebSockets stay open.
 */

export interface WorkerSocket extends WebSocket {
  accept(): void
  /** Keeps up to 16 KiB with the socket while its object hibernates. */
  serializeAttachment(value: unknown): void
  deserializeAttachment(): unknown
}

export interface Sql {
  exec(
    query: string,
    ...values: readonly (string | number | Uint8Array)[]
  ): { toArray(): readonly Readonly<Record<string, unknown>>[] }
}

export interface ObjectStorage {
  readonly sql: Sql
  transactionSync<Result>(work: () => Result): Result
  /** Resolves once all writes so far are durable. */
  sync(): Promise<void>
  setAlarm(wallMs: number): Promise<void>
  deleteAlarm(): Promise<void>
  deleteAll(): Promise<void>
}

export interface ObjectState {
  readonly storage: ObjectStorage
  acceptWebSocket(socket: WorkerSocket): void
  getWebSockets(): readonly WorkerSocket[]
  /** Has Cloudflare answer one fixed message with a fixed reply, without waking the object. */
  setWebSocketAutoResponse(pair?: unknown): void
  getWebSocketAutoResponseTimestamp(socket: WorkerSocket): Date | null
}

export interface Fetcher {
  fetch(request: Request): Promise<Response & { readonly webSocket?: WorkerSocket | null }>
}

export interface Namespace {
  getByName(name: string): Fetcher
}

/**
 * The names under which the Worker finds its classes of objects. A topic's object connects the
 * peers of one group, a mailbox's object stores one mailbox, and a ledger's object keeps quotas.
 */
export const bindingNames = ['RELAY_TOPICS', 'RELAY_MAILBOXES', 'RELAY_LEDGER'] as const

export type Bindings = Readonly<Record<(typeof bindingNames)[number], Namespace>> & {
  /** Only a relay with files needs this binding. */
  readonly RELAY_ALBUMS?: Namespace
}
