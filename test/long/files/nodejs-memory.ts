/** A device under Node.js sends a large file and gets it, in a process of its own, and prints its memory. */
import assert from 'node:assert/strict'
import { openAsBlob, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { openFiles } from '../../../src/entry/nodejs-files.ts'
import { pollEvery } from '../../setup/poll.ts'

const [url = '', folder = '', large = ''] = process.argv.slice(2)
const files = await openFiles({ storage: join(folder, 'script'), url, user: 'ada' })
const beforeMb = process.memoryUsage.rss() / 1e6
const file = await files.add('board:3', await openAsBlob(large))
await pollEvery(100, 'the upload', async () => files.uploads().snapshot().unsent.length === 0)
await files.discard(file)
assert.equal((await files.get(file)).size, file.size)
await files.close()
// `maxRSS` would begin with the size of the parent, because Linux keeps it through `exec`.
const mostMb = Number(/VmHWM:\s+(\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))?.[1]) / 1000
console.log(
  `MB of a device under Node.js: ${Math.round(beforeMb)} before, ${Math.round(mostMb)} at most`
)
assert(mostMb < beforeMb + 250, 'the device holds half the file')
