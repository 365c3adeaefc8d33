/** `npm run long -- full-disk` plays the same story on disks that are really full. */
import { test } from 'vitest'
import { playFullServer } from '../../../long/full-disk/story.ts'
import { temporaryFolder } from '../../../setup/peers.ts'
import { long } from '../../../setup/sample.ts'

const play = async (options: object): Promise<void> =>
  playFullServer({
    serverFolder: await temporaryFolder(),
    devicesFolder: await temporaryFolder(),
    options
  })

test('a full server lets users log in, read and delete, and keeps a removed user out', () =>
  play({ storageBytesMax: 200_000 }))

test('so does a server that has as many keys as it may', long, () => play({ keysMax: 128 }))
