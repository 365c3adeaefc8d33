/**
 * The control endpoint of a running peer: what `dynamesh get`, `put` and the others talk to. HTTP
 * over a socket in the data folder; every request is a POST of one frame (`frame.ts`) to
 * `/v1/<operation>`, every error is JSON with the fields of a `StoreError`. It is for commands of
 * the same machine, user and version, not a public interface: nothing listens on the network.
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import process from 'node:process'
import { once } from 'node:events'
import { chmod } from 'node:fs/promises'
import { finished } from 'node:stream/promises'
import { isMainThread } from 'node:worker_threads'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { writingAs, type Via } from '../../../store/extension/write-author.ts'
import { valueBytesMax } from '../../../dynamo/core/limits.ts'
import type { Peer } from '../../../store/api/peer.ts'
import type { MembershipChange } from '../../../store/api/members.ts'
import type { ServerBackup } from '../backup/server-backup.ts'
import { plainDetails, toStoreError } from './plain-error.ts'
import { changesPages, rangePages, type ListPage } from './list-pages.ts'
import type { RingTools } from './ring-tools.ts'
import { claimEndpoint } from './endpoint.ts'
import { decodeFrame, headBytesMax, holdStillMsMax, type ControlFrame } from './frame.ts'
import { pageLines } from './list-lines.ts'
import { decodeWrites, getMany, putMany, type BulkHints } from './many-keys.ts'
import {
  bytesField,
  encodeGetResult,
  numberField,
  optionsOf,
  plainKeyed,
  plainResult,
  textField,
  type Plain
} from './plain.ts'

/**
 * Commands that may be connected at a time; further ones are turned away by the operating system's
 * queue.
 */
const connectionsMax = 256
/** Interval between progress reports. */
const tellEveryMs = 250
/** The last line of a list that is complete. */
const lastLine = '{"end":true}\n'
/** A write for each item of a page would take longer than reading it. */
const charactersPerWrite = 65_536
const requestBytesMax = 4 + headBytesMax + valueBytesMax

/** A running control endpoint. */
export interface ControlServer {
  readonly path: string
  /** Stops taking requests, removes the socket, and lets `settle` finish those in flight. */
  close(settle: () => Promise<void>): Promise<void>
}

/** What the endpoint needs of a peer. */
export type ControlledPeer = Pick<
  Peer,
  | 'get'
  | 'put'
  | 'delete'
  | 'keys'
  | 'range'
  | 'changes'
  | 'members'
  | 'ring'
  | 'place'
  | 'status'
  | 'planChange'
  | 'evict'
  | 'revoke'
  | 'expireTickets'
  | 'leave'
  | 'export'
  | 'import'
> &
  RingTools &
  BulkHints & { readonly backup?: ServerBackup | undefined }

interface Call {
  readonly peer: ControlledPeer
  readonly head: Plain
  readonly bytes: Uint8Array
  readonly signal: AbortSignal
  readonly response: ServerResponse
}

