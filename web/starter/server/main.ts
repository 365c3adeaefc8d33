/** Runs the app on one port. `npm run dev` adds the flag `--dev`, and `npm start` does not. */
import { createServer } from 'node:http'
import express from 'express'
import { startApp } from './app.ts'
import { builtPage } from './built-page.ts'
import { host, isDevelopment, origin, port, proxies } from './settings.ts'

const app = await startApp()
const site = express().set('trust proxy', proxies)
// The proxy must be the one that closes an idle connection, or it may send a request into it.
const server = createServer({ keepAliveTimeout: 620_000 }, site)
app.mesh.attach(server)
site.use((request, response, next) => app.routes(request, response, next))
if (isDevelopment) site.use(await (await import('./dev.ts')).livePage(server, app))
else site.use(await builtPage(app.mesh))

server.listen(port, host, () => console.log(`Open ${origin}`))
server.on('error', ({ message }) => {
  console.error(`${message}. Stop what uses the port, or set the variable PORT or HOST.`)
  stop(1)
})

/** Lets running actions end. The stop fails, and logs why, if the backup lacks something. */
const stop = (code: number) =>
  void app.mesh.stop().then(
    () => process.exit(code),
    () => process.exit(1)
  )
for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => stop(0))
// The store stops by itself if its folder goes. The supervisor then starts the app again.
app.mesh.peer.stopped().subscribe(reason => reason && stop(1))
