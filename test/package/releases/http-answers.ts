/** What `dynamesh/http` answers, and what its OpenAPI file describes, as lists under headings. */
import { httpHandler, type HttpLogin } from '../../../src/entry/http.ts'
import { counter, createPeer, flag, json, record, text } from '../../../src/entry/nodejs.ts'
import { patienceMs } from '../../setup/patience.ts'
import { readText } from '../../setup/project.ts'
import { sortedNames, type Names } from './declarations.ts'

type Fields = Readonly<Record<string, string>>
type Exchange = readonly [
  title: string,
  line: string,
  headers?: Fields,
  body?: string | Uint8Array<ArrayBuffer>
]

const logins: Readonly<Record<string, HttpLogin>> = {
  admin: { user: 'admin', grants: [{ prefix: [], read: true, write: true }] },
  voter: {
    user: 'voter',
    grants: [{ prefix: 'votes', read: true, write: true, itemsMax: 1 }],
    limits: { watches: 1 }
  }
}

const asJson = { accept: 'application/json' }
const ofJson = { 'content-type': 'application/json' }
const voter = { authorization: 'voter' }
const withContext = { 'dynamesh-context': 'CONTEXT' }
const trusted = { origin: 'https://app.example' }
const milk = JSON.stringify({ title: 'Milk', done: false, likes: 2 })
const everyOption = `w=1&sloppy=false&timeoutMs=${patienceMs}&requestId=${'d4'.repeat(16)}&expiresAt=${Date.UTC(2200, 0, 1)}`

/**
 * Fixtures name these titles, and each request works on what those before it left. So new ones go
 * at the end, and none is changed. `CONTEXT` and `CURSOR` stand for the latest that were answered.
 */
