/** Counts what files use of Cloudflare's meters, with bare requests. */
import assert from 'node:assert/strict'
import { AlbumMember, newPhoto, type Photo } from '../../setup/relay/album-member.ts'
import { folderUntilExit } from '../../setup/folders.ts'
import { workerdRelay } from '../../setup/workerd/workerd-relay.ts'

const meters = ['workerRequests', 'objectRequests', 'rowsWritten', 'rowsRead'] as const

export async function costs(): Promise<void> {
  const relay = await workerdRelay(folderUntilExit('costs'), { files: true })
  const [ada, next] = [
    await new AlbumMember(relay.url).join(),
    await new AlbumMember(relay.url).join()
  ]
  const [first, photo, slow] = [newPhoto(), newPhoto(400_000), newPhoto(400_000)]
  const table: Record<string, Record<string, number>> = {}
  const upload = async (file: Photo, partBytes: number): Promise<void> =>
    assert((await ada.upload(file, partBytes)).isStored)
  const measure = async (label: string, work: () => Promise<unknown>): Promise<void> => {
    const before = await relay.probe(`hibernate/RELAY_ALBUMS/${ada.id}`)
    await work()
    const after = await relay.probe()
    table[label] = Object.fromEntries(meters.map(name => [name, after[name] - before[name]]))
  }
  await upload(first, 1000)
  await measure('a visit', () => ada.state())
  await measure('400 kB in parts of 256 KiB', () => upload(photo, 256 * 1024))
  await measure('400 kB in parts of 16 KiB', () => upload(slow, 16 * 1024))
  await measure('its download', () => ada.reads(photo))
  await measure('a statement', () => ada.needs([first, photo]))
  await next.needs([photo], { from: [ada.id] })
  await measure('its download under a later link', () => next.reads(photo))
  await relay.kill()
  console.table(table)
}