const OPERATIONS: Readonly<Record<string, (call: Call) => Promise<void>>> = {
  get: async ({ peer, head, signal, response }) =>
    sendBytes(response, encodeGetResult(await peer.get(keyOf(head), optionsOf(head, signal)))),
  put: async ({ peer, head, bytes, signal, response }) =>
    sendJson(
      response,
      plainResult(
        await peer.put(keyOf(head), bytesField(head, 'context'), bytes, {
          ...optionsOf(head, signal),
          ...('expiresAt' in head && { expiresAt: numberField(head, 'expiresAt') })
        })
      )
    ),
  delete: async ({ peer, head, signal, response }) =>
    sendJson(
      response,
      plainResult(
        await peer.delete(keyOf(head), bytesField(head, 'context'), optionsOf(head, signal))
      )
    ),
  getMany: call => {
    const keys = (call.head['keys'] as readonly string[]).map(key => keyOf({ key }))
    return streamPages(call, getMany(call.peer, keys, optionsOf(call.head, call.signal)))
  },
  putMany: async ({ peer, head, bytes, signal, response }) =>
    sendJson(response, await putMany(peer, decodeWrites(head, bytes), optionsOf(head, signal))),
  lists: async ({ peer, head, signal, response }) =>
    sendJson(
      response,
      await peer.lists(textField(head, 'after'), signal, head['kind'] === 'keys' ? 'keys' : 'lists')
    ),
  keys: streamKeys,
  range: streamRange,
  changes: streamChanges,
  top: async ({ peer, head, signal, response }) =>
    sendJson(
      response,
      await peer.top(
        { limit: numberField(head, 'limit') ?? 0, timeoutMs: numberField(head, 'timeoutMs') ?? 0 },
        signal
      )
    ),
  repair: streamRepair,
  compact: streamCompaction,
  export: streamBackup,
  members: async ({ peer, response }) => sendJson(response, peer.members()),
  ring: async ({ peer, response }) => sendJson(response, peer.ring()),
  place: async ({ peer, head, response }) =>
    sendJson(response, plainKeyed(peer.place(keyOf(head)))),
  status: async ({ peer, response }) =>
    sendJson(response, { ...peer.status(), backup: peer.backup?.status() }),
  backup: streamBackupAccess,
  plan: async ({ peer, head, response }) =>
    sendJson(response, peer.planChange(head['change'] as MembershipChange)),
  evict: async ({ peer, head, signal, response }) =>
    sendJson(
      response,
      await peer.evict(textField(head, 'peer') ?? '', { force: head['force'] === true, signal })
    ),
  expireTickets: async ({ peer, head, signal, response }) =>
    sendJson(response, await peer.expireTickets(textField(head, 'peer') ?? '', { signal })),
  revoke: async ({ peer, head, signal, response }) =>
    sendJson(response, await peer.revoke(textField(head, 'peer') ?? '', { signal })),
  holdStill,
  leave: streamLeave
}

/**
 * Blocks this thread, so that a backup can copy a database of the app between two of its writes.
 * The answer goes first, and tells the command that it may begin.
 */
async function holdStill({ head, response }: Call): Promise<void> {
  sendJson(response, {})
  await finished(response)
  const forMs = Math.min(numberField(head, 'forMs') ?? 0, holdStillMsMax)
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, forMs)
}

/** Opens the control endpoint of `peer`, whose data is in `folder`. */
export async function controlServer(peer: ControlledPeer, folder: string): Promise<ControlServer> {
  let endpoint = await claimEndpoint(folder)
  const calls = new Map<string, AbortController>()
  const server = createServer((request, response) => void answer(peer, calls, request, response))
  // A restore sends its request for as long as it takes.
  server.requestTimeout = 0
  server.maxConnections = connectionsMax
  await listenPrivately(server, endpoint.path).catch(async () => {
    // File systems without sockets fail with many codes, and some only when the mode is set.
    if (server.listening) await once(server.close(), 'close')
    endpoint = await claimEndpoint(folder, false)
    await listenPrivately(server, endpoint.path)
  })
  // A failed accept, as when file descriptors run out, must not crash the peer.
  server.on('error', () => {})
  return {
    path: endpoint.path,
    close: async settle => {
      const closed = once(server, 'close')
      server.close()
      // Once the peer has stopped, the socket at this path may be that of the next process.
      await endpoint.release().catch(() => undefined)
      await settle()
      server.closeIdleConnections()
      setTimeout(() => server.closeAllConnections(), 1000).unref()
      await closed
    }
  }
}

/**
 * Listens with a socket that only its owner may open; set before the socket exists, so that there
 * is no gap.
 */
async function listenPrivately(server: Server, path: string): Promise<void> {
  const isWindows = process.platform === 'win32'
  // The mask counts for the whole process, so it leaves an app all rights to what it makes meanwhile.
  const umask = isWindows || !isMainThread ? undefined : process.umask(0o077)
  try {
    // A worker of `node:cluster` would otherwise let the primary process make the socket.
    server.listen({ path, exclusive: true })
  } finally {
    if (umask !== undefined) process.umask(umask)
  }
  await once(server, 'listening')
  if (!isWindows) await chmod(path, 0o600)
}

