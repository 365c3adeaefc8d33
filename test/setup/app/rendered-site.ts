/** The site around the app of `web/examples/server-rendering/README.md`: a server and a login. */
import { once } from 'node:events'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import express, { type RequestHandler } from 'express'
import { flag, record, startServer, text } from '../../../src/entry/server.ts'
import { defineModel } from '../../../src/entry/teams.ts'
import { newFolder } from '../folders.ts'
import { stepsOf } from '../followed-page.ts'

export type RenderedSite = Awaited<ReturnType<typeof renderedSite>>

export async function renderedSite() {
  const folder = newFolder('rendered')
  const mesh = await startServer({
    cluster: 'home',
    data: join(folder, 'data'),
    startAnew: true,
    login({ headers }) {
      const user = /\buser=(\w+)/.exec(headers.get('cookie') ?? '')?.[1]
      return user && { user }
    },
    model: defineModel({
      collections: { chores: { of: record({ title: text(), done: flag() }) } },
      roles: { admin: { chores: 'write', members: 'manage' } }
    })
  })
  const { peer } = mesh
  await mesh.teams.found('ada', 'Home', { id: 'home' })
  // The app's server code is built, and then loaded into this process.
  Reflect.set(globalThis, 'renderedSite', mesh)
  const routes = express().get(
    '/logout',
    (_request, response) => void response.clearCookie('user').end()
  )
  const server = routes.listen(0, '127.0.0.1')
  mesh.attach(server)
  await once(server, 'listening')
  return {
    folder,
    peer,
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    chores: peer.collection('chores', { of: record({ title: text(), done: flag() }) }).in('home'),
    saveGuide(to: string): void {
      mkdirSync(to, { recursive: true })
      for (const { file, text: code } of stepsOf('web/examples/server-rendering/README.md'))
        // This site has a server of its own, in place of the one that the files in `src/` start.
        if (!file.startsWith('src/')) writeFileSync(join(to, file.replace(/^page/, '+page')), code)
    },
    serve: (...handlers: RequestHandler[]): void => void routes.use(...handlers),
    async close(): Promise<void> {
      await mesh.stop()
      server.close().closeAllConnections()
      Reflect.deleteProperty(globalThis, 'renderedSite')
      rmSync(folder, { recursive: true, force: true })
    }
  }
}
