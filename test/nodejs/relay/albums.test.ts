/** The albums' shared suite on Node.js. `test/e2e/relay/worker-albums.test.ts` runs it in workerd. */
import { readdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { startRelay, type Relay } from '../../../src/entry/relay.ts'
import { AlbumMember, newPhoto } from '../../setup/relay/album-member.ts'
import {
  albumRules,
  type AlbumHostOptions,
  type AlbumRelay
} from '../../setup/relay/album-suite.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { sampleOf, testRelay } from '../../setup/relay/relay-fixtures.ts'
import { until } from '../../setup/until.ts'

const dayMs = 86_400_000

async function start(given: AlbumHostOptions = {}): Promise<AlbumRelay> {
  const storage = await temporaryFolder()
  const now = Date.now.bind(Date)
  let [options, skippedMs, log] = [given, 0, '']
  const date = vi.spyOn(Date, 'now').mockImplementation(() => now() + skippedMs)
  onTestFinished(() => date.mockRestore())
  const open = (): Promise<Relay> => {
    const { files = {}, admitsByCookie = false, ...rest } = options
    return testRelay({
      ...rest,
      onWarning: message => (log += message),
      mailboxes: {
        storage,
        // This relay counts any change of the date as one day.
        limits: { idleDaysMax: 4 },
        files: files && { limits: files },
        admit: admitsByCookie
          ? ({ action, headers }) => String(headers.cookie).includes(action)
          : undefined
      }
    })
  }
  let relay = await open()
  const restart = async (next = options): Promise<void> => {
    options = next
    await relay.stop()
    relay = await open()
  }
  return {
    get url() {
      return relay.url
    },
    restart,
    // A start begins the maintenance, and a stop waits for the changes under way.
    passDays: async (days, ...members) => {
      skippedMs += days * dayMs
      await restart()
      await Promise.all(members.map(member => member.state()))
    },
    storedBytes: async () => {
      // The albums are listed with the first request.
      await new AlbumMember(relay.url).state()
      return sampleOf(relay, 'file_stored_bytes')
    },
    log: () => log
  }
}

albumRules(start)

describe('a folder', () => {
  async function filledFolder() {
    const storage = await temporaryFolder()
    const relay = await testRelay({ mailboxes: { storage, files: true } })
    const ada = await new AlbumMember(relay.url).join()
    const photos = [newPhoto(), newPhoto(), newPhoto(2 ** 21)] as const
    for (const photo of photos) await ada.upload(photo)
    const data = join(storage, 'files/data', ada.id)
    const chunks = (await readdir(data)).sort().map(name => join(data, name))
    return { relay, ada, photos, chunks }
  }

  test('that has lost or altered files says so, and takes them again', async () => {
    const { relay, ada, photos, chunks } = await filledFolder()
    await writeFile(String(chunks[0]), newPhoto().bytes)
    await rm(String(chunks[1]))
    expect(await ada.reads(photos[0])).toBe(false)
    expect(await ada.needs(photos)).toMatchObject({ missing: [photos[0].name, photos[1].name] })
    expect(sampleOf(relay, 'files_total{event="lost"}')).toBe(2)
    for (const photo of photos) await ada.upload(photo)
    for (const photo of photos) expect(await ada.reads(photo)).toBe(true)
  })

  test('cuts off the download of a file whose later chunk is damaged', async () => {
    const { relay, ada, photos, chunks } = await filledFolder()
    await writeFile(String(chunks.at(-1)), newPhoto(2 ** 20).bytes)
    await expect(ada.reads(photos[2])).rejects.toThrow('terminated')
    expect(await ada.reads(photos[2])).toBe(false)
    await until(() => sampleOf(relay, 'file_held_bytes') === 0)
  })

  test('frees the memory of a download whose reader has left', async () => {
    const { relay, ada } = await filledFolder()
    const photo = newPhoto(12 * 2 ** 20)
    await ada.upload(photo)
    await (await ada.fetch(`/${photo.name}`)).body?.cancel()
    await until(() => sampleOf(relay, 'file_held_bytes') === 0)
    expect(await ada.reads(photo)).toBe(true)
  })
})

test('The option files refuses a misplaced or impossible limit.', async () => {
  const storage = await temporaryFolder()
  for (const files of ['yes', { graceDays: 3 }, { limits: { graceDays: 0 } }])
    await expect(
      startRelay({ port: 0, mailboxes: { storage, files: files as never } })
    ).rejects.toMatchObject({ code: 'ERR_OPTIONS' })
})
