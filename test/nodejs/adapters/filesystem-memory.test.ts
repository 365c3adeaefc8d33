/** The memory of a process does not grow with what its storage has written and read. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { temporaryFolder } from '../../setup/peers.ts'

test.runIf(process.platform === 'linux')(
  'a small host keeps less than half of 300 MB in memory, and maps less than half',
  async () => {
    const folder = await temporaryFolder()
    const script = fileURLToPath(new URL('memory-user.ts', import.meta.url))
    const smallHeap = ['--max-semi-space-size=8', '--max-old-space-size=256']
    const { stdout } = await promisify(execFile)(process.execPath, [...smallHeap, script, folder])
    const { rows, ownMb, mappedMb } = JSON.parse(stdout) as Record<string, number>
    expect(rows).toBe(15_000)
    expect(ownMb).toBeLessThan(150)
    expect(mappedMb).toBeLessThan(150)
  },
  180_000
)
