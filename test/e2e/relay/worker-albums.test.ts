/** The albums in real workerd: the suite that they share with Node.js, and what only a Worker has. */
import { expect, onTestFailed, onTestFinished, test } from 'vitest'
import { AlbumMember, newPhoto } from '../../setup/relay/album-member.ts'
import {
  albumRules,
  type AlbumHostOptions,
  type AlbumRelay
} from '../../setup/relay/album-suite.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { samplesOf } from '../../setup/scrape.ts'
import { until } from '../../setup/until.ts'
import type { ProbedOptions } from '../../setup/workerd/probed-worker.ts'
import { workerdRelay, type WorkerdRelay } from '../../setup/workerd/workerd-relay.ts'

const dayMs = 86_400_000

async function worker(options: ProbedOptions, folder?: string): Promise<WorkerdRelay> {
  const relay = await workerdRelay(folder ?? (await temporaryFolder()), options)
  onTestFinished(relay.kill)
  onTestFailed(() => console.log(relay.log()))
  return relay
}

async function start(given: AlbumHostOptions = {}): Promise<AlbumRelay> {
  const folder = await temporaryFolder()
  let [options, skippedMs] = [given, 0]
  const open = async (): Promise<WorkerdRelay> => {
    const { files = {}, ...rest } = options
    const limits = { idleDaysMax: 180, ...rest.limits }
    const opened = await worker({ ...rest, limits, files: files && { limits: files } }, folder)
    await opened.probe(`skip/${skippedMs}`)
    return opened
  }
  let relay = await open()
  return {
    get url() {
      return relay.url
    },
    restart: async (next = options) => {
      options = next
      await relay.kill()
      relay = await open()
    },
    passDays: async (days, ...members) => {
      skippedMs += days * dayMs
      await relay.probe(`skip/${days * dayMs}`)
      for (const { id } of members)
        for (const alarm of ['alarm', 'album-alarm']) await relay.probe(`${alarm}/${id}`)
    },
    storedBytes: async () =>
      samplesOf(await (await fetch(`${relay.url}/metrics`)).text())['relay_file_stored_bytes'],
    log: () => relay.log()
  }
}

albumRules(start)

test('A stranger writes no row, and a visit to a sleeping album reads a few.', async () => {
  const relay = await worker({ files: true })
  const [ada, photo] = [new AlbumMember(relay.url), newPhoto()]
  await Promise.all([ada.state(), ada.stored(), ada.reads(photo), ada.part(photo, 0, 1)])
  expect(await relay.probe()).toMatchObject({ rowsWritten: 0 })
  await ada.join()
  for (let files = 0; files < 20; files++) await ada.upload(newPhoto())
  const before = await relay.probe(`hibernate/RELAY_ALBUMS/${ada.id}`)
  await ada.state()
  const after = await relay.probe()
  expect(after).toMatchObject({
    timers: 0,
    wakes: before.wakes + 1,
    rowsWritten: before.rowsWritten
  })
  expect(after.rowsRead - before.rowsRead).toBeLessThan(10)
})

test('An album can sleep again once the reader of a download has left.', async () => {
  const relay = await worker({ files: true })
  const [ada, photo] = [await new AlbumMember(relay.url).join(), newPhoto(12 * 2 ** 20)]
  await ada.upload(photo)
  await (await ada.fetch(`/${photo.name}`)).body?.cancel()
  await until(async () => (await relay.probe()).timers === 0)
  expect(await ada.reads(photo, 11 * 2 ** 20)).toBe(true)
})

test("Files leave half of an address's daily requests to its appends.", async () => {
  const relay = await worker({ files: true, limits: { addressDailyRequestsMax: 60 } })
  const ada = await new AlbumMember(relay.url).join()
  expect(await ada.upload(newPhoto(), 1)).toMatchObject({ reason: 'addressDailyRequestsMax' })
  await ada.join()
})
