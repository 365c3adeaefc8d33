/**
 * The formats of answers on the *control socket*, by which a command such as `dynamesh get` talks
 * to a running peer (`server.ts`). Each format has both ends: how the peer sends it, and how the
 * command reads it.
 */
import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import { finished } from 'node:stream/promises'
import type { StoreError } from '../../../dynamo/core/errors.ts'
import { pageLines, pagesIn } from './list-lines.ts'
import type { ListPage } from './list-pages.ts'
import { plainDetails, toStoreError } from './plain-error.ts'
import type { Plain } from './plain.ts'

/** The peer's end of a call. */
export interface Outgoing {
  readonly response: ServerResponse
  /** Aborts when the command has cancelled the call, or has gone. */
  readonly signal: AbortSignal
}

/**
 * The command's end of a call. Each method sends the request, and reads the answer in its own way.
 * So a format must call only one of them.
 */
export interface Incoming {
  body(): Promise<Uint8Array>
  lines(): AsyncIterable<string>
  chunks(): AsyncIterable<Uint8Array>
}

export interface AnswerFormat<Sent, Received = Sent> {
  readonly send: (result: Sent, outgoing: Outgoing) => Promise<void>
  readonly receive: (incoming: Incoming) => Received
}

/** For a value that JSON cannot carry as it is. */
interface JsonCodec<Value> {
  readonly encode: (value: Value) => unknown
  readonly decode: (plain: Plain) => Value
}

const unchanged = <Value>(): JsonCodec<Value> => ({
  encode: value => value,
  decode: plain => plain as Value
})

/** The last line of a stream that is complete. */
const lastLine = '{"end":true}\n'
const linesHeaders = { 'content-type': 'application/x-ndjson' }
/** The lines of a page are sent in chunks of this size, because one write per item is slow. */
const charactersPerWrite = 65_536
const progressEveryMs = 250

export function json<Value>(
  { encode, decode }: JsonCodec<Value> = unchanged()
): AnswerFormat<Value | Promise<Value>, Promise<Value>> {
  return {
    send: async (value, { response }) => sendJson(response, encode(await value)),
    receive: async incoming =>
      decode(JSON.parse(new TextDecoder().decode(await incoming.body())) as Plain)
  }
}

export function binary<Value>(
  encode: (value: Value) => Uint8Array,
  decode: (bytes: Uint8Array) => Value
): AnswerFormat<Promise<Value>> {
  return {
    send: async (value, { response }) => {
      const bytes = encode(await value)
      response.writeHead(200, { 'content-type': 'application/octet-stream' }).end(bytes)
    },
    receive: async incoming => decode(await incoming.body())
  }
}

/**
 * A line of JSON for each item. The HTTP status is sent only with the first item, so an error
 * before that still gets an error status.
 */
export function lines<Item>(
  { encode, decode }: JsonCodec<Item> = unchanged()
): AnswerFormat<AsyncIterable<Item>> {
  return {
    send: async (items, outgoing) => {
      const { response, signal } = outgoing
      for await (const item of items) {
        if (!response.headersSent) response.writeHead(200, linesHeaders)
        if (signal.aborted) return
        if (!response.write(`${JSON.stringify(encode(item))}\n`)) await drained(outgoing)
      }
      if (!response.headersSent) response.writeHead(200, linesHeaders)
      response.end(lastLine)
    },
    async *receive(incoming) {
      for await (const line of incoming.lines()) yield decode(JSON.parse(line) as Plain)
    }
  }
}

/**
 * The format for pages of a list. An error travels as the last line, because a later page may fail
 * long after the status was sent.
 */
export function pages<Page extends ListPage<object>>(): AnswerFormat<AsyncIterable<Page>> {
  return { send: sendPages, receive: incoming => pagesIn<Page>(incoming.lines()) }
}

async function sendPages(all: AsyncIterable<ListPage<object>>, outgoing: Outgoing): Promise<void> {
  const { response, signal } = outgoing
  try {
    for await (const { items, ...rest } of all) {
      let text = ''
      for (const line of pageLines(items, rest)) {
        text += line
        if (text.length < charactersPerWrite) continue
        if (!response.write(text)) await drained(outgoing)
        text = ''
      }
      if (!response.write(text)) await drained(outgoing)
      if (signal.aborted) return
    }
    response.end(lastLine)
  } catch (error) {
    response.end(`${errorJson(toStoreError(error))}\n`)
  }
}

/**
 * Wraps the format of a slow call, so that the HTTP status is sent at once. Otherwise the command
 * would hear nothing for long, and conclude that the peer hangs.
 */
export function slow<Sent, Received>({
  send,
  receive
}: AnswerFormat<Sent, Received>): AnswerFormat<Sent, Received> {
  return {
    send: (result, outgoing) => {
      outgoing.response.flushHeaders()
      return send(result, outgoing)
    },
    receive
  }
}

interface Running<State> {
  readonly done: Promise<unknown>
  readonly state: () => State
}

/**
 * The format for progress: a line with the present state, repeated until the work is done. A slow
 * reader misses some lines.
 */
export function progress<State>(): AnswerFormat<Running<State>, AsyncIterable<State>> {
  return {
    send: async ({ done, state }, { response }) => {
      response.writeHead(200, linesHeaders)
      const sendState = (): void => {
        if (!response.writableNeedDrain) response.write(`${JSON.stringify(state())}\n`)
      }
      sendState()
      const timer = setInterval(sendState, progressEveryMs)
      await done.finally(() => clearInterval(timer))
      sendState()
      response.end(lastLine)
    },
    receive: lines<State>().receive
  }
}

/** Raw bytes. An error follows them in an HTTP trailer. */
export const byteStream: AnswerFormat<AsyncIterable<Uint8Array>> = {
  send: async (chunks, outgoing) => {
    const { response, signal } = outgoing
    response.writeHead(200, { 'content-type': 'application/octet-stream', trailer: 'error' })
    try {
      for await (const chunk of chunks) {
        if (signal.aborted) return
        if (!response.write(chunk)) await drained(outgoing)
      }
    } catch (error) {
      const { code, message } = toStoreError(error)
      response.addTrailers({
        error: Buffer.from(JSON.stringify({ code, message })).toString('base64')
      })
    }
    response.end()
  },
  receive: incoming => incoming.chunks()
}

/**
 * Sends an empty answer, and only then runs the function that the call has returned. This is for a
 * call that blocks the peer's thread, and so could not answer while it runs.
 */
export const acknowledgement: AnswerFormat<() => void, Promise<void>> = {
  send: async (act, { response }) => {
    sendJson(response, {})
    await finished(response)
    act()
  },
  receive: async incoming => void (await incoming.body())
}

async function drained({ response, signal }: Outgoing): Promise<void> {
  await once(response, 'drain', { signal }).catch(() => {})
}

export function sendJson(response: ServerResponse, value: unknown): void {
  response.writeHead(200, { 'content-type': 'application/json' })
  response.end(JSON.stringify(value))
}

/**
 * A stream that has already begun cannot turn into an error: it ends without its last line, which
 * the command notices.
 */
export function sendError(response: ServerResponse, error: StoreError): void {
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
