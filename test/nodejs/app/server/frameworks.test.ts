/** The guide's lines for `node:http`, Express, Hono and Fastify, each with a device that edits and uploads. */
import { once } from 'node:events'
import { symlink, writeFile } from 'node:fs/promises'
import { createServer, type RequestListener, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { createElement, type FunctionComponent } from 'react'
import { renderToString } from 'react-dom/server'
import ts from 'typescript'
import { expect, onTestFinished, test, vi } from 'vitest'
import { nodejsListener } from '../../../../src/entry/http.ts'
import type { AppServer } from '../../../../src/entry/server.ts'
import type { FileReference } from '../../../../src/files/reference.ts'
import { temporaryFolder } from '../../../setup/peers.ts'
import { projectFolder } from '../../../setup/project.ts'
import { readmeBlocks } from '../../../setup/readme-blocks.ts'
import { addOne, backEnd, browserAt, countOf, delivered, listening, smallRing } from './app.ts'

const login = `
export function authenticate(request, _response, next) {
  request.user = request.headers.cookie === 'login=none' ? undefined : { id: 'ada' }
  next()
}
export const userOf = () => 'ada'`

const model = `
import { counter, text } from '${new URL('../../../../src/entry/nodejs.ts', import.meta.url).href}'
import { defineModel } from '${new URL('../../../../src/entry/teams.ts', import.meta.url).href}'
export const model = defineModel({
  collections: { counts: { of: counter() }, photos: { of: text() } },
  roles: { admin: { members: 'manage' } },
  public: { counts: 'write', photos: 'write' }
})`

const quietPeer = `{ ...${JSON.stringify(smallRing)}, logger: { debug() {}, info() {}, warn() {} } }`

/** Runs a block of the guide on a free port. */
async function printedApp(file: string) {
  const folder = await temporaryFolder()
  const { text = '' } = readmeBlocks().find(block => block.file === file) ?? {}
  const entries = new URL('../../../../src/entry/', import.meta.url).href
  const code = text
    .replace(/dynamesh\/(\w+)/g, `${entries}$1.ts`)
    .replace("'data'", `${JSON.stringify(join(folder, 'data'))}, peer: ${quietPeer}`)
    .replace('listen(3000', "listen(0, '127.0.0.1'")
    .replace('port: 3000', "port: 0, hostname: '127.0.0.1'")
  const files = {
    'main.mjs': `${code}export default { mesh, server: typeof server === 'object' ? server : app.server }`,
    'mesh.js': 'export const mesh = globalThis.printedMesh',
    'login.js': login,
    'model.js': model
  }
  for (const [name, contents] of Object.entries(files))
    await writeFile(join(folder, name), contents)
  await symlink(join(projectFolder, 'node_modules'), join(folder, 'node_modules'), 'junction')
  if (text.includes('./mesh.js')) vi.stubGlobal('printedMesh', (await backEnd()).mesh)
  // Hono puts classes of its own in the place of these two, and other tests must not get them.
  vi.stubGlobal('Request', Request).stubGlobal('Response', Response)
  onTestFinished(() => void vi.unstubAllGlobals())

  const { mesh, server } = (
    (await import(join(folder, 'main.mjs'))) as { default: { mesh: AppServer; server: Server } }
  ).default
  onTestFinished(() => (server.close().closeAllConnections(), mesh.stop()))
  if (!server.listening) await once(server, 'listening')
  return { mesh, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` }
}

test('attach covers the twin that Fastify makes for localhost, and no other server', async () => {
  const { mesh } = await backEnd()
  const routes: RequestListener = (_request, response) => response.writeHead(404).end()
  const otherRoutes: RequestListener = (_request, response) => response.writeHead(404).end()
  const attached = await listening(createServer(routes))
  mesh.attach(attached.server)
  const healthAt = async (listener: RequestListener, port: number, host = '::1') => {
    const server = createServer(listener)
    await once(server.listen(port, host), 'listening')
    const url = `http://${host === '::1' ? '[::1]' : host}:${(server.address() as AddressInfo).port}/mesh/health`
    const { status } = await fetch(url, { headers: { connection: 'close' } })
    await once(server.close(), 'close')
    return status
  }

  expect({
    twin: await healthAt(routes, attached.port),
    otherRoutes: await healthAt(otherRoutes, attached.port),
    otherPort: await healthAt(routes, 0),
    otherAddress: await healthAt(routes, attached.port, '127.0.0.2')
  }).toEqual({ twin: 200, otherRoutes: 404, otherPort: 404, otherAddress: 404 })
})

