/**
 * On macOS a commit also flushes the drive's cache. These tests only pretend to run there, so they
 * show that a write depends on the flush, and not what a drive does with it.
 */
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { expect, onTestFinished, test, vi } from 'vitest'
import { filesystemStorage } from '../../../src/adapters/filesystem/filesystem-storage.ts'
import { put } from '../../../src/conformance/storage-tools.ts'
import type { Storage } from '../../../src/dynamo/ports/storage.ts'
import { temporaryFolder } from '../../setup/peers.ts'

async function storageOn(platform: NodeJS.Platform): Promise<Storage> {
  const storage = filesystemStorage(await temporaryFolder())
  await storage.open()
  const spy = vi.spyOn(process, 'platform', 'get').mockReturnValue(platform)
  const flush = vi.spyOn(fs, 'fsync')
  syncBuiltinESMExports()
  onTestFinished(() => {
    spy.mockRestore()
    flush.mockRestore()
    syncBuiltinESMExports()
    return storage.close()
  })
  return storage
}

test.each([
  ['darwin', 1],
  ['linux', 0]
] as const)('on %s, the writes of one commit share %i further flush', async (platform, flushes) => {
  const storage = await storageOn(platform)
  await Promise.all([storage.write([put('a', '1')]), storage.write([put('b', '2')])])
  expect(fs.fsync).toHaveBeenCalledTimes(flushes)
})

test('on macOS, a write whose flush fails is not acknowledged', async () => {
  const storage = await storageOn('darwin')
  vi.mocked(fs.fsync).mockImplementationOnce((_, done) =>
    done(Object.assign(new Error('i/o error'), { code: 'EIO' }))
  )
  await expect(storage.write([put('a', '1')])).rejects.toMatchObject({
    code: 'ERR_IO',
    outcome: 'indeterminate'
  })
})
