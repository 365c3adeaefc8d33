/** In development, Vite serves the page, and the back end is read anew when you save it. */
import type { Server } from 'node:http'
import { resolve } from 'node:path'
import { Router } from 'express'
import { createServer, runnerImport } from 'vite'

/** The service worker of an earlier `npm start` would hide your edits. This one ends it. */
const lastWorker = `skipWaiting()
onactivate = event => event.waitUntil(registration.unregister()
  .then(() => clients.matchAll()).then(tabs => tabs.forEach(tab => tab.navigate(tab.url))))`

export async function livePage(server: Server, app: { routes: Router }) {
  const vite = await createServer({ server: { middlewareMode: true, ws: { server } } })

  async function reload() {
    // A second `startServer` on the same folder replaces the login and the actions of the first.
    const { module } = await runnerImport<typeof import('./app.ts')>('./server/app.ts')
    app.routes = (await module.startApp()).routes
    console.log('app server reloaded')
    vite.ws.send({ type: 'full-reload' })
  }
  let reloading = Promise.resolve()
  vite.watcher.add([resolve('server'), resolve('model.ts')]).on('change', file => {
    if (!file.startsWith(resolve('page'))) reloading = reloading.then(reload).catch(console.error)
  })

  return Router()
    .get('/service-worker.js', (_request, response) => void response.type('js').send(lastWorker))
    .use(vite.middlewares)
}