test.each(['http', 'express', 'express-login', 'hono', 'fastify'])(
  'a device edits and uploads through the lines for %s',
  async name => {
    const { mesh, url } = await printedApp(`server-${name}.js`)
    const session = await (await browserAt(url))()

    await addOne(session.peer)
    const json = new Blob(['{ "is": "for no body parser" }'], { type: 'application/json' })
    const { path } = await session.files.add('photos', json)
    await delivered(session)

    expect(await countOf(mesh.peer)).toBe(1)
    const part = await fetch(`${url}/mesh/files/${path}`, { headers: { range: 'bytes=3-4' } })
    expect([part.status, await part.text()]).toEqual([206, 'is'])
  }
)

test('a visitor whom the middleware of Express does not know is not logged in', async () => {
  const { url } = await printedApp('server-express-login.js')
  const answer = await fetch(`${url}/mesh/session`, { headers: { cookie: 'login=none' } })
  expect(answer.status).toBe(401)
})

test("the guide's component adds a card with a photo, and shows the photo's state", async () => {
  const folder = await temporaryFolder()
  const { text = '' } = readmeBlocks().find(({ file }) => file === 'photo.jsx') ?? {}
  const entry = new URL('../../../../src/entry/files-react.ts', import.meta.url).href
  const { outputText } = ts.transpileModule(text.replace('dynamesh/files/react', entry), {
    fileName: 'photo.jsx',
    compilerOptions: { jsx: ts.JsxEmit.ReactJSX, module: ts.ModuleKind.ESNext }
  })
  await writeFile(join(folder, 'photo.mjs'), outputText)
  await symlink(join(projectFolder, 'node_modules'), join(folder, 'node_modules'), 'junction')
  const { addCard, Photo } = (await import(join(folder, 'photo.mjs'))) as {
    addCard: (session: unknown, cards: unknown, blob: Blob) => Promise<void>
    Photo: FunctionComponent<{ session: unknown; card: unknown }>
  }
  const { mesh, url } = await printedApp('server-http.js')
  const session = await (await browserAt(url))()
  const stored: { photo: FileReference }[] = []
  const cards = { list: 'photos', put: (_id: string, card: never) => stored.push(card) }

  await addCard(session, cards, new Blob(['Boiler, 1987']))
  await delivered(session)

  const bytes = await Promise.all(stored.map(({ photo }) => mesh.files.get(photo)))
  expect(await new Blob(bytes).text()).toBe('Boiler, 1987')
  expect(renderToString(createElement(Photo, { session, card: stored[0] }))).toBe('<p>loading</p>')
})

test("a large file passes a framework's limit on bodies in smaller parts, without an error", async () => {
  const onError = vi.fn()
  const { mesh } = await backEnd({ onError })
  // This is what SvelteKit's adapter for Node.js does with such a body.
  const tooLarge = Object.assign(new Error('Payload Too Large'), { status: 413 })
  const limited = (request: Request) => {
    if (Number(request.headers.get('content-length')) <= 524_288) return mesh.handle(request, null)
    const body = new ReadableStream({ start: controller => controller.error(tooLarge) })
    return mesh.handle(new Request(request, { body, duplex: 'half' } as RequestInit), null)
  }
  const { url } = await listening(createServer(nodejsListener(limited)))
  const session = await (await browserAt(url))()

  await session.files.add('photos', new Blob([new Uint8Array(1_500_000)]))
  await delivered(session)

  expect((await mesh.files.list('photos')).files).toHaveLength(1)
  expect(onError).not.toHaveBeenCalled()
})
