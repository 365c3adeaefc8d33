/**
 * `npm run bench -- start [--rounds 15] [--beside ../other/dist/cli/main.js]`: how long
 * `dynamesh --version` and a `dynamesh get` from a running peer take, as whole processes. The limit
 * is an empty Node.js. `--beside` adds another build. Run `npm run build` first.
 */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { newFolder } from '../setup/folders.ts'
import { median } from '../setup/table.ts'

const { values } = parseArgs({
  options: { rounds: { type: 'string', default: '15' }, beside: { type: 'string' } }
})
const folder = newFolder('start')
const ends: (() => Promise<unknown>)[] = [() => rm(folder, { recursive: true, force: true })]

interface Contender {
  readonly name: string
  readonly words: readonly string[]
  readonly timesMs: number[]
}

/** Starts a peer of this build with one key. */
async function commandsOf(build: string, program: string): Promise<readonly Contender[]> {
  const data = ['--data', join(folder, build)]
  const peer = spawn(process.execPath, [
    program,
    'start',
    '--cluster',
    'start',
    '--port',
    '0',
    '--ws-port',
    '0',
    '--json',
    ...data
  ])
  const exited = once(peer, 'exit')
  ends.push(() => {
    peer.kill('SIGKILL')
    return exited
  })
  for await (const line of createInterface({ input: peer.stdout }))
    if (line.includes('"ready"')) break
  execFileSync(process.execPath, [program, 'put', 'key', '--value', 'value', ...data], {
    stdio: 'pipe'
  })
  return [
    { name: `--version, ${build}`, words: [program, '--version'], timesMs: [] },
    { name: `get, ${build}`, words: [program, 'get', 'key', ...data], timesMs: [] }
  ]
}

const medianMs = ({ timesMs }: Contender): number => median(timesMs)

try {
  const empty: Contender = { name: 'empty Node.js', words: ['-e', '0'], timesMs: [] }
  const contenders = [
    empty,
    ...(await commandsOf(
      'this build',
      fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url))
    )),
    ...(values.beside === undefined ? [] : await commandsOf('other build', values.beside))
  ]
  for (let round = 0; round < Number(values.rounds); round++) {
    for (const { words, timesMs } of contenders) {
      const startMs = performance.now()
      execFileSync(process.execPath, words, { stdio: 'pipe' })
      timesMs.push(performance.now() - startMs)
    }
  }
  console.table(
    contenders.map(each => ({
      '': each.name,
      ms: Math.round(medianMs(each)),
      'to the limit': Number((medianMs(each) / medianMs(empty)).toFixed(2))
    }))
  )
} finally {
  for (const end of ends.reverse()) await end()
}
