/**
 * `npm run long -- workerd`: a client inside Cloudflare's runtime writes, reads and sends an
 * action. It installs workerd from the npm registry into a temporary folder, and uses loopback only.
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { build } from 'vite'
import { z } from 'zod'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { actionGrants, serveActions } from '../../../src/entry/actions.ts'
import { authorityOf, createKey, createPeer, issueTicket } from '../../../src/entry/nodejs.ts'
import { folderUntilExit } from '../../setup/folders.ts'
import { projectFolder } from '../../setup/project.ts'
import { succeed } from './commands.ts'

const folder = folderUntilExit('workerd')
writeFileSync(
  join(folder, 'package.json'),
  '{ "private": true, "allowScripts": { "workerd": true } }'
)
await succeed(folder, ['npm', 'install', '--prefer-offline', '--no-audit', '--no-fund', 'workerd'])

const [cluster, key] = ['shop', createKey()]
await using server = await createPeer({
  cluster,
  authority: authorityOf(key),
  ticket: ({ peerId }) => issueTicket(key, { cluster, peerId, role: 'operator' }),
  storage: join(folder, 'server'),
  listen: ['/ip4/127.0.0.1/tcp/0/ws']
})
serveActions(server, { greet: { input: z.string(), decide: name => name, apply() {} } })
const [port = 0, ticketPort = 0] = await freePorts('127.0.0.1', 2)
const tickets = createServer(({ url = '' }, response) => {
  const peerId = url.slice(1)
  const grants = [{ prefix: 'notes', read: true, write: true }, ...actionGrants('ada', peerId)]
  response.end(issueTicket(key, { cluster, peerId, grants }))
}).listen(ticketPort, '127.0.0.1')

const options = { cluster, authority: authorityOf(key), join: server.status().addresses }
writeFileSync(
  join(folder, 'source.js'),
  `import { createPeer } from ${JSON.stringify(join(projectFolder, 'src/entry/browser.ts'))}
  import { actionsOf } from ${JSON.stringify(join(projectFolder, 'src/entry/actions.ts'))}
  export default {
    async fetch(request) {
      const ticket = async ({ peerId }) => (await fetch('http://127.0.0.1:${ticketPort}/' + peerId)).text()
      const peer = await createPeer({ ...${JSON.stringify(options)}, storage: 'memory', ticket })
      const { durable } = await peer.put(['notes', await request.text()], null, 'from a worker')
      const { entries } = await peer.range('notes')
      const actions = actionsOf(peer, 'ada')
      const { refusal } = await actions.answer(await actions.send('greet', 7))
      await peer.stop()
      return Response.json([durable, entries.map(each => each.itemText), refusal.code])
    }
  }`
)
await build({
  configFile: false,
  logLevel: 'error',
  root: folder,
  build: {
    rolldownOptions: {
      input: join(folder, 'source.js'),
      preserveEntrySignatures: 'strict',
      output: { entryFileNames: 'worker.js', codeSplitting: false }
    },
    modulePreload: false,
    minify: false
  }
})
writeFileSync(
  join(folder, 'config.capnp'),
  `using Workerd = import "/workerd/workerd.capnp";
  const config :Workerd.Config = (
    services = [
      (name = "main", worker = (modules = [(name = "worker.js", esModule = embed "dist/worker.js")], compatibilityDate = "2026-06-01")),
      (name = "internet", network = (allow = ["127.0.0.1/32"]))
    ],
    sockets = [(name = "http", address = "127.0.0.1:${port}", http = (), service = "main")]
  );`
)
const workerd = spawn(join(folder, 'node_modules/.bin/workerd'), ['serve', 'config.capnp'], {
  cwd: folder,
  stdio: 'inherit'
})
try {
  const ask = async (body: string): Promise<unknown> => {
    for (; workerd.exitCode === null; await pause(100)) {
      const response = await fetch(`http://127.0.0.1:${port}/`, { method: 'POST', body }).catch(
        () => undefined
      )
      if (response !== undefined) return response.json()
    }
    throw new Error('workerd has ended')
  }
  assert.deepEqual(await ask('a'), [true, ['a'], 'input'])
  // The next request has a peer of its own, in the same isolate.
  assert.deepEqual(await ask('b'), [true, ['a', 'b'], 'input'])
  assert.deepEqual((await server.get(['notes', 'b'])).texts, ['from a worker'])
  console.log('A client inside workerd has written, read and sent an action, in two requests.')
} finally {
  workerd.kill()
  tickets.close()
}
