/**
 * Implements `openFiles`, which gives a page of an app its files. It opens the device's upload
 * queue and cache (`src/files/`), and connects them to the app's HTTP routes for files
 * (`server/handler.ts`).
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { randomHex } from '../../files/chunks.ts'
import type { Device, OpenDevice } from '../../files/device.ts'
import type { PathOf } from '../../files/file-queue.ts'
import { openDeviceFiles, type Destination, type Settings } from '../../files/files.ts'
import { segmentOf, segmentOfUser } from '../../files/reference.ts'
import type { Files, FilesOptions } from '../../files/types.ts'
import { checkBrowser } from '../../store/support/browser-check.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { thisPage } from '../../store/support/this-page.ts'
import { mustBeUser } from '../../store/support/user-name.ts'
import { HandlerRemote } from './handler-remote.ts'

export async function openFilesOn(openDevice: OpenDevice, options: FilesOptions): Promise<Files> {
  checkBrowser()
  const settings = settingsOf(options)
  const release = options.peer === undefined ? await withoutPeer() : undefined
  const destinationOf = (device: Device): Destination => ({
    remote: new HandlerRemote(settings, device.put),
    pathOf: randomPaths(settings.user)
  })
  try {
    const { files, closed } = await openDeviceFiles(openDevice, settings, destinationOf)
    if (closed.aborted) release?.()
    else closed.addEventListener('abort', () => release?.())
    return files
  } catch (error) {
    release?.()
    throw error
  }
}

/** How many files this page has open, or is opening, without the option `peer`. */
let openWithoutPeer = 0

/**
 * A sign-out deletes only the files that are a part of its peer. Without the option `peer`, Ada's
 * photos would stay in the browser that Ben uses next. So whichever of `openFiles` and `createPeer`
 * comes second fails. Call the result when the files are closed, which allows a peer again.
 */
async function withoutPeer(): Promise<() => void> {
  // This lets the page call `createPeer` first, as in `Promise.all([openFiles(…), createPeer(…)])`.
  await Promise.resolve()
  if (thisPage.hasPeer) throw missedFilesError('This page has a peer. Give it')
  openWithoutPeer += 1
  thisPage.beforePeer = () => {
    if (openWithoutPeer > 0)
      throw missedFilesError('This page has opened files. Create the peer first, and give it')
  }
  return () => void (openWithoutPeer -= 1)
}

const missedFilesError = (start: string): StoreError =>
  new StoreError(
    'ERR_OPTIONS',
    `${start} to openFiles as the option peer, so that a sign-out deletes the files too. To keep ` +
      'the files apart from it, pass peer: null.'
  )

/**
 * Names new files `USER/GROUP/RANDOM`. Here a *group* is a unit of access to files, such as a
 * team's list. A name is made in two steps. The `PathOf` takes the group, and checks its name at
 * once. It returns a function that chooses the random part, and is called when the file is stored.
 */
const randomPaths =
  (user: string): PathOf =>
  group => {
    const folder = `${segmentOfUser(user)}/${segmentOf(group, 'group')}`
    return () => `${folder}/${randomHex(16)}`
  }

/** Copies the options, because the caller may reuse its object to open another user's files. */
function settingsOf(options: FilesOptions): FilesOptions & Settings {
  const names = ['storage', 'url', 'user', 'peer', 'headers', 'fileBytesMax', 'cacheBytesMax']
  const reader = new OptionReader('openFiles options', options, names)
  for (const name of ['storage', 'url', 'user']) reader.text(name, '', 4096, reader.get(name) ?? '')
  const peer = options?.peer ?? undefined
  if (peer !== undefined && reader.parts('peer', ['sync']) === undefined)
    reader.problem('ERR_OPTIONS', 'peer must be a peer')
  if (!['undefined', 'function'].includes(typeof reader.get('headers')))
    reader.problem('ERR_OPTIONS', 'headers must be a function')
  const fileBytesMax = reader.integer('fileBytesMax', 2 ** 30, 1, 2 ** 32 - 2 ** 20)
  const cacheBytesMax = reader.integer('cacheBytesMax', 2 ** 28, 0, Number.MAX_SAFE_INTEGER)
  reader.finish()
  mustBeUser(options.user)
  return { ...options, peer, fileBytesMax, cacheBytesMax }
}
