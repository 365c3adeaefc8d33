/** `npm run dev`: a dynamesh server, the app server and Vite, in one process and at one address. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { authorityOf, createKey, createPeer, issueTicket } from 'dynamesh'
import express from 'express'
import {
  createLogger,
  createServer,
  preview,
  runnerImport,
  type Plugin,
  type ViteDevServer
} from 'vite'
import { cluster } from '../model.ts'
import { builtPage } from './built-page.ts'

if (process.env['NODE_ENV'] === 'production')
  throw new Error('This server lets anybody log in. In production, run "npm start".')

mkdirSync('data', { recursive: true })
if (!existsSync('data/key')) writeFileSync('data/key', createKey(), { mode: 0o600 })
const key = readFileSync('data/key', 'utf8')

const peer = await createPeer({
  cluster,
  storage: 'data/server',
  listen: ['/ip4/127.0.0.1/tcp/0/ws'],
  authority: authorityOf(key),
  ticket: ({ peerId }) => issueTicket(key, { cluster, peerId, role: 'operator' })
})

// Vite would print a stack trace whenever a closing page cuts its WebSocket.
const logger = createLogger()
const { error: logError } = logger
logger.error = (text, options) => void (text.includes('ws proxy') || logError(text, options))

const loginFile = process.argv.includes('--own-login') ? 'login.ts' : 'sample-login.ts'

/** Reads the app server's code anew. The port stays open meanwhile, so pages can reload. */
async function loadApp() {
  const app = await runnerImport<typeof import('./app.ts')>('./server/app.ts')
  const login = await runnerImport<typeof import('./login.ts')>(`./server/${loginFile}`)
  return app.module.startApp(peer, key, login.module.createLogin(), 'data/uploads')
}

let app = await loadApp()
let reloading = Promise.resolve()

async function reload(vite: ViteDevServer) {
  const old = app
  app = await loadApp()
  await old.actions.stop()
  logger.info('app server reloaded', { timestamp: true })
  vite.ws.send({ type: 'full-reload' })
}

const appServer: Plugin = {
  name: 'app-server',
  async configurePreviewServer(vite) {
    vite.middlewares.use(app.routes.use(await builtPage(peer, app.sessions)))
  },
  configureServer(vite) {
    vite.middlewares.use(
      express().use((request, response, next) => app.routes(request, response, next))
    )
    vite.watcher.add([resolve('server'), resolve('model.ts')]).on('change', file => {
      if (file.startsWith(resolve('page'))) return
      reloading = reloading
        .then(() => reload(vite))
        .catch((error: unknown) => logger.error(String(error)))
    })
  }
}

// Pages reach the peer at /mesh, as they do in production.
const peerPort = /\/tcp\/(\d+)/.exec(peer.status().addresses.join())?.[1] ?? ''
const proxy = { '/mesh': { target: `http://127.0.0.1:${peerPort}`, ws: true } }

const config = { plugins: [appServer], server: { proxy }, customLogger: logger }
const starting = process.argv.includes('--preview')
  ? preview(config)
  : createServer(config).then(server => server.listen())
const vite = await starting.catch((error: unknown) => {
  if (!String(error).includes('already in use')) throw error
  logger.error(`${String(error)}. Stop what uses it, or set the variable PORT to another port.`)
  process.exit(1)
})
logger.info(`Open ${vite.resolvedUrls?.local[0] ?? ''}`)
