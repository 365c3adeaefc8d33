/** The site around the app of `docs/guides/server-rendering.md`: a server and a login. */
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import express, { type RequestHandler } from 'express'
import { nodejsListener } from '../../src/entry/http.ts'
import {
  authorityOf,
  createKey,
  createPeer,
  flag,
  issueTicket,
  record,
  text
} from '../../src/entry/nodejs.ts'
import { sessionHandler } from '../../src/entry/session-server.ts'
import { stepsOf } from './followed-page.ts'

export type RenderedSite = Awaited<ReturnType<typeof renderedSite>>

export async function renderedSite() {
  const folder = mkdtempSync(join(tmpdir(), 'dynamesh-rendered-'))
  const [cluster, key] = ['home', createKey()]
  const peer = await createPeer({
    cluster,
    authority: authorityOf(key),
    ticket: ({ peerId }) => issueTicket(key, { cluster, peerId, role: 'operator' }),
    storage: join(folder, 'data'),
    listen: ['/ip4/127.0.0.1/tcp/0/ws']
  })
  const sessions = sessionHandler({
    peer,
    key,
    login({ headers }) {
      const user = /\buser=(\w+)/.exec(headers.get('cookie') ?? '')?.[1]
      const prefix = user === 'ada' ? 'chores' : 'other'
      return user && { user, grants: [{ prefix, read: true, write: true }] }
    }
  })
  // The app's server code is built, and then loaded into this process.
  Reflect.set(globalThis, 'renderedSite', { peer, sessions })
  const routes = express()
    .use('/api/mesh', nodejsListener(sessions))
    .get('/logout', (_request, response) => void response.clearCookie('user').end())
  const server = routes.listen(0, '127.0.0.1')
  await once(server, 'listening')
  return {
    folder,
    peer,
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    chores: peer.collection('chores', { of: record({ title: text(), done: flag() }) }),
    saveGuide(to: string): void {
      const address = `join: ${JSON.stringify(peer.status().addresses)}, url:`
      mkdirSync(to, { recursive: true })
      writeFileSync(
        join(to, 'mesh.js'),
        'export const { peer, sessions } = globalThis.renderedSite ?? {}'
      )
      for (const { file, text: code } of stepsOf('docs/guides/server-rendering.md'))
        writeFileSync(join(to, file.replace(/^page/, '+page')), code.replace('url:', address))
    },
    serve: (...handlers: RequestHandler[]): void => void routes.use(...handlers),
    async close(): Promise<void> {
      server.close().closeAllConnections()
      await peer.stop()
      Reflect.deleteProperty(globalThis, 'renderedSite')
      rmSync(folder, { recursive: true, force: true })
    }
  }
}
