/**
 * `npm run bench -- relay-files [--part-bytes 1048576] [--album-files 10000]`: the memory of one relay
 * on a folder, while 100 groups each upload 20 MB at once, and then download it. Another group appends
 * meanwhile. Last, one album gets many small files, and a new link takes them over. It needs Linux,
 * `npm run build`, and 2 GB of disk.
 */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { forEachConcurrently } from '../../src/store/support/semaphore.ts'
import { AlbumMember, newPhoto, type Photo } from '../setup/relay/album-member.ts'
import { folderUntilExit } from '../setup/folders.ts'
import { relayProcess } from '../setup/relay/mailbox-relay-process.ts'

const [uploads, fileBytes, residentMegabytesMax] = [100, 20e6, 300]
const { values } = parseArgs({
  options: {
    'part-bytes': { type: 'string', default: String(2 ** 20) },
    'album-files': { type: 'string', default: '10000' }
  }
})
const { program, url } = await relayProcess(['--mailboxes', folderUntilExit('files'), '--files'])
// The relay does not notice that all groups have the same bytes, and they fit into this process.
const photo = newPhoto(fileBytes)
let retries = 0

function peakMegabytes(): number {
  const status = readFileSync(`/proc/${program.child.pid}/status`, 'utf8')
  return Math.round((Number(/VmHWM:\s*(\d+)/.exec(status)?.[1]) * 1024) / 1e6)
}

/** `fetch` rejects with a TypeError when the connection breaks. A device then tries again. */
function unlessCutOff(error: unknown): undefined {
  if (!(error instanceof TypeError)) throw error
  return undefined
}

async function upload(member: AlbumMember, file: Photo): Promise<void> {
  for (; ; retries++) {
    const reply = await member.upload(file, Number(values['part-bytes'])).catch(unlessCutOff)
    if (reply?.isStored === true) return
    assert.equal(reply?.reason ?? 'busy', 'busy')
    await sleep(1000)
  }
}

/** As a device does, it goes on where the relay has cut it off. */
async function download(member: AlbumMember): Promise<void> {
  for (let offset = 0; ; retries++) {
    try {
      const response = await member.fetch(`/${photo.name}?from=${offset}`)
      assert([200, 503].includes(response.status))
      if (!response.ok) await response.text()
      else
        for await (const bytes of response.body ?? [])
          assert(photo.bytes.subarray(offset, (offset += bytes.length)).equals(bytes))
    } catch (error) {
      unlessCutOff(error)
    }
    if (offset === fileBytes) return
    await sleep(1000)
  }
}

/** Prints how long `work` takes, and how long the appends of another group take meanwhile. */
async function measure(label: string, work: () => Promise<unknown>): Promise<void> {
  const newWriter = (): AlbumMember => new AlbumMember(url, '198.51.100.1')
  let writer = newWriter()
  const appendsMs: number[] = []
  const startMs = performance.now()
  const state = { isDone: false }
  retries = 0
  const done = work().finally(() => (state.isDone = true))
  while (!state.isDone) {
    const sentMs = performance.now()
    // On a busy machine, the relay may close an idle connection just as it is used again.
    writer = (await writer.join().catch(unlessCutOff)) ?? newWriter()
    appendsMs.push(performance.now() - sentMs)
    await Promise.race([sleep(250), done])
  }
  await done
  const medianMs = appendsMs.sort((a, b) => a - b)[appendsMs.length >> 1] ?? 0
  const seconds = ((performance.now() - startMs) / 1000).toFixed(1)
  console.log(
    `${label}: ${seconds} s, ${retries} retries, median append ${Math.round(medianMs)} ms, peak ${peakMegabytes()} MB`
  )
}

try {
  const members: AlbumMember[] = []
  while (members.length < uploads)
    members.push(await new AlbumMember(url, `192.0.2.${members.length}`).join())
  await measure('idle', () => sleep(3000))
  await measure(`${uploads} uploads`, () => Promise.all(members.map(each => upload(each, photo))))
  await measure(`${uploads} downloads`, () => Promise.all(members.map(download)))
  const [old, next] = [await new AlbumMember(url).join(), await new AlbumMember(url).join()]
  const small = Array.from({ length: Number(values['album-files']) }, () => newPhoto())
  await measure(`${small.length} files in one album`, () =>
    forEachConcurrently(small, 4, file => upload(old, file))
  )
  await measure('their takeover', async () =>
    assert.deepEqual(await next.needs(small, { from: [old.id] }), { status: 200, missing: [] })
  )
  console.log(`peak resident memory: ${peakMegabytes()} MB, of ${residentMegabytesMax} MB allowed`)
  assert(peakMegabytes() <= residentMegabytesMax)
} finally {
  await program.stop()
}
