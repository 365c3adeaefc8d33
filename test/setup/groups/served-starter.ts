/** Builds the starter for browsers alone against the built package, and serves it on loopback. */
import { cpSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { folderUntilExit } from '../folders.ts'
import { Shell } from '../followed-page.ts'
import { linkPackages } from '../linked-app.ts'
import { poll } from '../poll.ts'
import { projectFolder } from '../project.ts'

export async function starterFor(
  relayUrl: string
): Promise<AsyncDisposable & { readonly url: string }> {
  const app = folderUntilExit('starter')
  cpSync(join(projectFolder, 'web/starter-p2p'), app, { recursive: true })
  renameSync(join(app, 'tsconfig.json.template'), join(app, 'tsconfig.json'))
  linkPackages(app)
  const [port = 0] = await freePorts('127.0.0.1', 1)
  const vite = join(projectFolder, 'node_modules/.bin/vite')
  await new Shell(app, `${vite} build`, { VITE_RELAY: relayUrl }).succeeds()
  const server = new Shell(app, `exec ${vite} preview --host 127.0.0.1 --port ${port}`)
  await poll('the page is served', () => server.hasPrinted(String(port)))
  return { url: `http://localhost:${port}/`, [Symbol.asyncDispose]: () => server.stop() }
}
