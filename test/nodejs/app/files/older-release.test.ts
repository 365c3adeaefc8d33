/** Devices and handlers of 0.3.0 with new ones. */
import type { IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import type * as Server from '../../../../src/entry/files-server.ts'
import { nodejsListener } from '../../../../src/entry/http.ts'
import type * as Device from '../../../../src/entry/nodejs-files.ts'
import { entryOfRelease } from '../../../setup/release-sources.ts'
import { until } from '../../../setup/until.ts'
import { serveOn, stopBuckets, storages } from './buckets.ts'
import { areEqual, blobOf, code, sent, serve } from './file-server.ts'

afterAll(stopBuckets)

async function openOld(root: string, url: string, user: string): Promise<Device.Files> {
  const { openFiles } = await entryOfRelease<typeof Device>('30c5d839', 'nodejs-files')
  const headers = () => ({ 'x-user': user })
  const files = await openFiles({ storage: join(root, user), url, user, headers })
  onTestFinished(() => files.close())
  return files
}

test.each(storages)('an old device works with a new handler on %s', async kind => {
  const { root, url, state, handle, storage, open } = await serveOn(kind)
  const [old, bob, blob] = [await openOld(root, url, 'ada'), await open('bob'), blobOf(5_500_000)]
  const [ofOld, ofNew] = [await old.add('board', blob), await bob.add('board', blob)]
  await Promise.all([sent(old), sent(bob)])
  expect(await areEqual(await bob.get(ofOld), await old.get(ofNew))).toBe(true)

  state.away.add('ada')
  const late = await old.add('board', blobOf(10))
  await handle.delete(late)
  state.away.clear()
  await sent(old)
  expect(await storage.has(late.path)).toBe(false)
  await old.discard(late)
  await expect(old.get(late)).rejects.toMatchObject(code('ERR_NOT_FOUND'))
})

test('a new device works with an old handler, and its delete waits for the upgrade', async () => {
  const { root, state, pass, open, stored } = await serve()
  const old = await entryOfRelease<typeof Server>('30c5d839', 'files-server')
  const toOld = nodejsListener<IncomingMessage>(
    old.filesHandler<IncomingMessage>({
      storage: old.folderStorage(join(root, 'server')),
      login: () => ({ user: 'ada', grants: [{ prefix: 'board', read: true, write: true }] })
    })
  )
  state.before = toOld
  const [ada, bob, blob] = [await open('ada'), await open('bob'), blobOf(1_500_000)]
  const photo = await ada.add('board:1', blob)
  const moved = await ada.copy(photo, 'board:2')
  await sent(ada)
  expect(await areEqual(await bob.get(moved), blob)).toBe(true)
  await ada.delete(photo)
  expect((await until(() => ada.uploads().snapshot().error)).message).toContain('Upgrade it')
  state.before = pass
  await sent(ada)
  expect(stored()).toEqual([expect.stringContaining(moved.path)])

  // An old handler cannot say whether it has the delete.
  state.before = toOld
  await ada.add('board:1', blobOf(10))
  await sent(ada)
})

test('a device that is rolled back loses no unsent copy or delete', async () => {
  const { root, url, state, open, stored } = await serve()
  const first = await open('ada')
  const [photo, other] = [
    await first.add('board', blobOf(10)),
    await first.add('board', blobOf(10))
  ]
  await sent(first)
  await first.discard(photo)
  state.away.add('ada')
  const moved = await first.copy(photo, 'board:2')
  await Promise.all([first.delete(photo), first.delete(other)])
  await first.close()
  state.away.clear()
  const old = await openOld(root, url, 'ada')
  await until(() => old.uploads().snapshot().error)
  await expect(old.forget()).rejects.toMatchObject({ details: { files: 3 } })
  await old.close()
  await sent(await open('ada'))
  expect(stored()).toEqual([expect.stringContaining(moved.path)])
})