const exchanges: readonly Exchange[] = [
  ['a read of a key without a value', 'GET /keys/a'],
  ['a write of a key', 'PUT /keys/a', {}, 'one'],
  ['a read of one value', 'GET /keys/a'],
  ['a write with a context', 'PUT /keys/a', withContext, 'two'],
  ['a read of the value that has replaced the first', 'GET /keys/a'],
  ['a read of one value as JSON', 'GET /keys/a', asJson],
  ['a write of bytes with every option', `PUT /keys/a?${everyOption}`, {}, Uint8Array.of(255, 0)],
  ['a read of siblings', 'GET /keys/a?r=1'],
  ['a delete without a context', 'DELETE /keys/a'],
  ['a read of siblings as JSON', 'GET /keys/a', asJson],
  ['a delete with a context', 'DELETE /keys/a', withContext],
  ['a write beside a delete', 'PUT /keys/a', {}, 'three'],
  ['a read of a value beside a delete', 'GET /keys/a', asJson],
  ['a delete by force', 'DELETE /keys/a?force=true'],
  ['a write of a key that is named in the query', 'PUT /keys/-?key=..', {}, 'dots'],
  ['a read of a key that is named in the query', 'GET /keys/-?key=..'],

  ...['1', '2', '3'].map((item): Exchange => [
    `a write of the item ${item}`,
    `PUT /lists/chat:7/items/${item}`,
    {},
    `text ${item}`
  ]),
  ['a read of an item', 'GET /lists/chat:7/items/1'],
  ['a read of an item that is named in the query', 'GET /lists/-/items/-?list=chat:7&item=2'],
  ['a range with a next page', 'GET /lists/chat:7/items?limit=2'],
  ['a reversed range between bounds', 'GET /lists/chat:7/items?from=2&to=4&reverse=true'],
  ['the feed of a list', 'GET /lists/chat:7/changes'],
  ['a delete of an item', 'DELETE /lists/chat:7/items/1?force=true'],
  [
    'the feed of a list from its last event',
    'GET /lists/chat:7/changes',
    { 'last-event-id': 'CURSOR' }
  ],
  ['the feed of a list from now', 'GET /lists/chat:7/changes?cursor=now'],

  ['a read of an entry that is not there', 'GET /collections/todos/entries/milk'],
  ['a write of an entry', 'PUT /collections/todos/entries/milk', ofJson, milk],
  ['a write of an entry in a group', 'PUT /collections/todos/entries/tea?group=home', ofJson, milk],
  [
    'a patch of an entry',
    'PATCH /collections/todos/entries/milk',
    { 'content-type': 'application/merge-patch+json' },
    '{"done":true}'
  ],
  ['a read of an entry', 'GET /collections/todos/entries/milk'],
  ['a write of an item that is no entry', 'PUT /lists/todos/items/junk', {}, 'no entry'],
  ['a read of an item that is no entry', 'GET /collections/todos/entries/junk'],
  ['a range of a collection', 'GET /collections/todos/entries'],
  ['a range of a group', 'GET /collections/todos/entries?group=home&limit=5'],
  ['the feed of a collection', 'GET /collections/todos/changes'],
  ['a delete of an entry', 'DELETE /collections/todos/entries/milk'],
  ['the feed of a collection from a cursor', 'GET /collections/todos/changes?cursor=CURSOR'],
  ['a write of an entry with a codec', 'PUT /collections/carts/entries/42', ofJson, '["milk"]'],
  ['a read of an entry with a codec', 'GET /collections/carts/entries/42'],
  ['a read of an entry whose type the server lacks', 'GET /collections/notes/entries/one'],

  ['an entry of the wrong type', 'PUT /collections/todos/entries/tea', ofJson, '{"title":7}'],
  ['an entry that is no JSON', 'PUT /collections/todos/entries/tea', ofJson, '{'],
  ['an unknown route', 'GET /nothing'],
  ['an unknown method', 'POST /keys/a', {}, 'one'],
  ['an unknown parameter', 'GET /keys/a?unknown=1'],
  ['a damaged context', 'PUT /keys/a', { 'dynamesh-context': 'AAAA' }, 'one'],
  ['a conditional write', 'PUT /keys/a', { 'if-match': '*' }, 'one'],
  ['a body that is too large', 'PUT /keys/a', {}, new Uint8Array(1_048_577)],
  ['a key that is too long', `GET /keys/${'k'.repeat(1025)}`],
  ['no login', 'GET /keys/a', { authorization: 'nobody' }],
  ['no grant', 'GET /keys/a', voter],
  ['the last item that a grant allows', 'PUT /lists/votes/items/1', voter, 'yes'],
  ['one item more than a grant allows', 'PUT /lists/votes/items/2', voter, 'yes'],
  ['the last stream that a login allows', 'GET /lists/votes/changes', voter],
  ['one stream more than a login allows', 'GET /lists/votes/changes', voter],
  ['a request from another site', 'GET /keys/-?key=..', { origin: 'https://other.example' }],
  ['a request from a trusted site', 'GET /keys/-?key=..', trusted],
  [
    'a preflight from a trusted site',
    'OPTIONS /keys/a',
    { ...trusted, 'access-control-request-method': 'PUT' }
  ]
]

/**
 * The path and the type of `value` and of every field below it, such as `.siblings[].text: string`.
 */
function typedFieldsOf(value: unknown, path: string): readonly string[] {
  if (typeof value !== 'object' || value === null)
    return [`${path}: ${value === null ? 'null' : typeof value}`]
  if (Array.isArray(value))
    return [`${path}: array`, ...value.flatMap(each => typedFieldsOf(each, `${path}[]`))]
  return Object.entries(value).flatMap(([name, field]) => typedFieldsOf(field, `${path}.${name}`))
}

/** The stream stays open, so that it counts against the limit of its login. */
async function firstEventOf({ body }: Response): Promise<string> {
  let received = ''
  for await (const chunk of body
    ?.pipeThrough(new TextDecoderStream())
    .values({ preventCancel: true }) ?? []) {
    received += chunk
    if (/^data: .*\n\n/m.test(received)) break
  }
  return received
}

interface Answer {
  readonly facts: readonly string[]
  readonly cursor?: string | undefined
}

