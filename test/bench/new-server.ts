/**
 * Keys a second that a new server gets from an idle one, beside a restore of the same keys from a
 * backup.
 *
 *     npm run bench -- new-server [--keys 100000] [--value 100] [--rounds 5]
 *
 * Each server is a process of its own with a folder of its own. The new one's time includes its
 * start and its first connection.
 */
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { createReadStream } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { createPeer, type Peer } from '../../src/entry/nodejs.ts'
import { newFolder } from '../setup/folders.ts'
import { median } from '../setup/table.ts'

const { values: options } = parseArgs({
  options: {
    keys: { type: 'string', default: '100000' },
    value: { type: 'string', default: '100' },
    rounds: { type: 'string', default: '5' },
    /** The following are for the processes that this one starts. */
    storage: { type: 'string' },
    backup: { type: 'string' },
    join: { type: 'string' }
  }
})
const keys = Number(options.keys)

if (options.storage === undefined) await compare()
else await serve(options.storage)

async function compare(): Promise<void> {
  const folder = newFolder('bench')
  try {
    const backup = join(folder, 'backup')
    await writeBackup(backup)
    console.log('keys a second   restore   new server   ratio')
    const ratios: number[] = []
    for (let round = 1; round <= Number(options.rounds); round++) {
      const first = await start('--storage', join(folder, `first${round}`), '--backup', backup)
      const second = await start(
        '--storage',
        join(folder, `second${round}`),
        '--join',
        first.address
      )
      for (const { child } of [first, second]) if (child.kill('SIGKILL')) await once(child, 'exit')
      ratios.push(second.rate / first.rate)
      const cells = [
        first.rate.toFixed(0).padStart(9),
        second.rate.toFixed(0).padStart(12),
        ratios.at(-1)?.toFixed(2).padStart(7)
      ]
      console.log(`round ${round}`.padEnd(13), ...cells)
    }
    console.log('median'.padEnd(36), median(ratios).toFixed(2).padStart(7))
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}

async function writeBackup(file: string): Promise<void> {
  const peer = await createPeer({ cluster: 'bench', storage: 'memory', listen: [] })
  const value = new Uint8Array(Number(options.value)).fill(7)
  let next = 0
  const write = async (): Promise<void> => {
    while (next < keys) await peer.put(`key:${next++}`, null, value)
  }
  await Promise.all(Array.from({ length: 64 }, write))
  await writeFile(file, peer.export())
  await peer.stop()
}

interface Filled {
  readonly address: string
  readonly rate: number
}

async function start(
  ...flags: readonly string[]
): Promise<Filled & { readonly child: ChildProcess }> {
  const child = fork(fileURLToPath(import.meta.url), ['--keys', options.keys, ...flags])
  const [filled] = (await once(child, 'message')) as [Filled]
  return { ...filled, child }
}

async function serve(storage: string): Promise<void> {
  process.once('disconnect', () => process.exit(0))
  const open = (addresses: readonly string[]): Promise<Peer> =>
    createPeer({ cluster: 'bench', storage, listen: ['/ip4/127.0.0.1/tcp/0'], join: addresses })
  let sinceMs = performance.now()
  const peer = await open(options.join === undefined ? [] : [options.join])
  if (options.backup !== undefined) {
    sinceMs = performance.now()
    await peer.import(createReadStream(options.backup))
  }
  while (peer.status().keys < keys) await pause(20)
  process.send?.({
    address: peer.status().addresses[0],
    rate: (keys / (performance.now() - sinceMs)) * 1000
  })
}
