/**
 * Implements `dynamesh start --http-port`, which serves the peer's data over HTTP, with the routes
 * of `dynamesh/http`. A request must carry one of the tokens in the file of `--http-token-file`.
 * Each token allows reading and writing every key.
 */
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { pathToFileURL } from 'node:url'
import { StoreError } from '../../dynamo/core/errors.ts'
import { contextTokenBytesMax } from '../../dynamo/core/limits.ts'
import { httpHandler, nodejsListener, type HttpOptions } from '../../entry/http.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { Invocation } from '../shell/invocation/command.ts'
import { toStoreError } from '../../platforms/nodejs/control/plain-error.ts'
import { failureText } from '../shell/outcome/failure.ts'
import { printableJson } from '../../store/support/escape.ts'
import { namedPath, reason } from '../shell/terminal/named-file.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'
import { readTokens, tokenCheck } from './http-token.ts'
import { checkPort, hostAddress, listenError } from './listen.ts'

const streamsMax = 1024
const connectionsMax = 2 * streamsMax
const headersTimeoutMs = 10_000
const requestTimeoutMs = 70_000
/** How long the last answers may take when the peer has stopped. */
const closeWaitMs = 1000

/** A port whose settings `httpPort` has checked, and on which no server listens yet. */
export interface HttpPort {
  /**
   * Starts the server. Throws `ERR_LISTEN`, or `ERR_OPTIONS` if a collection has invalid options.
   */
  open(peer: Peer): Promise<OpenHttpPort>
}

export interface OpenHttpPort {
  /**
   * Stops taking requests, and then calls `settle`, which stops the peer and so ends the requests
   * in flight. Their answers are sent before the connections close.
   */
  close(settle: () => Promise<void>): Promise<void>
}

/**
 * Checks the port and reads its files. Call this before the peer joins: if the start failed
 * afterwards, the cluster would still list the peer as a member.
 */
export async function httpPort(
  invocation: Invocation,
  terminal: Terminal,
  { secret = [] }: PeerOptions
): Promise<HttpPort> {
  const host = hostAddress(invocation.text('http-host') ?? '127.0.0.1', '--http-host')
  const port = invocation.number('http-port') ?? 0
  await checkPort(host, port, '--http-port')
  const isToken = tokenCheck(
    await readTokens(terminal, invocation.text('http-token-file') ?? '', [secret].flat())
  )
  // Whoever has a token is logged in as this one user. The empty prefix grants all keys.
  const holder = {
    user: 'token',
    grants: [{ prefix: [], read: true, write: true }],
    limits: { watches: streamsMax }
  }
  const options: HttpOptions = {
    login: ({ headers }) => (isToken(headers.get('authorization')) ? holder : undefined),
    collections: await collectionsIn(terminal, invocation.text('http-collections')),
    streamsMax,
    onError: error =>
      terminal.note(
        failureText('dynamesh start', toStoreError(error), invocation.switch('verbose'))
      )
  }
  return {
    open: async peer => {
      const server = await listening(nodejsListener(httpHandler(peer, options)), host, port)
      const url = `http://${host.includes(':') ? `[${host}]` : host}:${(server.address() as AddressInfo).port}`
      if (invocation.switch('json'))
        await terminal.print(printableJson({ event: 'http', url })).catch(() => {})
      else if (!invocation.switch('quiet')) terminal.note(`HTTP at ${url}`)
      if (!/^(127\.|::1$)/.test(host) && !invocation.switch('json'))
        terminal.note(
          'warning: the HTTP port has no TLS, so its token and all values cross the network readably. Put a proxy before it.'
        )
      return { close: settle => close(server, settle) }
    }
  }
}

async function collectionsIn(
  terminal: Terminal,
  file: string | undefined
): Promise<HttpOptions['collections']> {
  if (file === undefined) return undefined
  const url = pathToFileURL(namedPath(terminal, file)).href
  const { collections } = (await import(url).catch((cause: unknown) => {
    throw new StoreError('ERR_CONFIG', `The module ${file} cannot be loaded: ${reason(cause)}.`, {
      cause
    })
  })) as Pick<HttpOptions, 'collections'>
  if (typeof collections === 'object' && collections !== null) return collections
  throw new StoreError(
    'ERR_CONFIG',
    `${file} must export the options of its collections: export const collections = { todos: { of: … } }.`
  )
}

async function listening(
  listener: ReturnType<typeof nodejsListener>,
  host: string,
  port: number
): Promise<Server> {
  const limits = {
    headersTimeout: headersTimeoutMs,
    requestTimeout: requestTimeoutMs,
    connectionsCheckingInterval: headersTimeoutMs
  }
  // A request passes the context of its last read in a header, so the longest context must fit.
  const server = createServer({ ...limits, maxHeaderSize: 2 * contextTokenBytesMax }, listener)
  server.maxConnections = connectionsMax
  await once(server.listen(port, host), 'listening').catch((error: unknown) => {
    throw listenError(host, port, '--http-port', error)
  })
  // A failed accept must not crash the peer.
  return server.on('error', () => {})
}

async function close(server: Server, settle: () => Promise<void>): Promise<void> {
  const closed = once(server.close(), 'close')
  await settle()
  server.closeIdleConnections()
  setTimeout(() => server.closeAllConnections(), closeWaitMs).unref()
  await closed
}
