/** The handler with a folder, over real sockets, and devices under Node.js that use it. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { globSync, rmSync } from 'node:fs'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import {
  filesHandler,
  folderStorage,
  type FilesHandlerOptions
} from '../../../../src/entry/files-server.ts'
import { nodejsListener } from '../../../../src/entry/http.ts'
import { openFiles, type Files, type FilesOptions } from '../../../../src/entry/nodejs-files.ts'
import { newFolder } from '../../../setup/folders.ts'
import { until } from '../../../setup/until.ts'

/** Stands before the handler, as a proxy does. */
export type Middleware = (
  request: IncomingMessage,
  response: ServerResponse,
  next: () => void
) => unknown

export const blobOf = (bytes: number, type = 'image/png'): Blob =>
  new Blob([randomBytes(bytes)], { type })
export const bytesOf = async (blob: Blob): Promise<Buffer> => Buffer.from(await blob.arrayBuffer())
export const areEqual = async (a: Blob, b: Blob) => (await bytesOf(a)).equals(await bytesOf(b))
export const sent = (files: Files) => until(() => files.uploads().snapshot().unsent.length === 0)
export const refusal = (files: Files) => until(() => files.uploads().snapshot().unsent[0]?.refusal)
export const code = (code: string) => ({ code })

export async function serve(options: Partial<FilesHandlerOptions> = {}) {
  const root = newFolder('files')
  const pass: Middleware = (_request, _response, next) => next()
  const state = {
    away: new Set<string>(),
    methods: [] as string[],
    mayWrite: true,
    /** The bytes of the bodies that devices have sent. */
    uploadedBytes: 0,
    before: pass
  }
  const handle = filesHandler({
    storage: folderStorage(join(root, 'server')),
    login: ({ headers }) => {
      const user = headers.get('x-user')
      return user === null
        ? undefined
        : { user, grants: [{ prefix: 'board', read: true, write: state.mayWrite }] }
    },
    ...options
  })
  const answers: Promise<Response>[] = []
  const listener = nodejsListener((request: Request) => {
    const answer = handle(request)
    answers.push(answer)
    return answer
  })
  const server = createServer((request, response) => {
    if (state.away.has(String(request.headers['x-user']))) return void response.destroy()
    state.methods.push(request.method ?? '')
    state.uploadedBytes += Number(request.headers['content-length'] ?? 0)
    state.before(request, response, () => listener(request, response))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const opened: Files[] = []
  onTestFinished(async () => {
    await Promise.all(opened.map(files => files.close()))
    server.close().closeAllConnections()
    // A question that a device has asked in the background may still write a mark.
    await Promise.all(answers)
    rmSync(root, { recursive: true })
  })
  const open = async (user: string, more: Partial<FilesOptions> = {}): Promise<Files> => {
    const files = await openFiles({
      storage: join(root, user),
      url,
      user,
      headers: () => ({ 'x-user': user }),
      ...more
    })
    opened.push(files)
    return files
  }
  const fetchAs = (user: string | undefined, to: string, init: RequestInit = {}) => {
    const headers = new Headers(init.headers)
    if (user !== undefined) headers.set('x-user', user)
    return fetch(to, { ...init, headers })
  }
  const stored = () =>
    globSync(['server/*/*/*', 'server/.drafts/*', 'server/.parts/*/*/*'], { cwd: root }).map(path =>
      join(root, path)
    )
  return { root, url, state, pass, handle, open, fetchAs, stored }
}
