/**
 * A server with many keys: its start after a kill, and its disk after every second key is deleted.
 *
 *     npm run bench -- large-store [--keys 1000000] [--value 1000]
 */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { createPeer, type Peer } from '../../src/entry/nodejs.ts'
import { newFolder } from '../setup/folders.ts'

const { values: options } = parseArgs({
  options: {
    keys: { type: 'string', default: '1000000' },
    value: { type: 'string', default: '1000' },
    /** For the process that this one starts. */
    fill: { type: 'string' }
  }
})
const keys = Number(options.keys)
const folder = options.fill ?? newFolder('bench')
/** The folder counts as settled when it has not shrunk for so long. */
const settledMs = 30_000

const open = (): Promise<Peer> =>
  createPeer({ cluster: 'bench', storage: folder, listen: [], timeoutMs: 60_000 })

async function forEach(count: number, call: (number: number) => Promise<unknown>): Promise<void> {
  let next = 0
  const work = async (): Promise<void> => {
    while (next < count) await call(next++)
  }
  await Promise.all(Array.from({ length: 256 }, work))
}

function folderMb(): number {
  const sizes = readdirSync(folder, { recursive: true, encoding: 'utf8' }).map(
    name => statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0
  )
  return Math.round(sizes.reduce((sum, size) => sum + size, 0) / 1e6)
}

async function fillAndDie(): Promise<void> {
  const peer = await open()
  const value = new Uint8Array(Number(options.value)).fill(7)
  await forEach(keys, number => peer.put(`key:${number}`, null, value))
  process.kill(process.pid, 'SIGKILL')
}

async function measure(): Promise<void> {
  const flags = ['--keys', options.keys, '--value', options.value, '--fill', folder]
  await once(fork(import.meta.filename, flags), 'exit')
  const [sinceMs, cpuBefore] = [performance.now(), process.cpuUsage()]
  const peer = await open()
  const { values } = await peer.get(`key:${keys - 1}`)
  if (values.length !== 1) throw new Error('The last key is missing.')
  await peer.put('one more', null, 'value')
  const { user, system } = process.cpuUsage(cpuBefore)
  const [ms, cpuMs] = [performance.now() - sinceMs, (user + system) / 1000].map(Math.round)
  console.log(`first get and put after a kill: ${ms} ms, with ${cpuMs} ms of CPU time`)
  const report = (when: string): void => {
    const rowsMb = Math.round(peer.status().storage.bytes / 1e6)
    console.log(`${when}: ${folderMb()} MB on disk, for ${rowsMb} MB of rows`)
  }
  report(`with ${keys} keys`)
  await forEach(keys / 2, number => peer.update(`key:${2 * number}`, () => undefined))
  report('when half are deleted')
  const deletedAtMs = performance.now()
  let least = { mb: folderMb(), atMs: deletedAtMs }
  for (; performance.now() - least.atMs < settledMs; await pause(1000))
    if (folderMb() < least.mb) least = { mb: folderMb(), atMs: performance.now() }
  report(`${Math.round((least.atMs - deletedAtMs) / 1000)} s later`)
  await peer.stop()
}

if (options.fill === undefined)
  await measure().finally(() => rmSync(folder, { recursive: true, force: true }))
else await fillAndDie()
