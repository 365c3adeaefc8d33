/**
 * The migration of a folder in a process of its own: killed again and again, with a second opener,
 * and at ten times the size.
 */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { filesystemStorage } from '../../../../src/entry/nodejs.ts'
import { clusterName, filled, readFixture, withMany } from '../../../setup/first-format/fixture.ts'
import { errorOf, startPeer, temporaryFolder } from '../../../setup/peers.ts'
import { long } from '../../../setup/sample.ts'

interface Line {
  readonly percent?: number
  readonly heapBytesMax?: number
}

const fixture = readFixture()
const script = fileURLToPath(new URL('migrating-peer.ts', import.meta.url))

async function folderWith(entries: number): Promise<string> {
  const folder = await temporaryFolder()
  await filled(filesystemStorage(folder), withMany(fixture, entries))
  return folder
}

/**
 * Runs a peer until it ends, or kills it at the first line that `isLast` accepts. Returns the last
 * line.
 */
async function run(
  folder: string,
  isLast: (line: Line, child: ChildProcess) => Promise<boolean> | boolean = () => false
): Promise<Line> {
  const child = spawn(process.execPath, ['--expose-gc', script, folder], {
    stdio: ['ignore', 'pipe', 'inherit']
  })
  const ended = once(child, 'exit')
  let line: Line = {}
  try {
    for await (const text of createInterface({ input: child.stdout })) {
      line = JSON.parse(text) as Line
      if (await isLast(line, child)) break
    }
  } finally {
    child.kill('SIGKILL')
    await ended
  }
  return line
}

async function expectWhole(folder: string, entries: number): Promise<void> {
  const peer = await startPeer({ cluster: clusterName, storage: folder })
  expect(peer.peerId).toBe(fixture.single.peerId)
  expect((await peer.get(['large', '1'])).values.map(value => value.length)).toEqual([
    600_000, 600_000
  ])
  for (const prefix of ['many:', Uint8Array.of(0xff, 0, 4, ...Buffer.from('many'))]) {
    let found = 0
    for await (const { siblings, bytes } of peer.keys({ prefix }))
      if (siblings === 1 && bytes === '["old"]'.length) found += 1
    expect(found).toBe(entries)
  }
}

test(
  'a peer that is killed while it replaces its rows loses nothing, and had kept a second opener out',
  long,
  async () => {
    const folder = await folderWith(1500)
    let refusal: unknown
    const isLast = async ({ percent = 0 }: Line, child: ChildProcess): Promise<boolean> => {
      if (percent < 60) return false
      // It must not end while the second opener tries.
      child.kill('SIGSTOP')
      refusal = await errorOf(() => startPeer({ cluster: clusterName, storage: folder }))
      return true
    }
    await run(folder, isLast)
    expect(refusal).toMatchObject({ code: 'ERR_STORE_LOCKED' })
    await expectWhole(folder, 1500)
  }
)

test(
  'a peer that is killed at each step of its progress loses nothing',
  { ...long, timeout: 900_000 },
  async () => {
    for (let step = 0; step < 100; step += 10) {
      const folder = await folderWith(2500)
      for (const last of [step, 90 - step]) await run(folder, ({ percent = 0 }) => percent >= last)
      await expectWhole(folder, 2500)
    }
  }
)

test(
  'ten times the keys take less than twice the memory',
  { ...long, timeout: 900_000 },
  async () => {
    const few = await run(await folderWith(10_000))
    const folder = await folderWith(100_000)
    expect((await run(folder)).heapBytesMax).toBeLessThan(2 * (few.heapBytesMax ?? 0))
    await expectWhole(folder, 100_000)
  }
)
