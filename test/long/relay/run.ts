/** `npm run long -- relay [crowd] [mesh] [proxies]`: see `../README.md`. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { RunningProgram } from '../../setup/processes/program-process.ts'
import { projectFolder } from '../../setup/project.ts'
import { crowd } from '../../setup/relay/relay-crowd.ts'
import { mesh } from './mesh.ts'
import { proxies } from './proxies.ts'

const parts = new Map(Object.entries({ crowd, mesh, proxies }))
const chosen = process.argv.slice(2)

for (const name of chosen.length > 0 ? chosen : parts.keys()) {
  const part = parts.get(name) ?? assert.fail(`there is no part ${name}`)
  // All peers come from one address here.
  const limits =
    name === 'crowd' ? ['--address-connections-max', '1000', '--address-topics-max', '200'] : []
  const relay = new RunningProgram(
    ['relay', '--port', '0', '--no-mailboxes', ...limits],
    join(projectFolder, 'dist/cli/main.js'),
    { isTied: true }
  )
  try {
    await part(String((await relay.event(({ event }) => event === 'ready'))['url']))
  } finally {
    await relay.stop()
  }
}