async function answer(
  peer: ControlledPeer,
  calls: Map<string, AbortController>,
  request: IncomingMessage,
  response: ServerResponse
): Promise<void> {
  const abort = new AbortController()
  response.on('close', () => abort.abort())
  let id: string | undefined
  try {
    const operation = operationOf(request)
    if (operation === 'import')
      return sendJson(response, await takeBackup(peer, request, abort.signal))
    const frame = await readFrame(request)
    id = textField(frame.head, 'id')
    if (operation === 'cancel') return cancel(calls, id, response)
    if (id !== undefined) calls.set(id, abort)
    const via = (textField(frame.head, 'via') ?? 'command') as Via
    await writingAs({ via }, () =>
      perform(operation, { peer, ...frame, signal: abort.signal, response })
    )
  } catch (error) {
    sendError(response, toStoreError(error))
  } finally {
    if (id !== undefined && calls.get(id) === abort) calls.delete(id)
  }
}

async function perform(operation: string, call: Call): Promise<void> {
  const handler = Object.hasOwn(OPERATIONS, operation) ? OPERATIONS[operation] : undefined
  if (handler === undefined)
    throw new StoreError(
      'ERR_WIRE_UNSUPPORTED',
      `The running peer has no operation '${operation}'; it may be of an older version of dynamesh.`
    )
  await handler(call)
}

function cancel(
  calls: Map<string, AbortController>,
  id: string | undefined,
  response: ServerResponse
): void {
  if (id !== undefined) calls.get(id)?.abort()
  sendJson(response, {})
}

function operationOf(request: IncomingMessage): string {
  const [, version, operation] = (request.url ?? '').split('/')
  if (request.method !== 'POST' || version !== 'v1' || operation === undefined) {
    throw new StoreError(
      'ERR_WIRE_UNSUPPORTED',
      'The control socket takes POST requests to /v1/<operation> only.'
    )
  }
  return operation
}

async function readFrame(request: IncomingMessage): Promise<ControlFrame> {
  const parts: Uint8Array[] = []
  let bytes = 0
  for await (const part of request as AsyncIterable<Uint8Array>) {
    bytes += part.length
    if (bytes > requestBytesMax) {
      throw new StoreError(
        'ERR_VALUE_TOO_LARGE',
        `The request has more than ${requestBytesMax} bytes; a value may have ${valueBytesMax}.`
      )
    }
    parts.push(part)
  }
  return decodeFrame(Buffer.concat(parts))
}

async function streamKeys({ peer, head, signal, response }: Call): Promise<void> {
  const prefix = bytesField(head, 'prefix')
  const after = bytesField(head, 'after')
  const limit = numberField(head, 'limit')
  const range = {
    ...(prefix === undefined ? {} : { prefix }),
    ...(after === undefined ? {} : { after }),
    ...(limit === undefined ? {} : { limit })
  }
  for await (const info of peer.keys(range)) {
    if (!response.headersSent) response.writeHead(200, { 'content-type': 'application/x-ndjson' })
    if (signal.aborted) return
    if (!response.write(JSON.stringify(plainKeyed(info)) + '\n')) await drained(response, signal)
  }
  if (!response.headersSent) response.writeHead(200, { 'content-type': 'application/x-ndjson' })
  response.end(lastLine)
}

function streamRange(call: Call): Promise<void> {
  const { peer, head, signal } = call
  const bounds = {
    from: bytesField(head, 'from'),
    to: bytesField(head, 'to'),
    limit: numberField(head, 'limit')
  }
  return streamPages(
    call,
    rangePages(peer, keyOf(head), {
      ...optionsOf(head, signal),
      ...bounds,
      reverse: head['reverse'] === true
    })
  )
}

function streamChanges(call: Call): Promise<void> {
  const { peer, head, signal, response } = call
  const pages = changesPages(peer, keyOf(head), { cursor: textField(head, 'cursor'), signal })
  // The first page waits for an owner, and the command would take that silence for a peer that
  // hangs.
  response.flushHeaders()
  return streamPages(call, pages)
}

/** An error is the last line, because a later page may fail when the status has long been sent. */
async function streamPages(
  { signal, response }: Call,
  pages: AsyncIterable<ListPage<object>>
): Promise<void> {
  try {
    for await (const { items, ...rest } of pages) {
      let text = ''
      for (const line of pageLines(items, rest)) {
        if ((text += line).length < charactersPerWrite) continue
        if (!response.write(text)) await drained(response, signal)
        text = ''
      }
      if (!response.write(text)) await drained(response, signal)
      if (signal.aborted) return
    }
    response.end(lastLine)
  } catch (error) {
    response.end(`${errorJson(toStoreError(error))}\n`)
  }
}

