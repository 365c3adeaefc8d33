/** An app with a list of jobs, each of which has a photo. */
import { createPeer, register, type Peer } from '../../../src/entry/browser.ts'
import { openFiles, type FileReference, type Files } from '../../../src/entry/files.ts'

let peer: Peer
let files: Files
const jobs = () => peer.collection('jobs', { of: register<FileReference | null>(null) })
const unsent = (): number => files.uploads().snapshot().unsent.length
const chosen = (): File => document.querySelector('input')?.files?.[0] as File
const secondsOf = async (work: () => Promise<unknown>): Promise<number> => {
  const start = performance.now()
  await work()
  return (performance.now() - start) / 1000
}

const app = {
  async start(url: string, join: readonly string[], secret: string): Promise<void> {
    peer = await createPeer({ cluster: 'work', storage: 'work', secret, join })
    files = await openFiles({ storage: 'ada', url, user: 'ada', peer })
    jobs()
      .live()
      .subscribe(() => {})
    document.body.append(Object.assign(document.createElement('input'), { type: 'file' }))
  },
  unsent,
  refusal: () => files.uploads().snapshot().unsent[0]?.refusal?.code,
  sizeOf: async (file: FileReference): Promise<number> => (await files.get(file)).size,
  listed: async (): Promise<number> => (await jobs().entries()).entries.length,
  /** Returns the SHA-256 of the photo. */
  async addPhoto(id: string): Promise<string> {
    const bytes = new Uint8Array(4_000_000)
    for (let at = 0; at < bytes.length; at += 50_000)
      crypto.getRandomValues(bytes.subarray(at, at + 50_000))
    await jobs().put(id, await files.add('board:1', new Blob([bytes], { type: 'image/jpeg' })))
    return btoa(
      String.fromCharCode(...new Uint8Array(await crypto.subtle.digest('SHA-256', bytes)))
    )
  },
  plainSeconds: async (putUrl: string, getUrl: string) => ({
    upload: await secondsOf(async () => {
      if (!(await fetch(putUrl, { method: 'PUT', body: chosen() })).ok) throw new Error('refused')
    }),
    get: await secondsOf(async () => {
      const { size } = await (await fetch(getUrl, { cache: 'no-store' })).blob()
      if (size !== chosen().size) throw new Error('cut off')
    })
  }),
  async largeSeconds(): Promise<{ add: number; upload: number; get: number }> {
    let file: FileReference | undefined
    const add = await secondsOf(async () => (file = await files.add('board:2', chosen())))
    const upload = await secondsOf(
      () =>
        new Promise<void>(
          resolve => void files.uploads().subscribe(() => unsent() === 0 && resolve())
        )
    )
    await files.discard(file as FileReference)
    return { add, upload, get: await secondsOf(() => files.get(file as FileReference)) }
  },
  hasSent: (bytes: number) =>
    new Promise<void>(
      resolve =>
        void files
          .uploads()
          .subscribe(now => (now.unsent[0]?.sentBytes ?? bytes) >= bytes && resolve())
    ),
  async fetchAnew(file: FileReference): Promise<void> {
    await files.discard(file)
    files.keep(file).catch(() => {})
  },
  keptSize: (file: FileReference): Promise<number> => files.keep(file).then(() => app.sizeOf(file)),
  /** Plays the start, and then a little from `seconds` on. */
  async play(file: FileReference, seconds: number) {
    const video = Object.assign(document.createElement('video'), {
      muted: true,
      src: files.url(file)
    })
    const past = (time: number) =>
      new Promise<void>((resolve, reject) => {
        video.ontimeupdate = () => video.currentTime > time && resolve()
        video.onerror = () => reject(new Error(video.error?.message))
      })
    await Promise.all([document.body.appendChild(video).play(), past(0.2)])
    video.currentTime = seconds
    await past(seconds + 0.2)
    video.pause()
    const { totalVideoFrames: frames } = video.getVideoPlaybackQuality()
    return { duration: video.duration, seconds: video.currentTime, frames }
  },
  async move(file: FileReference): Promise<FileReference> {
    const [moved] = await Promise.all([files.copy(file, 'board:4'), files.delete(file)])
    return moved
  },
  addChosen: (): Promise<unknown> =>
    files.add('board:2', chosen()).catch((error: unknown) => (error as { code: string }).code)
}

export type App = typeof app
Object.assign(globalThis, { app })
