/** Friends share photos in the app of `dynamesh create --p2p`. Their pages are never open at once. */
import assert from 'node:assert/strict'
import type { Page } from 'playwright'
import { visit, type ListUser, type Stage } from './p2p-story.ts'

export interface PhotoStage extends Stage {
  /** Restarts the relay without its disk. Without it, the story leaves that part out. */
  readonly emptyRelay?: () => Promise<void>
  /** True sends a photo of 4 MB at 400 kbit/s, in visits of 20 seconds. */
  readonly isSlow?: boolean
}

const visitMs = 20_000

export async function tellPhotoStory(stage: PhotoStage): Promise<void> {
  const links = await visit(stage, 'gil', stage.url, async gil => {
    await gil.createList('Flat', 'Pizza', 'Paint')
    await attach(gil, 'Pizza', await cameraPhoto(gil.page, 3000, 2000, false))
    await showsPhoto(gil, 'Pizza', [1366, 2048])
    await gil.sees('Up to date')
    await gil.press('Share')
    return { view: await gil.link('Can view'), edit: await gil.link('Can edit') }
  })
  if (stage.isSlow === true) await sendSlowly(stage)
  await visit(stage, 'hal', links.edit, async hal => {
    await hal.page.locator('.thumbnail img').first().waitFor()
    await stage.reached?.('thumbnails', hal.page)
    await showsPhoto(hal, 'Pizza', [1366, 2048], () => stage.reached?.('photo', hal.page))
    if (stage.isSlow === true) await showsPhoto(hal, 'Paint', [2048, 2048])
    await hal.press('Tell the others who you are')
    await hal.enter('Your name', 'Hal')
    await hal.sees('Hal (you)')
    await hal.press('Close')
    await hal.sees('Up to date')
  })
  await visit(stage, 'ivy', links.view, async ivy => {
    await showsPhoto(ivy, 'Pizza', [1366, 2048], async () => {
      assert.equal(await ivy.page.getByRole('button', { name: 'Remove photo' }).count(), 0)
    })
  })
  const next = await visit(stage, 'gil', stage.url, async gil => {
    await gil.follow('Flat')
    await gil.press('Photos of Pizza', 'Remove photo', 'Close', 'Recent changes')
    await gil.press('Undo: removed a photo from “Pizza”', 'Close', 'Members')
    await gil.press('Remove Hal', 'Remove')
    await gil.sees('(you)')
    await gil.press('Close')
    await gil.sees('Up to date')
    await gil.press('Share')
    return gil.link('Can view')
  })
  await visit(stage, 'jon', next, jon => showsPhoto(jon, 'Pizza', [1366, 2048]))
  if (stage.emptyRelay === undefined) return
  await stage.emptyRelay()
  await visit(stage, 'gil', stage.url, async gil => {
    const stored = gil.page.waitForResponse(/\?offset=/)
    await gil.follow('Flat')
    await stored
    await gil.sees('Up to date')
  })
  await visit(stage, 'kim', next, kim => showsPhoto(kim, 'Pizza', [1366, 2048]))
}

async function sendSlowly(stage: PhotoStage): Promise<void> {
  let [visits, takenBytes, sentBytes] = [0, 0, 0]
  for (let isSent = false; !isSent; visits++)
    isSent = await visit(stage, 'gil', stage.url, async gil => {
      assert(visits < 15, 'the upload gets no further')
      const session = await gil.page.context().newCDPSession(gil.page)
      await session.send('Network.enable')
      const link = {
        offline: false,
        latency: 100,
        downloadThroughput: 50_000,
        uploadThroughput: 50_000
      }
      await session.send('Network.emulateNetworkConditions', link)
      gil.page.on('request', request => {
        if (request.url().includes('?offset=')) sentBytes += request.postDataBuffer()?.length ?? 0
      })
      await gil.follow('Flat')
      if (visits === 0) {
        const photo = await cameraPhoto(gil.page, 2048, 2048, true)
        takenBytes = photo.length
        await attach(gil, 'Paint', photo)
      }
      const progress = gil.page.getByRole('progressbar')
      await progress.waitFor()
      const hasEnded = await progress.waitFor({ state: 'detached', timeout: visitMs }).then(
        () => true,
        () => false
      )
      if (visits === 1) await stage.reached?.('uploading', gil.page)
      return hasEnded
    })
  const [taken, sent] = [takenBytes, sentBytes].map(bytes => (bytes / 1e6).toFixed(1))
  console.log(`  a photo of ${taken} MB was shrunk, and ${sent} MB were sent in ${visits} visits`)
}

async function attach(user: ListUser, title: string, buffer: Buffer): Promise<void> {
  await user.press(`Edit ${title}`)
  const chooser = user.page.waitForEvent('filechooser')
  await user.press('Take a photo')
  await (await chooser).setFiles({ name: 'photo.jpg', mimeType: 'image/jpeg', buffer })
  await user.page.getByRole('dialog').waitFor({ state: 'detached' })
}

/** The size shows that the photo is upright and shrunk. */
async function showsPhoto(
  user: ListUser,
  title: string,
  size: readonly [width: number, height: number],
  whileShown?: () => Promise<void> | undefined
): Promise<void> {
  await user.press(`Photos of ${title}`)
  const shown = await user.page
    .getByAltText(`Photo 1 of ${title}`)
    .evaluate(async (image: HTMLImageElement) => {
      await image.decode()
      return [image.naturalWidth, image.naturalHeight]
    })
  assert.deepEqual(shown, size)
  await whileShown?.()
  await user.press('Close')
}

/** A JPEG whose Exif data says that the camera was turned by 90 degrees. Noise does not compress. */
async function cameraPhoto(
  page: Page,
  width: number,
  height: number,
  isNoise: boolean
): Promise<Buffer> {
  const url = await page.evaluate(
    given => {
      const canvas = Object.assign(document.createElement('canvas'), given.size)
      const context = canvas.getContext('2d') as CanvasRenderingContext2D
      const sky = context.createLinearGradient(0, 0, canvas.width, 0)
      sky.addColorStop(0, '#6fb7e8')
      sky.addColorStop(1, '#f3c572')
      context.fillStyle = sky
      context.fillRect(0, 0, canvas.width, canvas.height)
      if (given.isNoise) {
        const pixels = context.getImageData(0, 0, canvas.width, canvas.height)
        for (let at = 0; at < pixels.data.length; at += 4)
          pixels.data.fill(Math.random() < 0.5 ? 0 : 255, at, at + 3)
        context.putImageData(pixels, 0, 0)
      }
      return canvas.toDataURL('image/jpeg', 0.92)
    },
    { size: { width, height }, isNoise }
  )
  const jpeg = Buffer.from(url.slice(url.indexOf(',') + 1), 'base64')
  const exif = Buffer.from(
    'ffe100224578696600004d4d002a00000008000101120003000000010006000000000000',
    'hex'
  )
  return Buffer.concat([jpeg.subarray(0, 2), exif, jpeg.subarray(2)])
}
