/**
 * `npm run long -- json-lines [--entries COUNT]`: imports entries into an app in this process, and
 * exports them. One import is killed halfway, and repeated. Prints the time and the peak memory of
 * each command, and fails unless each export has all entries, with their counts.
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createReadStream, createWriteStream } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { parseArgs } from 'node:util'
import { startServer } from '../../../src/entry/server.ts'
import { newFolder } from '../../setup/folders.ts'
import { projectFolder } from '../../setup/project.ts'

const { values } = parseArgs({ options: { entries: { type: 'string', default: '100000' } } })
const entries = Number(values.entries)
const folder = newFolder('json-lines')
const model = `import { counter, flag, record, text } from 'dynamesh'
const task = record({ title: text(), done: flag(), likes: counter() })
export const collections = { tasks: { of: task } }`
const tellUsage = `data:text/javascript,process.on('exit', () => process.stderr.write(JSON.stringify(process.resourceUsage())))`
const taskOf = (id: number) => ({ title: `Task number ${id}`, done: id % 2 === 0, likes: id % 7 })

function* rows(count: number): Iterable<string> {
  for (let id = 0; id < count; id++) yield `${JSON.stringify({ id, ...taskOf(id) })}\n`
}

function start(words: readonly string[]) {
  const program = ['--import', tellUsage, join(projectFolder, 'dist/cli/main.js')]
  return spawn(process.execPath, [...program, ...words, '--model', 'model.mjs', '--data', 'data'], {
    cwd: folder
  })
}

async function measure(...words: readonly string[]): Promise<void> {
  const [beganMs, before, child] = [performance.now(), process.cpuUsage(), start(words)]
  const [said, usage] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'close')
  ])
  assert.equal(child.exitCode, 0, usage)
  const seconds = ((performance.now() - beganMs) / 1000).toFixed(1)
  const { maxRSS, userCPUTime, systemCPUTime } = JSON.parse(usage) as NodeJS.ResourceUsage
  const { user, system } = process.cpuUsage(before)
  const cpu = [userCPUTime + systemCPUTime, user + system].map(us => (us / 1e6).toFixed(1))
  console.log(
    `${seconds} s, CPU ${cpu.join(' s and in the app ')} s, ${Math.round(maxRSS / 1024)} MB: ${said.trim()}`
  )
}

async function check(file: string, count: number): Promise<void> {
  let lines = 0
  for await (const line of createInterface(createReadStream(join(folder, file)))) {
    const { id, value } = JSON.parse(line) as { id: string; value: unknown }
    assert.deepEqual(value, taskOf(Number(id)))
    lines++
  }
  assert.equal(lines, count)
}

const logger = { debug() {}, info() {}, warn() {} }
const data = join(folder, 'data')
const mesh = await startServer({ cluster: 'tasks', data, login: () => undefined, peer: { logger } })
try {
  const few = 10_000
  await writeFile(join(folder, 'model.mjs'), model)
  await pipeline(rows(few), createWriteStream(join(folder, 'few')))
  await pipeline(rows(entries), createWriteStream(join(folder, 'all')))

  console.log(`${few} entries, after an import that was killed`)
  const killed = start(['import', 'few', '--list', 'tasks:few'])
  const isKilled = new AbortController()
  const kill = (): void => void (mesh.peer.status().keys > few / 2 && killed.kill('SIGKILL'))
  mesh.peer.addEventListener('key:changed', kill, { signal: isKilled.signal })
  await once(killed, 'close')
  isKilled.abort()
  assert.equal(killed.signalCode, 'SIGKILL')
  await measure('import', 'few', '--list', 'tasks:few')
  await measure('export', 'few.jsonl', '--list', 'tasks:few')
  await check('few.jsonl', few)

  console.log(`${entries} entries`)
  await measure('import', 'all', '--list', 'tasks')
  await measure('export', 'all.jsonl', '--list', 'tasks')
  await check('all.jsonl', entries)
  console.log(`the app: ${Math.round(process.resourceUsage().maxRSS / 1024)} MB`)
} finally {
  await mesh.stop()
  await rm(folder, { recursive: true })
}
