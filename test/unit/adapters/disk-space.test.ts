/** The space of a file system, from what `statfs` answers. */
import { expect, test } from 'vitest'
import { spaceOf } from '../../../src/adapters/filesystem/disk-space.ts'

test('blocks are counted in the size of a fragment where Node.js gives it, as virtiofs needs', () => {
  expect(spaceOf({ bavail: 10, blocks: 100, bsize: 1_048_576, frsize: 4096 })).toEqual({
    freeBytes: 40_960,
    sizeBytes: 409_600
  })
  expect(spaceOf({ bavail: 10, blocks: 100, bsize: 512 })).toEqual({
    freeBytes: 5120,
    sizeBytes: 51_200
  })
})
