/**
 * The transport of the *control socket*, by which a command reaches a peer that runs on this
 * machine. Each call is one HTTP request. Its body is a *frame*: a `head` of JSON fields, followed
 * by the bytes of a value. The answer is read whole (`call`), line by line (`callLines`) or as a
 * stream (`download`). If a write is interrupted, the command asks the peer to cancel it and
 * briefly waits for the answer, which says whether the write happened. An interrupted read just
 * closes the connection. The wait for a peer that hangs ends when the user interrupts it, or after
 * an idle timeout.
 */
import { randomUUID } from 'node:crypto'
import { existsSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { dirname, join } from 'node:path'
import process from 'node:process'
import { pipeline } from 'node:stream/promises'
import {
  errorCodes,
  isStoreError,
  StoreError,
  type ErrorCode,
  type WriteOutcome
} from '../../../dynamo/core/errors.ts'
import { appNames } from '../../../platforms/nodejs/app-folder/layout.ts'
import { callAt } from '../../../platforms/nodejs/control/calls.ts'
import { timerDelay } from '../timer-delay.ts'
import { readBytesMax } from '../../../dynamo/core/limits.ts'
import { currentAuthor } from '../../../store/extension/write-author.ts'
import { encodeFrame, headBytesMax } from '../../../platforms/nodejs/control/frame.ts'
import type { Plain } from '../../../platforms/nodejs/control/plain.ts'

/**
 * An `import` of `node:http` would also load its WebSocket client, which takes a quarter of a
 * command's time.
 */
const { request: httpRequest } = process.getBuiltinModule('node:http')

/** How long an interrupted command waits to learn what became of its write. */
const cancelWaitMs = 2000
/** The largest answer that is accepted. It exceeds the largest record that peers exchange. */
const answerBytesMax: number = 4 + headBytesMax + readBytesMax
/**
 * How long a peer may be silent beyond the request's timeout. It must leave time for the call
 * `plan`, which works out a change of the cluster's members.
 */
export const silenceMsDefault: number = 60_000
/** The longest line of a streamed answer. It exceeds the largest item in base64. */
const lineCharactersMax: number = 2 * answerBytesMax

/** Where a peer is reached, and the data folder that a person knows it by. */
export interface ControlSocket {
  readonly path: string
  readonly folder: string
  /** Silence beyond the request's timeout after which the peer counts as hung. */
  readonly silenceMs: number
}

/** Sends one request and returns the whole body; rejects with the error that the peer answered. */
export async function call(
  socket: ControlSocket,
  operation: string,
  fields: Plain,
  value: Uint8Array,
  signal?: AbortSignal
): Promise<Uint8Array> {
  if (signal?.aborted === true)
    throw new StoreError('ERR_ABORTED', 'The request was given up before it was sent.')
  // `via` says by which way a write was made, and the peer records it as part of the author.
  const { via, skipsHooks } = currentAuthor() ?? {}
  const head = { ...fields, via, skipsHooks }
  if (signal === undefined || callAt(operation)?.isWrite !== true)
    return ask(socket, operation, encodeFrame(head, value), head, signal)
  const id = randomUUID()
  const answer = ask(socket, operation, encodeFrame({ ...head, id }, value), head)
  const finished = new AbortController()
  try {
    return await Promise.race([
      answer,
      interruption(socket, id, operation, signal, finished.signal)
    ])
  } finally {
    finished.abort()
  }
}

/** Sends one request and returns the lines of its body as they come. */
export async function* callLines(
  socket: ControlSocket,
  operation: string,
  head: Plain,
  signal?: AbortSignal
): AsyncIterable<string> {
  const response = await send(
    socket,
    operation,
    encodeFrame(head),
    silenceMsOf(socket, head),
    signal
  )
  // No timeout from here on: the peer may have nothing to send, or the reader may be slow.
  response.socket.setTimeout(0)
  let pending = ''
  response.setEncoding('utf8')
  try {
    for await (const part of response as AsyncIterable<string>) {
      // Only the new part is searched, because a long line arrives in many parts.
      const [rest = '', ...later] = part.split('\n')
      const lines = [pending + rest, ...later]
      pending = lines.pop() ?? ''
      if (pending.length > lineCharactersMax)
        throw new StoreError('ERR_WIRE_MALFORMED', 'The running peer sent a line that is too long.')
      for (const line of lines) {
        // The peer's last line marks the end or carries an error. Without either, the answer was
        // cut.
        if (line === '{"end":true}') return
        if (line.startsWith('{"code":')) throw parseError(Buffer.from(line))
        yield line
      }
    }
  } catch (error) {
    if (isStoreError(error)) throw error
    throw signal?.aborted === true ? interrupted(operation) : endedEarly(error)
  }
  throw endedEarly(undefined)
}

/** Sends one request and returns its body as it comes. */
export async function* download(
  socket: ControlSocket,
  operation: string,
  signal?: AbortSignal
): AsyncIterable<Uint8Array> {
  const response = await send(socket, operation, encodeFrame({}), socket.silenceMs, signal)
  try {
    yield* response as AsyncIterable<Uint8Array>
  } catch (error) {
    throw signal?.aborted === true ? interrupted(operation) : endedEarly(error)
  }
  // The status was sent before the body, so a later failure comes in an HTTP trailer.
  if (response.trailers['error'] !== undefined)
    throw parseError(Buffer.from(response.trailers['error'], 'base64'))
}

/** Streams `body` in place of a frame, and returns the answer. */
export async function upload(
  socket: ControlSocket,
  operation: string,
  body: AsyncIterable<Uint8Array>,
  signal?: AbortSignal
): Promise<Uint8Array> {
  return readAll(await send(socket, operation, body, socket.silenceMs, signal))
}

function endedEarly(cause: unknown): StoreError {
  return new StoreError(
    'ERR_CLOSED',
    'The answer ended early: the peer stopped or could not go on.',
    { cause }
  )
}

/** Sends a frame and reads the whole answer, within the timeout in the frame's head. */
async function ask(
  socket: ControlSocket,
  operation: string,
  frame: Uint8Array,
  head: Plain,
  signal?: AbortSignal
): Promise<Uint8Array> {
  try {
    return await readAll(await send(socket, operation, frame, silenceMsOf(socket, head), signal))
  } catch (error) {
    throw signal?.aborted === true ? interrupted(operation) : error
  }
}

function silenceMsOf({ silenceMs }: ControlSocket, head: Plain): number {
  return silenceMs + (typeof head['timeoutMs'] === 'number' ? head['timeoutMs'] : 0)
}

function interrupted(operation: string): StoreError {
  return new StoreError('ERR_ABORTED', `The wait for \`${operation}\` was interrupted.`)
}

/**
 * When `signal` aborts, asks the peer to cancel request `id`, then rejects after a delay. Does
 * nothing once `finished` has aborted.
 */
function interruption(
  socket: ControlSocket,
  id: string,
  operation: string,
  signal: AbortSignal,
  finished: AbortSignal
): Promise<never> {
  return new Promise((_, reject) => {
    const cancel = (): void => {
      ask(socket, 'cancel', encodeFrame({ id }), {}).catch(() => {})
      const timer = setTimeout(() => reject(unansweredError(operation)), cancelWaitMs)
      finished.addEventListener('abort', () => clearTimeout(timer), { once: true })
    }
    signal.addEventListener('abort', cancel, { once: true, signal: finished })
  })
}

function unansweredError(operation: string): StoreError {
  const message = `The ${operation} was interrupted, and the peer did not say in time what became of it.`
  return new StoreError('ERR_ABORTED', message, { outcome: 'indeterminate' })
}

async function send(
  socket: ControlSocket,
  operation: string,
  frame: Uint8Array | AsyncIterable<Uint8Array>,
  silenceMs: number,
  signal?: AbortSignal
): Promise<IncomingMessage> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const headers = { 'content-type': 'application/octet-stream', connection: 'close' }
    const where = { socketPath: socket.path, path: `/v1/${operation}`, method: 'POST', headers }
    const request = httpRequest(
      { ...where, timeout: timerDelay(silenceMs), ...(signal === undefined ? {} : { signal }) },
      resolve
    )
    request.on('timeout', () => request.destroy(timeoutError(socket, operation, silenceMs)))
    request.on('error', error =>
      reject(isStoreError(error) ? error : connectionError(socket, operation, error))
    )
    if (frame instanceof Uint8Array) request.end(frame)
    else pipeline(frame, request).catch((error: unknown) => reject(endedEarly(error)))
  })
  if (response.statusCode === 200) return response
  throw parseError(await readAll(response))
}