async function answerOf(response: Response): Promise<Answer> {
  const type = response.headers.get('content-type')?.split(';')[0] ?? 'none'
  const headers = [...response.headers.keys()].filter(name =>
    /^(dynamesh-|access-control-|allow$|retry-after$)/.test(name)
  )
  const facts = [
    `status ${response.status}`,
    `type ${type}`,
    ...headers.map(name => `header ${name}`)
  ]
  const isStream = type === 'text/event-stream'
  const body = await (isStream ? firstEventOf(response) : response.text())
  if (!isStream && type !== 'application/json') return { facts: [...facts, `body ${body}`] }
  const value = JSON.parse(isStream ? (/^data: (.*)/m.exec(body)?.[1] ?? '') : body) as {
    readonly cursor?: string
    readonly reset?: boolean
    readonly error?: { readonly code: string }
  }
  if (value.error !== undefined) facts.push(`code ${value.error.code}`)
  if (isStream)
    facts.push(
      `reset ${value.reset}`,
      `the id is the cursor: ${body.includes(`id: ${value.cursor}\n`)}`
    )
  return { facts: [...facts, ...typedFieldsOf(value, 'field ')], cursor: value.cursor }
}

async function answers(): Promise<Names> {
  await using peer = await createPeer({
    cluster: 'shop',
    storage: 'memory',
    listen: [],
    timeoutMs: patienceMs
  })
  await peer.collection('notes', { of: text() }).put('one', 'hello')
  const handle = httpHandler(peer, {
    path: '/data',
    origins: [trusted.origin],
    login: request => logins[request.headers.get('authorization') ?? 'admin'],
    collections: {
      todos: { of: record({ title: text(), done: flag(), likes: counter() }) },
      carts: { codec: json(), merge: 'last-write-wins' }
    }
  })
  const found: Record<string, readonly string[]> = {}
  let [context, cursor] = ['', '']
  const filled = (part: string): string =>
    part.replace('CONTEXT', context).replace('CURSOR', cursor)
  for (const [title, line, fields = {}, body = null] of exchanges) {
    const [method = '', path] = filled(line).split(' ')
    const headers = Object.fromEntries(
      Object.entries(fields).map(([name, value]) => [name, filled(value)])
    )
    const response = await handle(
      new Request(`https://shop.example/data${path}`, { method, headers, body })
    )
    const answer = await answerOf(response)
    found[`the answer to ${title}`] = sortedNames(answer.facts)
    context = response.headers.get('dynamesh-context') ?? context
    cursor = answer.cursor ?? cursor
  }
  return found
}

/** One part of an OpenAPI file. Which fields it has depends on its place. */
interface Part {
  readonly $ref?: string
  readonly name?: string
  readonly in?: string
  readonly operationId?: string
  readonly parameters?: readonly Part[]
  readonly responses?: object
  readonly properties?: object
}

/** What a generated client is made of: operations, their parameters and statuses, and schemas. */
function descriptions(): Names {
  const { paths, components } = JSON.parse(readText('docs/openapi.json')) as {
    readonly paths: Record<string, Record<string, Part> & Pick<Part, 'parameters'>>
    readonly components: Readonly<Record<'parameters' | 'schemas', Record<string, Part>>>
  }
  const resolved = (part: Part): Part =>
    components.parameters[part.$ref?.split('/').at(-1) ?? ''] ?? part
  const found: Record<string, readonly string[]> = {
    'the schemas of the OpenAPI file': Object.keys(components.schemas)
  }
  for (const [path, { parameters: shared = [], ...operations }] of Object.entries(paths))
    for (const [method, { operationId, parameters = [], responses = {} }] of Object.entries(
      operations
    ))
      found[`the description of ${method.toUpperCase()} ${path}`] = sortedNames([
        `operation ${operationId}`,
        ...[...shared, ...parameters]
          .map(resolved)
          .map(parameter => `${parameter.in} ${parameter.name}`),
        ...Object.keys(responses).map(status => `status ${status}`)
      ])
  for (const [name, { properties = {} }] of Object.entries(components.schemas))
    found[`the schema ${name}`] = Object.keys(properties)
  return found
}

export async function httpNames(): Promise<Names> {
  return { ...descriptions(), ...(await answers()) }
}
