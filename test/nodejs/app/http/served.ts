/**
 * A real peer behind the HTTP handler. Every answer that a test gets through it is checked against
 * `docs/openapi.json`.
 */
import { expect } from 'vitest'
import { z } from 'zod'
import { httpHandler, type HttpLogin, type HttpOptions } from '../../../../src/entry/http.ts'
import type { Peer } from '../../../../src/entry/nodejs.ts'
import { startPeer } from '../../../setup/peers.ts'
import { readText } from '../../../setup/project.ts'

export interface Described {
  readonly $ref?: string
  readonly name?: string
  readonly in?: string
  readonly parameters?: readonly Described[]
  readonly responses?: Readonly<Record<string, Described>>
  readonly content?: Readonly<
    Record<string, { readonly schema: Described; readonly 'x-data'?: Described }>
  >
}

export const description = JSON.parse(readText('docs/openapi.json')) as {
  readonly paths: Readonly<Record<string, Described & Readonly<Record<string, Described>>>>
}

/** A part of the description with all its references replaced. */
export function resolved<Part>(part: Part): Part {
  return JSON.parse(JSON.stringify(part), (_name, value: Described | null) => {
    const target = value?.$ref
      ?.split('/')
      .slice(1)
      .reduce<unknown>((outer, name) => Reflect.get(outer as object, name), description)
    return value?.$ref === undefined ? value : resolved(target)
  }) as Part
}

const paths = Object.entries(resolved(description.paths))

const failure = resolved<Described>({ $ref: '#/components/responses/Failure' })
const parsers = new Map<Described | undefined, z.ZodType>()

function mustFit(schema: Described | undefined, value: unknown): void {
  expect(schema, 'describe this answer in docs/openapi.json').toBeDefined()
  const parser =
    parsers.get(schema) ?? z.fromJSONSchema(schema as Parameters<typeof z.fromJSONSchema>[0])
  parsers.set(schema, parser)
  parser.parse(value)
}

function contentOf(
  request: Request,
  response: Response
): NonNullable<Described['content']>[string] | undefined {
  const { pathname } = new URL(request.url)
  const [, operations] =
    paths.find(([path]) => new RegExp(`${path.replaceAll(/\{\w+\}/g, '.+')}$`).test(pathname)) ?? []
  const responses: Described['responses'] = operations?.[request.method.toLowerCase()]
    ?.responses ?? { default: failure }
  const described: Described | undefined =
    responses[response.status] ?? (response.status >= 400 ? responses['default'] : undefined)
  return described?.content?.[response.headers.get('content-type') ?? '']
}

export interface Answer {
  readonly status: number
  readonly headers: Headers
  readonly text: string
  readonly bytes: Uint8Array
  readonly json: Readonly<Record<string, unknown>>
  readonly code: string | undefined
  /** The header with which a write replaces what this answer has read. */
  readonly context: Readonly<Record<string, string>>
}

export interface StreamEvent {
  readonly id: string | undefined
  readonly type: string | undefined
  readonly bytes: number
  readonly data: Readonly<Record<string, unknown>>
}

export interface Stream {
  readonly status: number
  /** The next event that has data, or `undefined` at the end. */
  next(): Promise<StreamEvent | undefined>
  /** The events up to the first that says that the reader has caught up. */
  untilCurrent(): Promise<readonly StreamEvent[]>
  cancel(): Promise<void>
}

export interface Served {
  readonly peer: Peer
  readonly handle: (request: Request) => Promise<Response>
  send(
    method: string,
    path: string,
    body?: BodyInit,
    headers?: Readonly<Record<string, string>>
  ): Promise<Answer>
  follow(path: string, init?: RequestInit): Promise<Stream>
}

export const site = 'https://shop.example'
export const everything: HttpLogin = {
  user: 'ada',
  grants: [{ prefix: [], read: true, write: true }]
}
export const asJson = { accept: 'application/json' }

export async function serve<Values>(
  options: Partial<HttpOptions<void, Values>> = {},
  given?: Peer
): Promise<Served> {
  const peer = given ?? (await startPeer({ listen: [] }))
  const handle = httpHandler(peer, { login: () => everything, ...options })
  return {
    peer,
    handle,
    send: async (method, path, body, headers = {}) => {
      const request = new Request(site + path, {
        method,
        headers,
        ...(body !== undefined && { body, duplex: 'half' })
      })
      const response = await handle(request)
      const bytes = new Uint8Array(await response.arrayBuffer())
      const text = new TextDecoder().decode(bytes)
      const isJson =
        response.headers.get('content-type') === 'application/json' && method !== 'HEAD'
      const json = (isJson ? JSON.parse(text) : {}) as {
        readonly error?: { readonly code: string }
      }
      if (!['HEAD', 'OPTIONS'].includes(method))
        mustFit(contentOf(request, response)?.schema, isJson ? json : text)
      const context = { 'dynamesh-context': response.headers.get('dynamesh-context') ?? '' }
      return {
        status: response.status,
        headers: response.headers,
        text,
        bytes,
        json,
        code: json.error?.code,
        context
      }
    },
    follow: async (path, init) => {
      const request = new Request(site + path, init)
      const response = await handle(request)
      return streamOf(response, contentOf(request, response)?.['x-data'])
    }
  }
}

function streamOf({ status, body }: Response, schema: Described | undefined): Stream {
  const reader = (body as ReadableStream<Uint8Array>).getReader()
  const next = async (): Promise<StreamEvent | undefined> => {
    const parts: Uint8Array[] = []
    for (let part = await reader.read(); !part.done; part = await reader.read()) {
      // No part has bytes of two events.
      parts.push(part.value)
      if (!Buffer.concat(parts.slice(-2)).subarray(-2).equals(Buffer.from('\n\n'))) continue
      const text = Buffer.concat(parts.splice(0)).toString()
      const [id, type, data] = ['id', 'event', 'data'].map(
        name => new RegExp(`(?:^|\n)${name}: ([^\r\n]*)`).exec(text)?.[1]
      )
      if (data === undefined) continue
      mustFit(
        type === 'failure' ? failure.content?.['application/json']?.schema : schema,
        JSON.parse(data)
      )
      return {
        id,
        type,
        bytes: Buffer.byteLength(text),
        data: JSON.parse(data) as StreamEvent['data']
      }
    }
    return undefined
  }
  const untilCurrent = async (): Promise<readonly StreamEvent[]> => {
    const event = await next()
    if (event === undefined) throw new Error('the stream has ended')
    return event.data['isCurrent'] === true ? [event] : [event, ...(await untilCurrent())]
  }
  return { status, next, untilCurrent, cancel: () => reader.cancel() }
}