async function readAll(response: IncomingMessage): Promise<Uint8Array> {
  const parts: Uint8Array[] = []
  let bytes = 0
  try {
    for await (const part of response as AsyncIterable<Uint8Array>) {
      bytes += part.length
      if (bytes > answerBytesMax)
        throw new StoreError(
          'ERR_WIRE_FRAME_TOO_LARGE',
          `The answer has more than ${answerBytesMax} bytes.`
        )
      parts.push(part)
    }
  } catch (error) {
    if (isStoreError(error)) throw error
    throw new StoreError(
      'ERR_CLOSED',
      'The peer stopped before it had answered; whether a write happened is unknown.',
      {
        outcome: 'indeterminate',
        cause: error
      }
    )
  }
  return Buffer.concat(parts)
}

function timeoutError({ folder }: ControlSocket, operation: string, silenceMs: number): StoreError {
  const message = `The peer on ${folder} has not answered for ${Math.ceil(silenceMs / 1000)} s. Is its process stopped, or its disk stuck?`
  return new StoreError('ERR_NETWORK', message, { outcome: outcomeOf(operation) })
}

/** The outcome of a request that got no answer: a write may have happened all the same. */
function outcomeOf(operation: string): WriteOutcome {
  return callAt(operation)?.isWrite === true ? 'indeterminate' : 'none'
}

