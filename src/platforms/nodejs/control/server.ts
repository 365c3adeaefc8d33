/**
 * The control endpoint of a running peer: what `dynamesh get`, `put` and the others talk to. It is
 * HTTP over a socket in the data folder. A request is a POST to `/v1/<operation>`, and its body is
 * one *frame*: a JSON head, and then raw bytes (`frame.ts`). An error is JSON with the fields of a
 * `StoreError`. It is for commands of the same machine and user, not a public interface: nothing
 * listens on the network. The operations are the rows of `calls.ts`, and `cancel`, which aborts a
 * running one.
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import process from 'node:process'
import { once } from 'node:events'
import { chmod } from 'node:fs/promises'
import { isMainThread } from 'node:worker_threads'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { writingAs, type Via } from '../../../store/extension/write-author.ts'
import { valueBytesMax } from '../../../dynamo/core/limits.ts'
import { sendError, sendJson } from './answers.ts'
import { callAt } from './calls.ts'
import type { ControlledPeer } from './controlled-peer.ts'
import { toStoreError } from './plain-error.ts'
import { claimEndpoint } from './endpoint.ts'
import { decodeFrame, headBytesMax, type ControlFrame } from './frame.ts'
import { textField } from './plain.ts'

/**
 * Commands that may be connected at a time; further ones are turned away by the operating system's
 * queue.
 */
const connectionsMax = 256
const requestBytesMax = 4 + headBytesMax + valueBytesMax

/** A running control endpoint. */
export interface ControlServer {
  readonly path: string
  /** Stops taking requests, removes the socket, and lets `settle` finish those in flight. */
  close(settle: () => Promise<void>): Promise<void>
}

/** Opens the control endpoint of `peer`, whose data is in `folder`. */
export async function controlServer(peer: ControlledPeer, folder: string): Promise<ControlServer> {
  let endpoint = await claimEndpoint(folder)
  // The requests under way, by the id with which `cancel` names them.
  const running = new Map<string, AbortController>()
  const server = createServer((request, response) => void answer(peer, running, request, response))
  // A restore sends its request for as long as it takes.
  server.requestTimeout = 0
  server.maxConnections = connectionsMax
  await listenPrivately(server, endpoint.path).catch(async () => {
    // File systems without sockets fail with many codes, and some only when the mode is set.
    if (server.listening) await once(server.close(), 'close')
    // `false` says that the data folder takes no sockets, so this attempt puts the socket
    // elsewhere.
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
      // The socket is removed before the peer stops. Afterwards another process may have taken the
      // folder, and a later removal would delete that process's socket.
      await endpoint.release().catch(() => undefined)
      try {
        await settle()
      } finally {
        server.closeIdleConnections()
        setTimeout(() => server.closeAllConnections(), 1000).unref()
        await closed
      }
    }
  }
}

/**
 * Listens with a socket that only its owner may open. The umask is set before the socket exists, so
 * that it is never open to others.
 */
async function listenPrivately(server: Server, path: string): Promise<void> {
  const isWindows = process.platform === 'win32'
  // The umask applies to the whole process, and so also to files that the app creates meanwhile.
  // The mask 0o077 takes rights only from other users, so the app can still use those files.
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
  running: Map<string, AbortController>,
  request: IncomingMessage,
  response: ServerResponse
): Promise<void> {
  const abort = new AbortController()
  response.on('close', () => abort.abort())
  let id: string | undefined
  try {
    const operation = operationOf(request)
    const call = callAt(operation)
    const exchange = { peer, request, response, signal: abort.signal }
    // An upload, such as an import, streams its body. It is no frame, and the call reads it itself.
    if (call?.isUpload === true)
      return await call.respond({ ...exchange, head: {}, bytes: new Uint8Array() })
    const frame = await readFrame(request)
    id = textField(frame.head, 'id')
    if (operation === 'cancel') return cancel(running, id, response)
    if (id !== undefined) running.set(id, abort)
    const via = (textField(frame.head, 'via') ?? 'command') as Via
    if (call === undefined)
      throw new StoreError(
        'ERR_WIRE_UNSUPPORTED',
        `The running peer has no operation '${operation}'; it may be of an older version of dynamesh.`
      )
    // Writes of this call are attributed to `via`, such as a command.
    const skipsHooks = frame.head['skipsHooks'] === true || undefined
    await writingAs({ via, skipsHooks }, () => call.respond({ ...exchange, ...frame }))
  } catch (error) {
    sendError(response, toStoreError(error))
  } finally {
    if (id !== undefined && running.get(id) === abort) running.delete(id)
  }
}

function cancel(
  running: Map<string, AbortController>,
  id: string | undefined,
  response: ServerResponse
): void {
  if (id !== undefined) running.get(id)?.abort()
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
