/** `npm run dev`: a dynamesh server, the app server and Vite, in one process and at one address. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { authorityOf, createKey, createPeer, issueTicket } from 'dynamesh'
import { createServer, preview, type InlineConfig } from 'vite'
import { cluster } from '../model.ts'
import { startApp } from './app.ts'
import { sampleLogin } from './sample-login.ts'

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
const app = startApp(peer, key, sampleLogin, 'data/uploads')

// Pages reach the peer at /mesh, as they do in production.
const peerPort = /\/tcp\/(\d+)/.exec(peer.status().addresses.join())?.[1] ?? ''
const config: InlineConfig = {
  configLoader: 'native',
  server: { proxy: { '/mesh': { target: `http://127.0.0.1:${peerPort}`, ws: true } } },
  plugins: [
    {
      name: 'app-server',
      configureServer: vite => void vite.middlewares.use(app),
      configurePreviewServer: vite => void vite.middlewares.use(app)
    }
  ]
}
const vite = process.argv.includes('--preview')
  ? await preview(config)
  : await (await createServer(config)).listen()
vite.printUrls()