/** The answer begins at once, because the command would take minutes of silence for a hanging peer. */
function streamCompaction(call: Call): Promise<void> {
  async function* end(): AsyncIterable<ListPage<object>> {
    await call.peer.compact(call.signal)
    yield { items: [] }
  }
  call.response.flushHeaders()
  return streamPages(call, end())
}

/** The answer has the backup's secret. Whoever reaches this socket can read all data anyway. */
async function streamBackupAccess({ peer, head, response }: Call): Promise<void> {
  response.flushHeaders()
  const { damaged } = head
  const access = await peer.backup?.access(Array.isArray(damaged) ? damaged.map(String) : undefined)
  response.end(access === undefined ? lastLine : `${JSON.stringify(access)}\n${lastLine}`)
}

async function streamRepair({ peer, head, signal, response }: Call): Promise<void> {
  for await (const progress of peer.repair(
    { first: numberField(head, 'first') ?? 0, last: numberField(head, 'last') ?? 0 },
    signal
  ))
    if (!response.write(JSON.stringify(progress) + '\n')) await drained(response, signal)
  response.end(lastLine)
}

async function streamBackup({ peer, signal, response }: Call): Promise<void> {
  response.writeHead(200, { 'content-type': 'application/octet-stream', trailer: 'error' })
  try {
    for await (const chunk of peer.export()) {
      if (signal.aborted) return
      if (!response.write(chunk)) await drained(response, signal)
    }
  } catch (error) {
    const { code, message } = toStoreError(error)
    response.addTrailers({
      error: Buffer.from(JSON.stringify({ code, message })).toString('base64')
    })
  }
  response.end()
}

/**
 * The body is the backup itself. After a refusal the rest is read too, or the command would see a
 * broken pipe and not the reason.
 */
async function takeBackup(
  peer: ControlledPeer,
  request: IncomingMessage,
  signal: AbortSignal
): Promise<unknown> {
  const stale = (['restore', 'skip'] as const).find(word => request.url === `/v1/import/${word}`)
  try {
    return await peer.import(request.iterator({ destroyOnReturn: false }), { stale, signal })
  } finally {
    await finished(request.resume())
  }
}

/** Streams progress until the peer has left. The peer keeps leaving if the client disconnects. */
async function streamLeave({ peer, signal, response }: Call): Promise<void> {
  const left = peer.leave({ signal })
  response.writeHead(200, { 'content-type': 'application/x-ndjson' })
  const tell = (): void => {
    const { moves, keys } = peer.status()
    if (!response.writableNeedDrain) response.write(JSON.stringify({ moves, keys }) + '\n')
  }
  tell()
  const timer = setInterval(tell, tellEveryMs)
  try {
    await left
  } finally {
    clearInterval(timer)
  }
  tell()
  response.end(lastLine)
}

async function drained(response: ServerResponse, signal: AbortSignal): Promise<void> {
  await once(response, 'drain', { signal }).catch(() => {})
}

function keyOf(head: Plain): Uint8Array {
  return bytesField(head, 'key') ?? new Uint8Array()
}

function sendJson(response: ServerResponse, value: unknown): void {
  response.writeHead(200, { 'content-type': 'application/json' })
  response.end(JSON.stringify(value))
}

function sendBytes(response: ServerResponse, bytes: Uint8Array): void {
  response.writeHead(200, { 'content-type': 'application/octet-stream' })
  response.end(bytes)
}

/**
 * A stream that has already begun cannot turn into an error: it ends without its last line, which
 * the client notices.
 */
function sendError(response: ServerResponse, error: StoreError): void {
  if (response.headersSent) {
    response.destroy()
    return
  }
  response.writeHead(400, { 'content-type': 'application/json', connection: 'close' })
  response.end(errorJson(error))
}

function errorJson(error: StoreError): string {
  const { code, message, outcome } = error
  return JSON.stringify({ code, message, outcome, details: plainDetails(error) })
}