function connectionError(socket: ControlSocket, operation: string, error: Error): StoreError {
  const code = 'code' in error ? error.code : undefined
  if (code === 'ENOENT' || code === 'ECONNREFUSED' || code === 'ENOTDIR') {
    const message = `No peer is running on the data folder ${socket.folder}. ${adviceFor(socket.folder)}`
    return new StoreError('ERR_NETWORK', message, { cause: error })
  }
  if (code === 'EACCES')
    return new StoreError(
      'ERR_NETWORK',
      `The peer on ${socket.folder} belongs to another user of this machine.`,
      { cause: error }
    )
  return new StoreError(
    'ERR_CLOSED',
    `The peer on ${socket.folder} closed the connection before it had answered: ${error.message}.`,
    {
      outcome: outcomeOf(operation),
      cause: error
    }
  )
}

function parseError(body: Uint8Array): StoreError {
  const plain = parsePlain(body)
  const code =
    errorCodes().find(entry => entry.code === plain['code'])?.code ??
    ('ERR_INTERNAL' satisfies ErrorCode)
  const outcome: WriteOutcome =
    plain['outcome'] === 'applied' || plain['outcome'] === 'indeterminate'
      ? plain['outcome']
      : 'none'
  const details =
    typeof plain['details'] === 'object' && plain['details'] !== null
      ? (plain['details'] as Plain)
      : {}
  const message =
    typeof plain['message'] === 'string'
      ? plain['message']
      : 'The peer answered with an error that has no message.'
  return new StoreError(code, message, { outcome, details })
}

function parsePlain(body: Uint8Array): Plain {
  try {
    const plain: unknown = JSON.parse(new TextDecoder().decode(body))
    return typeof plain === 'object' && plain !== null ? (plain as Plain) : {}
  } catch {
    return {}
  }
}

/**
 * Says what to do when no peer runs. An app's folder gets other advice, because `dynamesh start`
 * would give its owner a second, empty store.
 */
function adviceFor(folder: string): string {
  const isOfApp = (path: string): boolean => existsSync(join(path, appNames.label))
  if (isOfApp(folder)) return 'It is the folder of an app, so start that app.'
  const neighbour = join(dirname(folder), 'data')
  return isOfApp(neighbour)
    ? `There is an app in ${neighbour}. To reach it, add --data ${neighbour}.`
    : 'Start one with `dynamesh start`, or name another folder with --data.'
}
